// The numbered blocks of an answer, which events start, extend and stop, as Anthropic and Bedrock stream them.

import { type JsonObject, mapOf, numberOf, parseExactly, toArguments } from '../json/json.ts';
import { type ToolCall, toStray } from './tool-dialect.ts';
import { type UnfinishedCall, UnfinishedCalls } from './unfinished-calls.ts';

type Part = Record<string, unknown>;

/** An index is whatever the event carries. Each method returns the calls that its event completes. */
export class Blocks {
  readonly parts: Part[] = [];
  readonly calls = new UnfinishedCalls();
  /** The latest block at each index. That of an event without an index is at `undefined`. */
  readonly #latest = new Map<unknown, Part>();
  /** The JSON text so far of each call that the provider runs. */
  readonly #providerInputs = new Map<Part | undefined, string>();
  readonly #useOf: (part: Part) => Part;

  /** `useOf` returns the object with the `name` and `input` of a call. */
  constructor(useOf: (part: Part) => Part) {
    this.#useOf = useOf;
  }

  at(index: unknown): Part | undefined {
    return this.#latest.get(index ?? undefined);
  }

  /** `runner` is absent if the block calls no tool. `piece` is the event, or the block itself if it came whole. */
  start(index: unknown, part: Part, piece: JsonObject, runner?: 'agent' | 'provider'): ToolCall[] {
    // While a call at the same index lacks arguments, the next pieces may be its own.
    const isOver = ({ input }: UnfinishedCall): boolean => input !== '' && toArguments(input) !== undefined;
    const over = this.calls
      .at(index)
      .filter(isOver)
      .map((call) => this.#close(call));
    this.parts.push(part);
    this.#latest.set(index, part).set(undefined, part);
    if (runner === 'agent') this.calls.open(index, this.#useOf(part).name, part, piece);
    if (runner === 'provider') this.#providerInputs.set(part, '');
    return over;
  }

  /** Adds JSON text to the arguments of a call. */
  addInput(index: unknown, json: string, event: JsonObject): ToolCall[] {
    const call = this.calls.assign(event, this.calls.at(index));
    const input = this.#providerInputs.get(this.at(index));
    if (call !== undefined) call.input += json;
    else if (input !== undefined) this.#providerInputs.set(this.at(index), input + json);
    else return [toStray(event, numberOf(index))];
    return [];
  }

  /** Takes any other event of a block. True if that block is an open call. */
  claim(index: unknown, event: JsonObject): boolean {
    const calls = this.calls.at(index).filter(({ part }) => part === this.at(index));
    return this.calls.assign(event, calls) !== undefined;
  }

  stop(index: unknown, event?: JsonObject): ToolCall[] {
    const part = this.at(index);
    const input = this.#providerInputs.get(part);
    if (part !== undefined && input) this.#useOf(part).input = mapOf(parseExactly(input));
    const call = this.calls.at(index).at(-1);
    if (call === undefined) return [];
    if (event !== undefined) call.pieces.push(event);
    return [this.#close(call)];
  }

  end(): ToolCall[] {
    return this.calls.all.map((call) => this.#close(call));
  }

  #close(call: UnfinishedCall): ToolCall {
    const use = this.#useOf(call.part);
    use.input = call.input === '' ? (use.input ?? {}) : mapOf(parseExactly(call.input));
    return this.calls.close(call, call.input || use.input);
  }
}
