// Finds the tool calls in a Gemini answer: parts with a functionCall, which Vertex AI may send in pieces.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import type { ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import {
  type ModelAnswer,
  type ToolCall,
  type ToolCallReader,
  toStray,
} from '../../../tool-calls/tool-dialect.ts';
import { type UnfinishedCall, UnfinishedCalls } from '../../../tool-calls/unfinished-calls.ts';
import { joinPieces } from './partial-args.ts';

export function partsOf(candidate: JsonObject): JsonObject[] {
  return mapsOf(mapOf(candidate.content).parts);
}

export class ContentReader implements ToolCallReader {
  readonly #calls = new UnfinishedCalls();
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #parts: JsonObject[] = [];
  #id = '';
  #hasChoices = false;
  #finishReason: unknown;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#calls.all.length > 0;
  }

  get answer(): ModelAnswer {
    return {
      id: this.#id,
      parts: this.#parts,
      canContinue: !this.#hasChoices && this.#finishReason === 'STOP',
    };
  }

  read({ responseId, candidates }: JsonObject): ToolCall[] {
    this.#id ||= textOf(responseId);
    return mapsOf(candidates).flatMap((candidate) => {
      const index = numberOf(candidate.index);
      this.#hasChoices ||= index > 0;
      this.#finishReason = candidate.finishReason ?? this.#finishReason;
      this.#report('google_search', mapOf(candidate.groundingMetadata).webSearchQueries);
      this.#report('url_context', mapOf(candidate.urlContextMetadata).urlMetadata);
      return partsOf(candidate).flatMap((part) => this.#take(index, part));
    });
  }

  end(): ToolCall[] {
    return this.#calls.all.map((call) => this.#close(call));
  }

  #report(tool: string, calls: unknown): void {
    if (listOf(calls).length > 0) this.#providerCalls?.report(tool, listOf(calls).length);
  }

  #take(index: number, part: JsonObject): ToolCall[] {
    if (isMap(part.functionCall)) return this.#takePiece(index, part, part.functionCall);
    if (part.text !== '' || part.thoughtSignature) this.#parts.push(part);
    if (isMap(part.executableCode)) this.#providerCalls?.see(['code_execution']);
    return [];
  }

  /** A piece continues the open calls whose id and name it does not contradict. Otherwise its name starts a call. */
  #takePiece(index: number, piece: JsonObject, { id, name, args, willContinue }: JsonObject): ToolCall[] {
    const fits = (call: UnfinishedCall): boolean =>
      (!id || id === mapOf(call.part.functionCall).id) &&
      (!name || (name === call.name && (Boolean(id) || !args)));
    let call = this.#calls.assign(piece, this.#calls.at(index).filter(fits));
    if (call === undefined) {
      if (!name) return [toStray(piece, index)];
      call = this.#calls.open(index, name, { ...piece }, piece);
      this.#parts.push(call.part);
    }
    return willContinue ? [] : [this.#close(call)];
  }

  #close(call: UnfinishedCall): ToolCall {
    const { part, isAmbiguous } = joinPieces(call.pieces);
    call.isAmbiguous ||= isAmbiguous;
    return this.#calls.close(call, mapOf(Object.assign(call.part, part).functionCall).args);
  }
}
