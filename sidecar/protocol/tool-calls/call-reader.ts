// What the readers of all APIs share: the answer so far, and the calls that have started and not yet ended.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { type JsonObject, numberOf, textOf, toArguments } from '../json/json.ts';
import type { ProviderCalls } from './provider-calls.ts';
import { type ModelAnswer, type ToolCall, type ToolCallReader, UnreadableAnswer } from './tool-dialect.ts';

export type UnfinishedCall = {
  /** Whatever its first event carries. */
  readonly index: unknown;
  /** The value by which pieces refer to the call, in an API whose index is that of a choice. */
  readonly key: unknown;
  /** The assembled call. */
  part: Record<string, unknown>;
  readonly pieces: JsonObject[];
  /** The JSON text of its arguments so far, in an API that streams text. */
  input: string;
  /** Clients may assemble other arguments than the sidecar does. */
  isAmbiguous: boolean;
};

export abstract class CallReader implements ToolCallReader {
  protected readonly providerCalls: ProviderCalls | undefined;
  protected readonly parts: JsonObject[] = [];
  /** Each piece is compared with every unfinished call, and kept for each that it fits. */
  protected readonly maxUnfinished: number = 128;
  protected id = '';
  protected canContinue = false;
  readonly #unfinished = new Set<UnfinishedCall>();

  constructor(providerCalls?: ProviderCalls) {
    this.providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#unfinished.size > 0;
  }

  get answer(): ModelAnswer {
    return { id: this.id, parts: this.parts, canContinue: this.canContinue };
  }

  abstract read(event: JsonObject): ToolCall[];

  end(): ToolCall[] {
    return this.unfinished().map((call) => this.close(call));
  }

  /** The call that its pieces have made so far. */
  protected abstract toCall(call: UnfinishedCall): ToolCall;

  /** The calls that an event with this index fits: all, if it has none. */
  protected unfinished(index?: unknown): UnfinishedCall[] {
    return [...this.#unfinished].filter(
      (call) => typeof index !== 'number' || numberOf(call.index) === index,
    );
  }

  protected open(index: unknown, part: JsonObject, pieces: JsonObject[] = [], key?: unknown): UnfinishedCall {
    const call = { index, key, part, pieces, input: '', isAmbiguous: false };
    if (this.#unfinished.add(call).size > this.maxUnfinished)
      throw new UnreadableAnswer(`it has more than ${this.maxUnfinished} of them unfinished`);
    return call;
  }

  protected close(call: UnfinishedCall): ToolCall {
    this.#unfinished.delete(call);
    return this.toCall(call);
  }
}

/**
 * Gives the piece to the calls that it fits, and returns the latest of them. A piece of several calls reaches the agent
 * only if all of them are allowed.
 */
export function assign(piece: JsonObject, calls: readonly UnfinishedCall[]): UnfinishedCall | undefined {
  for (const call of calls) {
    call.pieces.push(piece);
    call.isAmbiguous ||= calls.length > 1;
  }
  return calls.at(-1);
}

export function toToolCall(call: UnfinishedCall, name: unknown, given: unknown): ToolCall {
  const { index, part, pieces, isAmbiguous } = call;
  const args = isAmbiguous ? undefined : toArguments(given);
  return { part, index: numberOf(index), pieces, names: namesOfTool(textOf(name)), args };
}
