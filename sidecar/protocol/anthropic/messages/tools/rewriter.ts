// Rewrites a message, replacing each withheld call with a text block.

import { type JsonObject, mapOf, mapsOf, numberOf } from '../../../json/json.ts';
import { PieceRewriter, type Texts } from '../../../tool-calls/call-rewriter.ts';

export class MessageRewriter extends PieceRewriter {
  /** The content blocks of non-streaming responses. */
  readonly #content: JsonObject[] = [];
  /** The usage from a later `message_start` event, which is not forwarded to the agent. */
  #startUsage: JsonObject = {};

  protected rewriteEvent(event: JsonObject, texts: Texts): JsonObject[] {
    if (typeof event.index === 'number' || texts.has(event)) return this.#rewriteBlock(event, texts);
    if (event.type === 'message_start') return this.#start(event, texts);
    if (Array.isArray(event.content))
      this.#content.push(...this.#blocksOf(event, texts).map(([, block]) => block));
    else if (event.type !== 'message_delta' && event.type !== 'message_stop') return [event];
    return this.defer(event);
  }

  end(hasCalls: boolean): JsonObject[] {
    const stopped = (state: JsonObject): JsonObject =>
      state.stop_reason === 'tool_use' && !hasCalls ? { ...state, stop_reason: 'end_turn' } : state;
    return this.closing.map((event) => {
      if (event.type === 'message_stop') return event;
      if (event.type !== 'message_delta') return { ...stopped(event), id: this.id, content: this.#content };
      const said = Object.entries(mapOf(event.usage)).filter(([, count]) => count !== null);
      const usage = { ...mapOf(event.usage), ...this.#startUsage, ...Object.fromEntries(said) };
      return { ...event, delta: stopped(mapOf(event.delta)), usage };
    });
  }

  #start(event: JsonObject, texts: Texts): JsonObject[] {
    const message = mapOf(event.message);
    const blocks = this.#blocksOf(message, texts).flatMap(([index, block]) => toEvents(index, block));
    const { stop_reason, container, usage } = message;
    // If the message is already complete in message_start, no message_delta follows.
    if (typeof stop_reason === 'string')
      this.closing.push({ type: 'message_delta', delta: { stop_reason, container }, usage });
    if (this.isFirst)
      return [{ ...event, message: { ...message, content: [], stop_reason: null } }, ...blocks];
    this.#startUsage = mapOf(usage);
    return blocks;
  }

  /** The blocks of a message, each with the index that the agent sees. */
  #blocksOf(message: JsonObject, texts: Texts): [number, JsonObject][] {
    return mapsOf(message.content).flatMap((block, index) => {
      const text = texts.get(block);
      return text === undefined ? [[this.numbers.of(index), block]] : this.#replace(index, text);
    });
  }

  #replace(index: number, text: string): [number, JsonObject][] {
    return this.numbers.forNotice(index, text !== '').map((number) => [number, { type: 'text', text }]);
  }

  #rewriteBlock(event: JsonObject, texts: Texts): JsonObject[] {
    const given = numberOf(event.index);
    const text = texts.get(event);
    if (text !== undefined) {
      // The provider reuses the index of an incomplete block for the next block.
      if (event.incomplete === true) this.numbers.reuse(given);
      const replaced = event.type === 'content_block_start' ? this.#replace(given, text) : [];
      return replaced.flatMap(([index, block]) => toEvents(index, block));
    }
    const index = this.numbers.of(given);
    return [index === given ? event : { ...event, index }];
  }
}

/** Converts a block to stream events. Text is sent as a delta, because clients display only the text of deltas. */
function toEvents(index: number, block: JsonObject): JsonObject[] {
  const isText = block.type === 'text';
  return [
    { type: 'content_block_start', index, content_block: isText ? { ...block, text: '' } : block },
    ...(isText
      ? [{ type: 'content_block_delta', index, delta: { type: 'text_delta', text: block.text } }]
      : []),
    { type: 'content_block_stop', index },
  ];
}
