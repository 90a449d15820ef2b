// The accounting for one shard's budgets. For each key and period:
//
//   charged = settled calls + open reservations + leases + unconfirmed units + write-offs
//
// This module tracks every unit that is charged as a precaution. Such a unit starts as unconfirmed (reconciliation.ts),
// and is later returned to the budget or written off. A budget's saved record passes this breakdown to the next owner.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { periodStartMs } from '../../bucket/budget-rows.ts';
import { returnLeased } from '../../bucket/lease-rows.ts';
import type { BudgetFigures } from '../../budgets/budget-action.ts';
import type { Decider } from '../../decide/decider.ts';
import type { DeciderTables } from '../../decide/owner-buckets.ts';
import type { BucketName, DurableUsage, UsageRecord } from '../../key/durable-usage.ts';
import type { SavedBooks, ShareMark } from '../../key/saved-books.ts';
import { REPORT_TIMEOUT_MS, RESTORE_MARGIN_MS } from '../protocol/safety.ts';
import type { ShareReport } from '../protocol/share-messages.ts';
import { Reconciliation, type Remainder } from './reconciliation.ts';
import type { ShareRecord } from './share-record.ts';
import type { OwnerStart, Takeover } from './takeover.ts';

/** Units that count as spent as a precaution. `occasion` distinguishes this loss from other losses of the same key. */
export type Loss = Remainder & { readonly occasion: string };

/** A loss of one key, and the status of its budget afterwards. */
export type KeyLoss = Loss & {
  readonly bucket: BucketName;
  readonly periodEndMs: number;
  readonly figures: BudgetFigures;
};

/** The known leased and reserved units of one budget. */
export type Outstanding = {
  readonly units: number;
  /** The number of shares, and a function that builds their marks. There may be too many to save. */
  readonly markCount: number;
  marks(): readonly ShareMark[];
  /** True if all of these units belong to shares, so that sidecars will report them. */
  readonly isComplete: boolean;
};

/**
 * Identifies one period of a budget. `budget` is compared by identity: eviction or an idle reset replaces the object.
 */
type Period = { readonly budget: object | undefined; readonly endMs: number };

type OpenReconciliation = {
  readonly reconciliation: Reconciliation;
  readonly period: Period;
  readonly occasion: string;
};

/** The interval at which reconciliations are closed. */
const RECONCILE_MS = 250;

/**
 * If the gap between two `reconcile` calls is longer than this, assume that the owner was unable to process reports
 * during the gap.
 */
const PAUSE_MS = 3_000;

export class ShardBooks {
  readonly #decider: Decider;
  readonly #durable: DurableUsage;
  readonly #tables: DeciderTables;
  readonly #takeover: Takeover;
  readonly #epoch: number;
  readonly #isFinal: boolean;
  /** The saved records of budgets that this owner has not activated yet, keyed by rule. */
  readonly #unopened: Map<string, UsageRecord[]>;
  readonly #open = new Map<BucketIndex, OpenReconciliation>();
  /**
   * Budgets whose saved record has no usage breakdown for this period. These budgets have already been charged for the
   * shares of missing sidecars.
   */
  readonly #unbooked = new Set<BucketIndex>();
  /** Budgets whose saved record did not list the shares. */
  readonly #unmarked = new Set<BucketIndex>();
  /** The shares of sidecars that ended without reporting, by sidecar. They are written off at `#lastReportsByMs`. */
  readonly #lostShares = new Map<string, readonly ShareRecord[]>();
  readonly #losses = new Map<BucketIndex, { readonly period: Period; readonly losses: Loss[] }>();
  #reconciledMs: number;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  /** By this time, other replicas have delivered the last reports of the sidecars that are known to have ended. */
  #lastReportsByMs: number;

  constructor(decider: Decider, takeover: Takeover, { epoch, saved, isFinal }: OwnerStart) {
    this.#decider = decider;
    this.#durable = decider.durable as DurableUsage; // The cast is safe because an owner always persists usage.
    this.#tables = decider.ownerBuckets.tables;
    this.#takeover = takeover;
    this.#epoch = epoch;
    this.#isFinal = isFinal === true;
    this.#reconciledMs = takeover.startedAtMs;
    this.#lastReportsByMs = takeover.startedAtMs + REPORT_TIMEOUT_MS;
    const budgets = saved.filter(({ periodEndMs }) => periodEndMs > 0);
    this.#unopened = Map.groupBy(budgets, ({ ruleId }) => ruleId);
  }

