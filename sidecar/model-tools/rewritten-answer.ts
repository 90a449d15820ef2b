// Rewrites the body of a response, from its first withheld call on.

import type { JsonObject } from '../protocol/json/json.ts';
import { type EventFraming, parseEvent } from '../protocol/tool-calls/framing.ts';
import type { AnswerRewriter, Notices } from '../protocol/tool-calls/tool-dialect.ts';
import type { Passage } from './incoming-answer.ts';

/** Text is latin1. Unchanged events keep their bytes. */
export class RewrittenAnswer {
  readonly #rewriter: AnswerRewriter;
  readonly #framing: EventFraming;
  readonly #frames = new WeakMap<JsonObject, string>();
  #isFirst: boolean;
  #lastFrame = '';
  /** Another answer has started, but has had no content yet. */
  #awaitsAnswer = false;

  /** `isFirst` is true if no event has been sent yet. */
  constructor(rewriter: AnswerRewriter, framing: EventFraming, isFirst: boolean) {
    this.#rewriter = rewriter;
    this.#framing = framing;
    this.#isFirst = isFirst;
  }

  rewrite({ text, calls, events: parsed }: Passage, notices: Notices): string {
    const framing = this.#framing;
    const known = new Map(parsed);
    const events: JsonObject[] = [];
    let others = '';
    let lastFrame: string | undefined;
    for (const frame of framing.split(text)) {
      const event = known.get(frame) ?? parseEvent(framing.dataOf(frame));
      if (event !== undefined) {
        this.#frames.set(event, frame);
        events.push(event);
      } else if (framing.isLast(frame)) lastFrame = frame;
      else others += frame;
    }
    if (this.#awaitsAnswer) {
      if (events.every((event) => Object.keys(event).length === 0)) return '';
      this.#awaitsAnswer = false;
      this.#lastFrame = '';
      this.#rewriter.next();
    }
    this.#lastFrame = lastFrame ?? this.#lastFrame;
    return this.#write(this.#rewriter.rewrite(events, calls, notices)) + others;
  }

  /** See `AnswerRewriter.goOn`. If the next answer has no event, the previous one ends the body. */
  next(): void {
    this.#awaitsAnswer = true;
  }

  /** See `AnswerRewriter.end`. */
  end(hasCalls: boolean): string {
    return this.#write(this.#rewriter.end(hasCalls)) + this.#lastFrame;
  }

  #write(events: readonly JsonObject[]): string {
    let text = '';
    for (const event of events) {
      text += this.#framing.write(event, this.#frames.get(event), this.#isFirst);
      this.#isFirst = false;
    }
    return text;
  }
}
