// What the owner of a limit knows of one sidecar that holds a share of it.

import type { ShareReport } from '../messages.ts';

/** An answer that the sidecar may have, and until when it does not live on the part in it. */
type SentAnswer = { readonly number: number; readonly part: number; readonly untilMs: number };

export class Holder {
  readonly id: string;
  session = 0;
  /** Its last report. */
  report: ShareReport;
  /** All that was leased to it, ever. */
  leasedTotal: number;
  /** What it may still spend. */
  leased = 0;
  /** The largest part of the limit that it may live on. */
  part = 0;
  /** The part is set aside: the sidecar may be living on it. */
  isCutOff = false;
  /** Since when it may have lived on its part; Infinity: it has not. */
  cutOffAtMs = Number.POSITIVE_INFINITY;
  /** What it had lately, as of `hadAtMs`. */
  had = 0;
  hadAtMs: number;
  /** Calls of so many units were denied, and it need not ask again for a while. */
  denied = { units: 0, forMs: 0 };
  /** There is something new to say to it. */
  mustAnswer = true;
  /** The number of the last answer. */
  answered = 0;
  /** Those that it may have taken last. */
  #sent: SentAnswer[] = [];

  constructor(id: string, report: ShareReport, nowMs: number) {
    this.id = id;
    this.report = report;
    this.leasedTotal = report.leasedTotal;
    this.hadAtMs = nowMs;
  }

  /** It begins a session with this part, on which it does not live before then. */
  begin(session: number, part: number, untilMs: number): void {
    this.session = session;
    this.#sent = part > 0 ? [{ number: this.answered, part, untilMs }] : [];
  }

  answer(part: number, untilMs: number): number {
    this.answered += 1;
    this.#sent.push({ number: this.answered, part, untilMs });
    return this.answered;
  }

  /** It has taken this answer, or a later one. */
  acknowledge(number: number): void {
    while ((this.#sent[0]?.number ?? number) < number) this.#sent.shift();
  }

  /** Any of the answers since the last that it reported may be the last that it took: so the first end counts. */
  mayBeCutOff(nowMs: number): boolean {
    return this.#sent.some(({ untilMs }) => nowMs >= untilMs);
  }

  /** A smaller part frees something when the sidecar has said that it knows it. */
  get largestPart(): number {
    return this.#sent.reduce((largest, { part }) => Math.max(largest, part), 0);
  }
}