  /**
   * Starts the accounting for the budgets that have just become active. Call it after each change of the decider's
   * rules.
   */
  apply(nowMs: number): void {
    for (const [ruleId, records] of this.#unopened) {
      if (this.#tables.keys.ruleOf(ruleId) === undefined) continue;
      this.#unopened.delete(ruleId);
      for (const record of records) this.#openRecord(record, nowMs);
    }
  }

  /** True if the saved record has a mark of this share that no report has confirmed. */
  hasMark(row: BucketIndex, sidecar: string, report: ShareReport): boolean {
    return this.#reconciliationOf(row)?.hasMark(sidecar, report) === true;
  }

  /**
   * Applies the first report of a share. Returns how many of the share's units have not been charged to this period
   * yet.
   */
  confirm(row: BucketIndex, sidecar: string, report: ShareReport, nowMs: number): number {
    const { buckets } = this.#tables;
    const reconciliation = this.#reconciliationOf(row);
    const [unspent, open] = [Math.max(0, report.level), report.open ?? 0];
    if (!this.#isOfPeriod(row, report) && !this.hasMark(row, sidecar, report))
      return unspent + report.spentUnknown;
    if (this.#unbooked.has(row) && reconciliation === undefined) return 0;
    // The hub has already charged everything that a restored cluster had leased. Open calls are charged regardless,
    // since they may be refunded.
    if (reconciliation === undefined) return (buckets.drawn.has(row) ? 0 : unspent) + open;
    // A refund for a call from the previous period must not increase the current period's budget.
    const mayReturn = buckets.wallMs(nowMs - report.refundAgeMs) >= periodStartMs(buckets, row, nowMs);
    const uncovered = reconciliation.confirm(sidecar, report, mayReturn);
    this.#show(row);
    if (uncovered < 0) {
      this.#return(row, -uncovered, nowMs);
      return 0;
    }
    // Finished calls must not put the budget into debt here. After a restore, a percentage of the budget is assumed to
    // be spent, and that may already include these calls.
    return Math.min(uncovered, Math.max(0, buckets.levelOf(row)) + unspent + open);
  }

  /**
   * Applies the report of a closed share that has neither an account nor a mark. An earlier owner may have applied it
   * too, so any charge is a write-off. Returns the units to charge.
   */
  closeUnknown(row: BucketIndex, sidecar: string, report: ShareReport): number {
    const isOfPeriod = this.#isOfPeriod(row, report);
    // The record would have a mark of the share if it were still open.
    if (isOfPeriod && !this.#unmarked.has(row)) return 0;
    const units = isOfPeriod ? Math.max(0, -report.level) : report.spentUnknown;
    this.writeOff(row, { cause: 'owner-change', occasion: `${sidecar} closed at ${this.#epoch}`, units });
    return units;
  }

  /** Marks a dead sidecar's share as unconfirmed, so that its restarted process can resume it. */
  awaitRestart(row: BucketIndex, mark: ShareMark, nowMs: number): void {
    const reconciliation =
      this.#reconciliationOf(row) ??
      this.#add(row, new Reconciliation(0, NOTHING_UNCONFIRMED, true), `restart ${mark[0]}`);
    reconciliation.addRestarting(mark);
    reconciliation.notBeforeMs = Math.max(reconciliation.notBeforeMs, nowMs + REPORT_TIMEOUT_MS);
    this.#show(row);
  }

  /** Records units that stay charged although no call is known to have used them. */
  writeOff(row: BucketIndex, loss: Loss): void {
    if (loss.units <= 0) return;
    this.#durable.rewrite(row);
    if (!this.#isRunning(row, this.#losses.get(row)?.period)) this.#losses.delete(row);
    const { losses } = this.#losses.getOrInsert(row, { period: this.#periodOf(row), losses: [] });
    const at = losses.findIndex(({ occasion }) => occasion === loss.occasion);
    if (at < 0) losses.push(loss);
    else losses[at] = { ...loss, units: loss.units + (losses[at] as Loss).units };
  }

  /**
   * Records that a sidecar ended without reporting to this owner. Its `shares`, which an earlier owner leased, are
   * written off unless its last report arrives soon.
   */
  awaitLastReport(sidecar: string, shares: readonly ShareRecord[], nowMs: number): void {
    if (shares.length > 0) this.#lostShares.set(sidecar, shares);
    this.#lastReportsByMs = nowMs + REPORT_TIMEOUT_MS;
  }

  /** Records that the sidecar's last report has been applied. */
  lastReportApplied(sidecar: string): void {
    this.#lostShares.delete(sidecar);
  }

  #writeOffLostShares(nowMs: number): void {
    const shares = [...this.#lostShares.values()].flat();
    this.#lostShares.clear();
    for (const { sidecar, bucket, periodEndMs, units: unspent } of shares) {
      const row = this.#decider.budgets.find(bucket, nowMs);
      // A share whose period has ended needs no write-off.
      if (typeof row === 'string' || this.#tables.buckets.periodEndMs(row) !== periodEndMs) continue;
      const units =
        this.#reconciliationOf(row)?.removeLost(sidecar, unspent) ?? (this.#unbooked.has(row) ? unspent : 0);
      this.writeOff(row, { cause: 'sidecar-lost', holder: sidecar, occasion: sidecar, units });
      this.#show(row);
    }
  }

  /** Gives sidecars time to report before any reconciliation is closed. */
  postpone(nowMs: number): void {
    this.#notBeforeMs = nowMs + REPORT_TIMEOUT_MS;
    this.#lastReportsByMs = this.#notBeforeMs;
  }

  /**
   * Closes the reconciliations for which no more sidecar reports are expected. Returns whether it may have returned or
   * written off any units.
   */
  reconcile(nowMs: number): boolean {
    if (nowMs < this.#reconciledMs + RECONCILE_MS || this.#decider.policySet === undefined) return false;
    if (nowMs > this.#reconciledMs + PAUSE_MS) this.postpone(nowMs);
    this.#reconciledMs = nowMs;
    const hasLost = this.#lostShares.size > 0;
    if (hasLost && nowMs < this.#lastReportsByMs) return false;
    this.#writeOffLostShares(nowMs);
    const mayClose = !this.#takeover.hasMissing && nowMs >= this.#notBeforeMs;
    return (mayClose && this.#closeDue(nowMs)) || hasLost;
  }

  /** Consumes the losses that have not been published yet. */
  takeLosses(nowMs: number): readonly KeyLoss[] {
    const taken = [...this.#losses].flatMap(([row, { period, losses }]) => {
      // Drop the loss if its period ended while the store was unavailable, because refunding it would increase the next
      // period's budget.
      if (!this.#isRunning(row, period)) return [];
      const bucket = this.#durable.nameOf(row);
      const figures = this.#decider.budgets.figuresOf(row, nowMs);
      return losses.map((loss) => ({ ...loss, bucket, periodEndMs: period.endMs, figures }));
    });
    this.#losses.clear();
    return taken;
  }

  /**
   * The usage breakdown to save with a budget's record, with at most `maxMarks` marks. Returns undefined if it is
   * unknown.
   */
  toSaved(row: BucketIndex, outstanding: Outstanding, maxMarks: number): SavedBooks | undefined {
    if (this.#unbooked.has(row)) return undefined;
    const reconciliation = this.#reconciliationOf(row);
    const hasMarks = outstanding.markCount + (reconciliation?.markCount ?? 0) <= maxMarks;
    return {
      settled: Math.max(0, this.#chargedOf(row) - outstanding.units - (reconciliation?.unconfirmed ?? 0)),
      marks: hasMarks ? [...(reconciliation?.marks ?? []), ...outstanding.marks()] : undefined,
      isComplete: (hasMarks && outstanding.isComplete && reconciliation?.isComplete !== false) || undefined,
      margin: reconciliation?.margin || undefined,
    };
  }

  /** True if `record` has only settled usage, and the store has the same. */
  isSaved(row: BucketIndex, record: UsageRecord): boolean {
    const isSame = (other: Pick<UsageRecord, 'used' | 'periodEndMs' | 'books'> | undefined): boolean =>
      other?.used === record.used &&
      other.periodEndMs === record.periodEndMs &&
      other.books?.settled === record.used &&
      other.books.marks?.length === 0;
    return isSame(record) && isSame(this.#durable.savedOf(row)) && !this.#durable.isUnsaved([row]);
  }

  #openRecord(record: UsageRecord, nowMs: number): void {
    const row = this.#decider.budgets.find(record, nowMs);
    if (typeof row === 'string') return;
    const { used, books, wallMs } = record;
    const { buckets } = this.#tables;
    if (books?.marks === undefined) this.#unmarked.add(row);
    if (books === undefined || !buckets.budgetOf(row).isRunning(record, buckets.wallMs(nowMs))) {
      this.#unbooked.add(row);
      return;
    }
    this.writeOff(row, {
      cause: 'restore',
      occasion: `spent-percent ${wallMs}`,
      units: books.restored ?? 0,
    });
    if (used <= books.settled && books.marks?.length === 0) return;
    const reconciliation = this.#add(row, new Reconciliation(used, books, this.#isFinal), `record ${wallMs}`);
    if (books.margin !== undefined) reconciliation.notBeforeMs = nowMs + RESTORE_MARGIN_MS;
    this.#show(row);
  }

  #add(row: BucketIndex, reconciliation: Reconciliation, occasion: string): Reconciliation {
    this.#open.set(row, { reconciliation, period: this.#periodOf(row), occasion });
    return reconciliation;
  }

  /** Returns the bucket's reconciliation, discarding it if its period has ended. */
  #reconciliationOf(row: BucketIndex): Reconciliation | undefined {
    const open = this.#open.get(row);
    if (open === undefined || this.#isRunning(row, open.period)) return open?.reconciliation;
    this.#open.delete(row);
    this.#show(row);
    return undefined;
  }

  /** Returns whether it closed any reconciliation. */
  #closeDue(nowMs: number): boolean {
    this.#unbooked.clear();
    const { size } = this.#open;
    for (const [row, { reconciliation, occasion }] of this.#open) {
      const awaitsLastReport = reconciliation.hasMarks && nowMs < this.#lastReportsByMs;
      const isDue = nowMs >= reconciliation.notBeforeMs && !awaitsLastReport;
      if (this.#reconciliationOf(row) !== undefined && isDue)
        this.#close(row, reconciliation, occasion, nowMs);
    }
    return this.#open.size < size;
  }

  #close(row: BucketIndex, reconciliation: Reconciliation, occasion: string, nowMs: number): void {
    const { returned, remainders } = reconciliation.close();
    this.#open.delete(row);
    this.#show(row);
    this.#return(row, returned, nowMs);
    for (const remainder of remainders)
      this.writeOff(row, { ...remainder, occasion: `${occasion} ${remainder.cause}` });
    this.#durable.rewrite(row);
  }

  #return(row: BucketIndex, units: number, nowMs: number): void {
    returnLeased(this.#tables.buckets, row, units);
    if (units > 0) this.#tables.freed(row, nowMs);
  }

  /** Status views show unconfirmed units as remaining, just as they do leased units. */
  #show(row: BucketIndex): void {
    this.#tables.statuses.setUnconfirmed(row, this.#open.get(row)?.reconciliation.unconfirmed ?? 0);
  }

  /** A share has no period until it receives its first reply. */
  #isOfPeriod(row: BucketIndex, { periodEndMs }: ShareReport): boolean {
    return periodEndMs === 0 || periodEndMs === this.#tables.buckets.periodEndMs(row);
  }

  #periodOf(row: BucketIndex): Period {
    const { buckets } = this.#tables;
    return { budget: buckets.sides[row], endMs: buckets.periodEndMs(row) };
  }

  #isRunning(row: BucketIndex, period: Period | undefined): boolean {
    const { buckets } = this.#tables;
    return (
      period !== undefined &&
      period.budget === buckets.sides[row] &&
      period.endMs === buckets.periodEndMs(row)
    );
  }

  #chargedOf(row: BucketIndex): number {
    const { buckets } = this.#tables;
    return buckets.capacityOf(row) - buckets.undrawnOf(row) - buckets.levelOf(row);
  }
}

const NOTHING_UNCONFIRMED: SavedBooks = { settled: 0, marks: [], isComplete: true };
