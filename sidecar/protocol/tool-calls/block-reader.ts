// Reads the indexed content blocks that Anthropic and Bedrock stream as start, delta and stop events.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, numberOf, parseExactly, toArguments } from '../json/json.ts';
import { assign, CallReader, type CallStart, toToolCall, type UnfinishedCall } from './call-reader.ts';
import { type ToolCall, toStray } from './tool-dialect.ts';

type Part = Record<string, unknown>;

/**
 * The base class for readers of indexed content blocks. Indexes are used as received, without validation. Each method
 * returns the calls that its event completes.
 */
export abstract class BlockReader extends CallReader {
  /** The latest block at each index. Events without an index use the key `undefined`. */
  readonly #latest = new Map<unknown, Part>();
  /** The JSON arguments received so far for each provider-run call. */
  readonly #providerInputs = new Map<Part | undefined, string>();

  /** Returns the object that contains a call's `name` and `input`. */
  protected abstract useOf(part: Part): Part;

  /**
   * Creates the part in which a new block is assembled. If the block is a tool call, also returns who runs the tool.
   */
  protected abstract toPart(block: JsonObject): [part: Part, runner?: 'agent' | 'provider'];

  protected at(index: unknown): Part | undefined {
    return this.#latest.get(index ?? undefined);
  }

  /** Reads complete blocks, and the stop reason if there is one. */
  protected readWhole(blocks: readonly JsonObject[], stopReason: unknown): ToolCall[] {
    if (typeof stopReason === 'string')
      this.canContinue = stopReason === 'tool_use' || stopReason === 'end_turn';
    return blocks.flatMap((block, index) => [...this.start(index, block, block), ...this.stop(index)]);
  }

  /** Starts a block. `piece` is the event, or the block itself if it arrived complete. */
  protected start(index: unknown, block: JsonObject, piece: JsonObject): ToolCall[] {
    // Close only the calls at this index whose arguments are complete. Later fragments may belong to the others.
    const over = this.unfinished(index)
      .filter(({ input }) => input !== '' && toArguments(input) !== undefined)
      .map((call) => this.close(call));
    const [part, runner] = this.toPart(block);
    this.parts.push(part);
    this.#latest.set(index, part).set(undefined, part);
    if (runner === 'agent') this.open(index, part, [piece]);
    if (runner === 'provider') this.#providerInputs.set(part, '');
    return over;
  }

  /** Adds JSON text to the arguments of a call. */
  protected addInput(index: unknown, json: string, event: JsonObject): ToolCall[] {
    const call = assign(event, this.unfinished(index));
    const input = this.#providerInputs.get(this.at(index));
    if (call !== undefined) call.input += json;
    else if (input !== undefined) this.#providerInputs.set(this.at(index), input + json);
    else return [toStray(event, numberOf(index))];
    return [];
  }

  /** Handles any other event for a block. Returns true if the block is an open call. */
  protected claim(index: unknown, event: JsonObject): boolean {
    const calls = this.unfinished(index).filter(({ part }) => part === this.at(index));
    return assign(event, calls) !== undefined;
  }

  protected stop(index: unknown, event?: JsonObject): ToolCall[] {
    const part = this.at(index);
    const input = this.#providerInputs.get(part);
    if (part !== undefined && input) this.useOf(part).input = mapOf(parseExactly(input));
    const call = this.unfinished(index).at(-1);
    if (call === undefined) return [];
    if (event !== undefined) call.pieces.push(event);
    return [this.close(call)];
  }

  protected override startOf({ part, input }: UnfinishedCall): CallStart | undefined {
    const { name } = this.useOf(part);
    return typeof name === 'string' ? { names: namesOfTool(name), length: input.length } : undefined;
  }

  protected toCall(call: UnfinishedCall): ToolCall {
    const use = this.useOf(call.part);
    use.input = call.input === '' ? (use.input ?? {}) : mapOf(parseExactly(call.input));
    return toToolCall(call, use.name, call.input || use.input);
  }
}
