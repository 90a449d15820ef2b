// The base class for tool call readers. It tracks the response so far, and the calls that have started and not yet
// ended.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { type JsonObject, numberOf, textOf, toArguments } from '../json/json.ts';
import type { ProviderCalls } from './provider-calls.ts';
import {
  type ModelResponse,
  type ToolCall,
  type ToolCallReader,
  UnreadableResponse,
} from './tool-dialect.ts';

export type UnfinishedCall = {
  /** The index from the call's first event, unvalidated. */
  readonly index: unknown;
  /** The key that fragments use to refer to this call. Used in APIs where `index` identifies a choice instead. */
  readonly key: unknown;
  /** The assembled call. */
  part: Record<string, unknown>;
  readonly pieces: JsonObject[];
  /** The JSON text of the call's arguments so far. Used in APIs that stream arguments as text. */
  input: string;
  /** Whether clients might assemble different arguments than the sidecar does. */
  isAmbiguous: boolean;
  /** See `ToolCall.passedLength`. */
  passedLength?: number;
};

export type CallStart = { readonly names: readonly string[]; readonly length: number };

export abstract class CallReader implements ToolCallReader {
  protected readonly providerCalls: ProviderCalls | undefined;
  protected readonly parts: JsonObject[] = [];
  /** Maximum number of unfinished calls. Each fragment is compared with all of them, and retained for every match. */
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

  get response(): ModelResponse {
    return { id: this.id, parts: this.parts, canContinue: this.canContinue };
  }

  abstract read(event: JsonObject): ToolCall[];

  end(): ToolCall[] {
    return this.unfinished().map((call) => this.close(call));
  }

  pass(mayPass: (names: readonly string[]) => boolean): boolean {
    const calls = this.unfinished().map((call, place) => ({ call, start: this.startOf?.(call, place) }));
    // Some servers split a name, so it is known only once the arguments have begun.
    if (calls.length === 0 || !calls.every(({ start }) => start?.length && mayPass(start.names)))
      return false;
    for (const { call, start } of calls) {
      call.passedLength = start?.length ?? 0;
      call.pieces.length = 0;
    }
    return true;
  }

  /**
   * Returns the names of an unfinished call and the length of its arguments so far, or undefined if the call must be
   * buffered whatever its name. `place` counts the unfinished calls before it. Absent if every call must be buffered.
   */
  protected startOf?(call: UnfinishedCall, place: number): CallStart | undefined;

  /** Builds the call from the fragments received so far. */
  protected abstract toCall(call: UnfinishedCall): ToolCall;

  /** Returns the unfinished calls that match an event's index, or all of them if it has none. */
  protected unfinished(index?: unknown): UnfinishedCall[] {
    return [...this.#unfinished].filter(
      (call) => typeof index !== 'number' || numberOf(call.index) === index,
    );
  }

  protected open(index: unknown, part: JsonObject, pieces: JsonObject[] = [], key?: unknown): UnfinishedCall {
    const call = { index, key, part, pieces, input: '', isAmbiguous: false };
    if (this.#unfinished.add(call).size > this.maxUnfinished)
      throw new UnreadableResponse(`it has more than ${this.maxUnfinished} unfinished tool calls`);
    return call;
  }

  protected close(call: UnfinishedCall): ToolCall {
    this.#unfinished.delete(call);
    const { passedLength } = call;
    return passedLength === undefined ? this.toCall(call) : { ...this.toCall(call), passedLength };
  }
}

/**
 * Assigns a fragment to the matching calls, and returns the latest of them. If several calls share a fragment, the
 * agent receives it only if all of those calls are allowed.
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
