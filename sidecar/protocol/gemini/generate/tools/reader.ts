// Finds the tool calls in a Gemini answer: parts with a functionCall, each complete in one event.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import {
  isMap,
  type JsonObject,
  listOf,
  mapOf,
  mapsOf,
  numberOf,
  textOf,
  toArguments,
} from '../../../json/json.ts';
import type { ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';

export function partsOf(candidate: JsonObject): JsonObject[] {
  return mapsOf(mapOf(candidate.content).parts);
}

export class ContentReader implements ToolCallReader {
  readonly isInCall = false;
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #parts: JsonObject[] = [];
  #id = '';
  #hasChoices = false;
  #finishReason: unknown;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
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
    return [];
  }

  #report(tool: string, calls: unknown): void {
    if (listOf(calls).length > 0) this.#providerCalls?.report(tool, listOf(calls).length);
  }

  #take(index: number, part: JsonObject): ToolCall[] {
    if (part.text !== '' || part.thoughtSignature) this.#parts.push(part);
    if (isMap(part.executableCode)) this.#providerCalls?.see(['code_execution']);
    if (!isMap(part.functionCall)) return [];
    const { name, args, willContinue } = part.functionCall;
    return [
      { part, index, names: namesOfTool(textOf(name)), args: willContinue ? undefined : toArguments(args) },
    ];
  }
}
