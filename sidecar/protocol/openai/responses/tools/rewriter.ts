// Rewrites a response, replacing each withheld call with a message. It keeps its first id, because clients stop at a
// different one.

import { isMap, type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import type { ToolNotice } from '../../../tool-calls/notice.ts';
import { PartNumbers } from '../../../tool-calls/part-numbers.ts';
import type { AnswerRewriter, Notices, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { isCall } from './call-items.ts';
import { NOTICE_ITEM } from './history.ts';
import { keyOf, repeatedItems } from './same-items.ts';

const LAST_EVENT = /^response\.(completed|incomplete|failed)$/;

export class ResponseRewriter implements AnswerRewriter {
  readonly #id: string;
  readonly #numbers = new PartNumbers();
  /** The notices of the current answer, by the item of their call. */
  readonly #notices = new Map<JsonObject, ToolNotice | undefined>();
  readonly #output: JsonObject[] = [];
  #sequence: number | undefined;
  #last: JsonObject | undefined;

  constructor(id: string) {
    this.#id = id;
  }

  rewrite(events: readonly JsonObject[], calls: readonly ToolCall[], notices: Notices): JsonObject[] {
    this.#sequence ??= numberOf(events[0]?.sequence_number);
    for (const [{ part }, notice] of notices) this.#notices.set(part, notice);
    const unsaid = new Set(notices.keys());
    const withheldFirst = [...unsaid, ...calls];
    const rewritten = events.flatMap((event) => {
      const call = callOf(event, withheldFirst);
      if (call === undefined || !notices.has(call)) return this.#pass(event);
      return unsaid.delete(call) ? this.#replace(call.index, notices.get(call)) : [];
    });
    return rewritten.map((event) => this.#numbered(event));
  }

  next(): void {
    this.#numbers.next();
    this.#notices.clear();
    this.#last = undefined;
  }

  end(): JsonObject[] {
    const last = this.#last;
    if (last === undefined) return [];
    const whole = { id: this.#id, output: this.#output };
    return [
      isMap(last.response)
        ? this.#numbered({ ...last, response: { ...last.response, ...whole } })
        : { ...last, ...whole },
    ];
  }

  #pass(event: JsonObject): JsonObject[] {
    if (LAST_EVENT.test(textOf(event.type)) || Array.isArray(event.output)) {
      this.#last = event;
      this.#output.push(...this.#withNotices(mapsOf(mapOf(event.response ?? event).output)));
      return [];
    }
    if (isMap(event.response)) return [];
    if (typeof event.output_index !== 'number') return [event];
    const output_index = this.#numbers.of(event.output_index);
    return [output_index === event.output_index ? event : { ...event, output_index }];
  }

  #withNotices(output: readonly JsonObject[]): JsonObject[] {
    const withheld = repeatedItems(output, [...this.#notices.keys()]);
    return output.flatMap((item, at) => {
      const call = withheld[at];
      if (call === undefined || !isCall(item)) return [item];
      const notice = this.#notices.get(call);
      return notice === undefined ? [] : [toMessage(notice)];
    });
  }

  #replace(index: number, notice: ToolNotice | undefined): JsonObject[] {
    if (notice !== undefined) return toEvents(this.#numbers.of(index), notice);
    this.#numbers.leaveOut(index);
    return [];
  }

  #numbered(event: JsonObject): JsonObject {
    if (event.sequence_number === undefined && !textOf(event.type).startsWith('response.')) return event;
    const sequence_number = this.#sequence ?? 0;
    this.#sequence = sequence_number + 1;
    return event.sequence_number === sequence_number ? event : { ...event, sequence_number };
  }
}

/** The call that an event belongs to: by id, or else by output index. */
function callOf(
  { item, item_id, output_index }: JsonObject,
  calls: readonly ToolCall[],
): ToolCall | undefined {
  const hasId = ({ part }: ToolCall): boolean =>
    isMap(item) ? keyOf(item) === keyOf(part) : item_id !== undefined && item_id === part.id;
  const hasNumber = ({ part, index }: ToolCall): boolean =>
    output_index === index && (!isMap(item) || (isCall(item) && item.name === part.name));
  return calls.find(hasId) ?? calls.find(hasNumber);
}

function toText(text: string): JsonObject {
  return { type: 'output_text', text, annotations: [], logprobs: [] };
}

function toMessage({ id, text }: ToolNotice): JsonObject {
  return {
    id: NOTICE_ITEM + id,
    type: 'message',
    status: 'completed',
    role: 'assistant',
    content: [toText(text)],
  };
}

function toEvents(output_index: number, notice: ToolNotice): JsonObject[] {
  const { text } = notice;
  const item = toMessage(notice);
  const place = { item_id: item.id, output_index, content_index: 0 };
  return [
    {
      type: 'response.output_item.added',
      output_index,
      item: { ...item, status: 'in_progress', content: [] },
    },
    { type: 'response.content_part.added', ...place, part: toText('') },
    { type: 'response.output_text.delta', ...place, delta: text, logprobs: [] },
    { type: 'response.output_text.done', ...place, text, logprobs: [] },
    { type: 'response.content_part.done', ...place, part: toText(text) },
    { type: 'response.output_item.done', output_index, item },
  ];
}
