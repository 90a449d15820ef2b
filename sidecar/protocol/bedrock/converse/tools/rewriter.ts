// Rewrites a Converse response, replacing each withheld call with a text block.

import { isMap, type JsonObject, mapOf, numberOf } from '../../../json/json.ts';
import { PieceRewriter, type Texts, withTexts } from '../../../tool-calls/call-rewriter.ts';
import { blocksOfResponse } from './reader.ts';

const BLOCK_EVENTS = ['contentBlockStart', 'contentBlockDelta', 'contentBlockStop'];

export class ConverseRewriter extends PieceRewriter {
  /** The content blocks of non-streaming responses. */
  readonly #blocks: JsonObject[] = [];

  protected rewriteEvent(event: JsonObject, texts: Texts): JsonObject[] {
    const type = BLOCK_EVENTS.find((each) => isMap(event[each]));
    if (type !== undefined) return this.#rewriteBlock(event, type, texts);
    if (isMap(event.messageStart)) return this.isFirst ? [event] : [];
    if (!isMap(event.output ?? event.messageStop ?? event.metadata)) return [event];
    this.#blocks.push(...withTexts(blocksOfResponse(event), texts));
    return this.defer(event);
  }

  end(hasCalls: boolean): JsonObject[] {
    const withReason = (stop: JsonObject): JsonObject =>
      stop.stopReason === 'tool_use' && !hasCalls ? { ...stop, stopReason: 'end_turn' } : stop;
    return this.closing.map((event) => {
      if (isMap(event.messageStop)) return { ...event, messageStop: withReason(event.messageStop) };
      if (!isMap(event.output)) return event;
      const message = { ...mapOf(event.output.message), content: this.#blocks };
      return { ...withReason(event), output: { ...event.output, message } };
    });
  }

  #rewriteBlock(event: JsonObject, type: string, texts: Texts): JsonObject[] {
    const payload = mapOf(event[type]);
    const given = numberOf(payload.contentBlockIndex);
    const text = texts.get(event);
    if (text === undefined) {
      const contentBlockIndex = this.numbers.of(given);
      return [contentBlockIndex === given ? event : { [type]: { ...payload, contentBlockIndex } }];
    }
    if (type !== 'contentBlockStart') return [];
    // A text block has no start event.
    return this.numbers
      .forNotice(given, text !== '')
      .flatMap((contentBlockIndex) => [
        { contentBlockDelta: { contentBlockIndex, delta: { text } } },
        { contentBlockStop: { contentBlockIndex } },
      ]);
  }
}
