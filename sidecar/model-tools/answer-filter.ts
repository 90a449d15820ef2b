// From the answers of a provider to the one that the agent gets: each tool call waits for its decision, and what follows it waits too.

import type { Notice } from '../protocol/tool-calls/notice.ts';
import type { ProviderCalls } from '../protocol/tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall, ToolDialect } from '../protocol/tool-calls/tool-dialect.ts';
import { IncomingAnswer, type Passage } from './incoming-answer.ts';
import { RewrittenAnswer } from './rewritten-answer.ts';

/** Of a withheld call. `notice` is undefined where nothing may stand in its place. */
export type Withholding = { readonly notice: Notice | undefined };

export interface ToolJudge {
  /** Calls `decided` once, at once or later: without a withholding where the call is allowed. */
  decide(call: ToolCall, decided: (withholding?: Withholding) => void): void;
}

/** Text is latin1. Until a call is withheld, what comes out is what went in. */
export class AnswerFilter {
  readonly #dialect: ToolDialect;
  readonly #judge: ToolJudge;
  readonly #maxBytes: number;
  readonly #onDecided: () => void;
  readonly #passages: Passage[] = [];
  #incoming: IncomingAnswer;
  #rewritten: RewrittenAnswer | undefined;
  /** Of the calls of the first passage. */
  #verdicts: (Withholding | undefined)[] = [];
  #isHeld = false;
  #waitingBytes = 0;
  #hasOutput = false;
  #allowedCalls = 0;

  /** `onDecided`: a call that was held is decided, so there is more to `take`. */
  constructor(dialect: ToolDialect, judge: ToolJudge, maxBytes: number, onDecided: () => void) {
    this.#dialect = dialect;
    this.#judge = judge;
    this.#maxBytes = maxBytes;
    this.#onDecided = onDecided;
    this.#incoming = new IncomingAnswer(dialect, maxBytes);
  }

  /** A call waits for its decision. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Too much waits behind it. */
  get isFull(): boolean {
    return this.#waitingBytes > this.#maxBytes;
  }

  get hasWithheld(): boolean {
    return this.#rewritten !== undefined || this.#verdicts.some((verdict) => verdict !== undefined);
  }

  /** Nothing was withheld or is kept back. */
  get isTransparent(): boolean {
    return this.#passages.length === 0 && !this.#incoming.isKeeping && this.#rewritten === undefined;
  }

  /** See `Framing`; undefined before an answer has begun. */
  get keepAlive(): string | undefined {
    return this.#incoming.framing?.keepAlive;
  }

  /** Of the latest answer. */
  get providerCalls(): ProviderCalls {
    return this.#incoming.providerCalls;
  }

  /** The latest answer, as far as it has come. */
  assemble(): ModelAnswer {
    return this.#incoming.assemble();
  }

  /** True where the agent may have this piece at once, as it is. Else it is to be pushed. */
  pass(piece: string): boolean {
    return this.isTransparent && this.#incoming.pass(piece);
  }

  /** Throws UnreadableAnswer. */
  push(piece: string, isLast: boolean): void {
    const passages = this.#incoming.push(piece);
    for (const passage of isLast ? [...passages, ...this.#incoming.end()] : passages) {
      this.#passages.push(passage);
      this.#waitingBytes += passage.text.length;
    }
  }

  /** All that the agent may have by now. */
  take(): string {
    let output = '';
    for (let next = this.#passages[0]; next !== undefined && this.#decide(next); next = this.#passages[0]) {
      this.#passages.shift();
      this.#waitingBytes -= next.text.length;
      output += next.calls.length === 0 && this.#rewritten === undefined ? next.text : this.#toOutput(next);
      this.#hasOutput = true;
    }
    return output;
  }

  /** Another answer follows the one whose calls were withheld. */
  goOn(): void {
    this.#incoming = new IncomingAnswer(this.#dialect, this.#maxBytes);
    this.#rewritten?.goOn();
  }

  /** What ends the body, when all is taken and no other answer follows. */
  end(): string {
    return this.#rewritten?.end(this.#allowedCalls > 0) ?? '';
  }

  /** True when all its calls are decided. */
  #decide({ calls }: Passage): boolean {
    for (
      let call = calls[this.#verdicts.length];
      call && !this.#isHeld;
      call = calls[this.#verdicts.length]
    ) {
      let isLater = false;
      this.#isHeld = true;
      this.#judge.decide(call, (withholding) => {
        this.#verdicts.push(withholding);
        this.#isHeld = false;
        if (isLater) this.#onDecided();
      });
      isLater = true;
    }
    return !this.#isHeld;
  }

  #toOutput(passage: Passage): string {
    const notices = new Map<ToolCall, Notice | undefined>();
    for (const [at, call] of passage.calls.entries()) {
      const withholding = this.#verdicts[at];
      if (withholding !== undefined) notices.set(call, withholding.notice);
    }
    this.#verdicts = [];
    const { framing } = this.#incoming;
    if (notices.size > 0 && this.#rewritten === undefined && framing !== undefined) {
      const rewriter = this.#dialect.createRewriter(this.assemble().id, this.#allowedCalls);
      this.#rewritten = new RewrittenAnswer(rewriter, framing, !this.#hasOutput);
    }
    this.#allowedCalls += passage.calls.length - notices.size;
    return this.#rewritten?.rewrite(passage, notices) ?? passage.text;
  }
}
