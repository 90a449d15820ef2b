// What has come to one share and left it since it began, and how much of that its owner knows.

import { type ShareReport, spentOf } from '../protocol/share-messages.ts';

/** Reports that an answer may still refer to. */
const MAX_SENT = 16;

const NEVER = Number.POSITIVE_INFINITY;

/** Amounts are as in ShareReport. `level` is what the share holds now. Time is whole monotonic milliseconds. */
export class ShareTotals {
  leased = 0;
  returned = 0;
  refilled = 0;
  #refunded = 0;
  /** When the first call was allowed whose refund is in no report yet. */
  #refundSinceMs = NEVER;
  /** The last report, those that the owner may not have, and the last one that it has. */
  #last: ShareReport | undefined;
  #sent: { readonly report: ShareReport; readonly refundSinceMs: number }[] = [];
  #known: ShareReport | undefined;

  /** The largest call that the owner knows; undefined before its first answer. */
  get largestKnown(): number | undefined {
    return this.#known?.largest;
  }

  /** What was refilled that no owner has acknowledged. */
  get refilledUnknown(): number {
    return this.refilled - (this.#known?.refilled ?? 0);
  }

  /** What was refilled since the last report. */
  get refilledUnreported(): number {
    return this.refilled - (this.#last?.refilled ?? 0);
  }

  /** What was given back or refunded, and is not in the owner's last answer. */
  get backUnknown(): number {
    const { returned = 0, refunded = 0 } = this.#known ?? {};
    return this.returned - returned + this.#refunded - refunded;
  }

  spentUnknown(level: number): number {
    return Math.max(0, this.leased - this.returned - level - (this.#known ? spentOf(this.#known) : 0));
  }

  /** Has anything left the share since the last report? */
  hasNews(level: number): boolean {
    const last = this.#last;
    return (
      last === undefined ||
      this.leased - level !== last.leasedTotal - last.level ||
      this.#refunded !== last.refunded
    );
  }

  /** A call that was allowed at `sinceMs` did not use so many units. */
  refund(units: number, sinceMs: number): void {
    this.#refunded += units;
    this.#refundSinceMs = Math.min(this.#refundSinceMs, sinceMs);
  }

  /** What the next report says of them. */
  toReport(level: number, nowMs: number) {
    const sinceMs = this.#sent.reduce(
      (first, sent) => Math.min(first, sent.refundSinceMs),
      this.#refundSinceMs,
    );
    return {
      seq: (this.#last?.seq ?? 0) + 1,
      level,
      leasedTotal: this.leased,
      returned: this.returned,
      refilled: this.refilled,
      refilledKnown: this.#known?.refilled ?? 0,
      spentUnknown: this.spentUnknown(level),
      refunded: this.#refunded,
      refundAgeMs: Math.max(0, nowMs - sinceMs),
    } satisfies Partial<ShareReport>;
  }

  /** This report leaves now. */
  sent(report: ShareReport): void {
    const dropped = this.#sent.length < MAX_SENT ? undefined : this.#sent.pop();
    this.#sent.push({
      report,
      refundSinceMs: Math.min(this.#refundSinceMs, dropped?.refundSinceMs ?? NEVER),
    });
    this.#refundSinceMs = NEVER;
    this.#last = report;
  }

  /** The owner has counted the report with this number. */
  acknowledge(seq: number): void {
    this.#known = this.#sent.findLast(({ report }) => report.seq <= seq)?.report ?? this.#known;
    this.#sent = this.#sent.filter(({ report }) => report.seq > seq);
  }
}
