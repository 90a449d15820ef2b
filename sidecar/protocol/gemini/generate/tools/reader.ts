// Finds the tool calls in a Gemini response: parts with a functionCall, which Vertex AI may send in pieces.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import { assign, CallReader, toToolCall, type UnfinishedCall } from '../../../tool-calls/call-reader.ts';
import { type ToolCall, toStray } from '../../../tool-calls/tool-dialect.ts';
import { joinPieces } from './partial-args.ts';
import { runnerOfPart } from './tool-types.ts';

export function partsOf(candidate: JsonObject): JsonObject[] {
  return mapsOf(mapOf(candidate.content).parts);
}

export class ContentReader extends CallReader {
  #hasChoices = false;
  #finishReason: unknown;

  read({ responseId, candidates }: JsonObject): ToolCall[] {
    this.id ||= textOf(responseId);
    return mapsOf(candidates).flatMap((candidate) => {
      const index = numberOf(candidate.index);
      this.#hasChoices ||= index > 0;
      this.#finishReason = candidate.finishReason ?? this.#finishReason;
      this.canContinue = !this.#hasChoices && this.#finishReason === 'STOP';
      this.#report('google_search', mapOf(candidate.groundingMetadata).webSearchQueries);
      this.#report('url_context', mapOf(candidate.urlContextMetadata).urlMetadata);
      return partsOf(candidate).flatMap((part) => this.#readPart(index, part));
    });
  }

  protected toCall(call: UnfinishedCall): ToolCall {
    const { part, isAmbiguous } = joinPieces(call.pieces);
    call.isAmbiguous ||= isAmbiguous;
    const { name, args } = mapOf(Object.assign(call.part, part).functionCall);
    return toToolCall(call, name, args);
  }

  #report(tool: string, calls: unknown): void {
    if (listOf(calls).length > 0) this.providerCalls?.report(tool, listOf(calls).length);
  }

  #readPart(index: number, part: JsonObject): ToolCall[] {
    if (isMap(part.functionCall)) return this.#readFragment(index, part, part.functionCall);
    const unknown = Object.keys(part).find(
      (field) => field.endsWith('Call') && runnerOfPart(field) === undefined,
    );
    if (unknown !== undefined) {
      this.providerCalls?.recordUnknown(unknown);
      return [toStray(part, index)];
    }
    if (part.text !== '' || part.thoughtSignature) this.parts.push(part);
    if (isMap(part.executableCode)) this.providerCalls?.record(['code_execution']);
    return [];
  }

  /**
   * A fragment continues every open call that has a compatible id and name. If no call matches and the fragment has a
   * name, it starts a new call.
   */
  #readFragment(index: number, piece: JsonObject, { id, name, args, willContinue }: JsonObject): ToolCall[] {
    const fits = (known: JsonObject): boolean =>
      (!id || id === known.id) && (!name || (name === known.name && (Boolean(id) || !args)));
    const calls = this.unfinished(index).filter(({ part }) => fits(mapOf(part.functionCall)));
    let call = assign(piece, calls);
    if (call === undefined) {
      if (!name) return [toStray(piece, index)];
      call = this.open(index, { ...piece }, [piece]);
      this.parts.push(call.part);
    }
    return willContinue ? [] : [this.close(call)];
  }
}
