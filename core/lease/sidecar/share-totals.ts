// Tracks the running totals of one share, and how much of them the owner has acknowledged. See `Share` for the equation
// that relates them. Invariant: until the owner acknowledges a refund, the reported refund age is at least the age of
// the refunded call.

import { type ShareReport, spentOf } from '../protocol/share-messages.ts';

const NEVER = Number.POSITIVE_INFINITY;

/** An unacknowledged report. The other fields are the minimums over it and the reports that it has replaced. */
type SentReport = { readonly report: ShareReport; readonly refundSinceMs: number; readonly largest: number };

/** The cumulative totals of a share, as defined in ShareReport. `level` parameters are the share's current balance. */
export class ShareTotals {
  leasedTotal = 0;
  returned = 0;
  refilled = 0;
  refunded = 0;
  /** For a budget, the units counted for granted calls. */
  granted = 0;
  /** The part of `granted` that was reserved at earlier owners. */
  inherited = 0;
  /**
   * Units that appear in the other totals but are excluded from budget accounting. This is what an earlier process
   * spent, minus refunds that belong to earlier periods.
   */
  excluded = 0;
  /** The start time of the oldest call with an unreported refund. */
  #refundSinceMs = NEVER;
  /** The last report, the unacknowledged ones, and the last acknowledged one. */
  #last: ShareReport | undefined;
  #sent: SentReport[] = [];
  #known: ShareReport | undefined;

  /** The number of the last report; 0 for none. */
  get seq(): number {
    return this.#last?.seq ?? 0;
  }

  /** A lower bound on `largest` in the last report that the owner has applied. Undefined until it first replies. */
  get largestKnown(): number | undefined {
    return (
      this.#known && this.#sent.reduce((least, { largest }) => Math.min(least, largest), this.#known.largest)
    );
  }

  /** Refilled units that no owner has acknowledged. */
  get refilledUnknown(): number {
    return this.refilled - (this.#known?.refilled ?? 0);
  }

  /** Units refilled since the last report. */
  get refilledUnreported(): number {
    return this.refilled - (this.#last?.refilled ?? 0);
  }

  /** The returned and refunded units that are not yet reflected in the owner's last reply. */
  get backUnknown(): number {
    const { returned = 0, refunded = 0 } = this.#known ?? {};
    return this.returned - returned + this.refunded - refunded;
  }

  spentUnknown(level: number): number {
    return Math.max(0, this.leasedTotal - this.returned - level - (this.#known ? spentOf(this.#known) : 0));
  }

  /** Whether any units were spent, returned or refunded since the last report. */
  hasChanged(level: number): boolean {
    const last = this.#last;
    return (
      last === undefined ||
      this.leasedTotal - level !== last.leasedTotal - last.level ||
      this.refunded !== last.refunded
    );
  }

  /** Records a refund of unused units. `sinceMs` is the time at which the call was allowed. */
  refund(units: number, sinceMs: number): void {
    this.refunded += units;
    this.#refundSinceMs = Math.min(this.#refundSinceMs, sinceMs);
  }

  /** The totals for the next report. */
  toReport(level: number, nowMs: number) {
    const sinceMs = this.#sent.reduce(
      (first, sent) => Math.min(first, sent.refundSinceMs),
      this.#refundSinceMs,
    );
    return {
      seq: this.seq + 1,
      level,
      leasedTotal: this.leasedTotal,
      returned: this.returned,
      refilled: this.refilled,
      refilledKnown: this.#known?.refilled ?? 0,
      spentUnknown: this.spentUnknown(level),
      refunded: this.refunded,
      refundAgeMs: Math.max(0, nowMs - sinceMs),
    } satisfies Partial<ShareReport>;
  }

  /**
   * Returns the totals that are reported only for budgets. `open` is the number of units from the share that running
   * calls may still refund.
   */
  toBooks(level: number, open: number): Pick<ShareReport, 'settled' | 'open'> {
    const charged = this.leasedTotal - this.excluded - this.returned - this.refunded - level + this.granted;
    return { settled: charged - open - this.inherited, open: open + this.inherited };
  }

  /**
   * Records that this report was sent. If `maxPendingReports` reports are already pending, it replaces the previous
   * one.
   */
  sent(report: ShareReport, maxPendingReports: number): void {
    const dropped = this.#sent.length < maxPendingReports ? undefined : this.#sent.pop();
    this.#sent.push({
      report,
      refundSinceMs: Math.min(this.#refundSinceMs, dropped?.refundSinceMs ?? NEVER),
      largest: Math.min(report.largest, dropped?.largest ?? report.largest),
    });
    this.#refundSinceMs = NEVER;
    this.#last = report;
  }

  /** Records that the owner has counted the report with this number. */
  acknowledge(seq: number): void {
    this.#known = this.#sent.findLast(({ report }) => report.seq <= seq)?.report ?? this.#known;
    this.#sent = this.#sent.filter(({ report }) => report.seq > seq);
  }
}
