// Rewrites a response, replacing each withheld call with a message. The first response id is kept throughout, because
// clients stop reading when the id changes.

import { isMap, type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import { CallRewriter } from '../../../tool-calls/call-rewriter.ts';
import type { ToolNotice } from '../../../tool-calls/notice.ts';
import type { Notices, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { isCall } from '../tool-types.ts';
import { NOTICE_ITEM } from './history.ts';
import { repeatedItems } from './same-items.ts';

/** The events that end a response. The last two are not in OpenAI's reference, but servers send them. */
export const LAST_TYPE = /^response\.(?:completed|incomplete|failed|done|cancelled)$/;

export class ResponseRewriter extends CallRewriter {
  /**
   * Maps each call in the current response to the items that replace it. A withheld call maps to a notice or to an
   * empty list. An allowed call maps to undefined.
   */
  readonly #shown = new Map<JsonObject, JsonObject[] | undefined>();
  /** The output of earlier responses. */
  readonly #output: JsonObject[] = [];
  #sequence: number | undefined;

  rewrite(events: readonly JsonObject[], calls: readonly ToolCall[], notices: Notices): JsonObject[] {
    this.#sequence ??= numberOf(events[0]?.sequence_number);
    const replaced = new Map(
      [...notices.keys()].flatMap(({ pieces = [] }) => pieces.map((piece) => [piece, [] as ToolCall[]])),
    );
    for (const call of calls.filter(({ names }) => names.length > 0)) {
      const notice = notices.get(call);
      this.#shown.set(call.part, notices.has(call) ? (notice ? [toMessage(notice)] : []) : undefined);
      if (notices.has(call)) replaced.get(call.pieces?.[0] ?? {})?.push(call);
    }
    const rewritten = events.flatMap(
      (event) =>
        replaced.get(event)?.flatMap((call) => this.#replace(call.index, notices.get(call))) ??
        this.#pass(event),
    );
    return rewritten.map((event) => this.#numbered(event));
  }

  override next(): void {
    this.#output.push(
      ...(this.closing.map((event) => this.#outputOf(event)).find(({ length }) => length > 0) ?? []),
    );
    this.#shown.clear();
    super.next();
  }

  end(): JsonObject[] {
    return this.closing.map((last) => {
      const hasOutput = mapOf(last.response ?? last).output !== undefined;
      const whole = {
        id: this.id,
        output: hasOutput ? [...this.#output, ...this.#outputOf(last)] : undefined,
      };
      return isMap(last.response)
        ? this.#numbered({ ...last, response: { ...last.response, ...whole } })
        : { ...last, ...whole };
    });
  }

  #pass(event: JsonObject): JsonObject[] {
    if (LAST_TYPE.test(textOf(event.type)) || Array.isArray(event.output)) {
      this.closing = [...this.closing.slice(-1), event];
      return [];
    }
    if (isMap(event.response)) return [];
    if (typeof event.output_index !== 'number') return [event];
    const output_index = this.numbers.of(event.output_index);
    return [output_index === event.output_index ? event : { ...event, output_index }];
  }

  #outputOf(last: JsonObject): JsonObject[] {
    const output = mapsOf(mapOf(last.response ?? last).output);
    const calls = repeatedItems(output, [...this.#shown.keys()]);
    return output.flatMap((item, at) => (isCall(item) && this.#shown.get(calls[at] ?? item)) || [item]);
  }

  #replace(index: number, notice: ToolNotice | undefined): JsonObject[] {
    const numbers = this.numbers.forNotice(index, notice !== undefined);
    return notice === undefined ? [] : numbers.flatMap((number) => toEvents(number, notice));
  }

  #numbered(event: JsonObject): JsonObject {
    if (event.sequence_number === undefined && !textOf(event.type).startsWith('response.')) return event;
    const sequence_number = this.#sequence ?? 0;
    this.#sequence = sequence_number + 1;
    return event.sequence_number === sequence_number ? event : { ...event, sequence_number };
  }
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
