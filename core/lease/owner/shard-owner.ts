// The owner of one shard: it processes reports from sidecars and produces the replies. Start reading here. It passes
// reserve requests to `ReserveHandler`, and reports about shares to `ShardShares` and `SlotLeases`. Invariants:
// - Only reports of this epoch and of the adopted session are applied: each at most once, in ascending order. The
//   exception is a sidecar's last report, which cannot be repeated in a new session.
// - A sidecar gets only units that were already deducted from their bucket and, for slow limits, persisted.
//
// For a change of owner, read takeover.ts, limit-shares.ts, bucket-shares.ts and free-units.ts, in that order. For
// budgets, continue with shard-books.ts and reconciliation.ts.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { BudgetAction, BudgetResult } from '../../budgets/budget-action.ts';
import type { Correction } from '../../budgets/correction.ts';
import type { Seed } from '../../budgets/seed.ts';
import { BoundedMap } from '../../common/bounded-map.ts';
import { Decider } from '../../decide/decider.ts';
import type { BucketName, DueUsage, UsageRecord } from '../../key/durable-usage.ts';
import type { Trust } from '../../key/key.ts';
import { KEY_BOUNDS } from '../../key/key-table.ts';
import type { LimitRule, PolicySet } from '../../policy/plan.ts';
import { NORMAL } from '../../policy/priority.ts';
import type { KeyStatus } from '../../view/limit-status.ts';
import type { OwnerReply, SidecarReport } from '../protocol/reserve-messages.ts';
import type { ShareReplies } from '../protocol/share-messages.ts';
import { CappedPriority } from './capped-priority.ts';
import { ChunkHolder, toDrawn } from './chunk-holder.ts';
import { ChunkLedger } from './chunk-ledger.ts';
import type { OwnerContext } from './owner-context.ts';
import { OwnerSession, PendingSessions } from './owner-session.ts';
import { ReserveGrants } from './reserve-grants.ts';
import { ReserveHandler } from './reserve-handler.ts';
import type { RequestCount } from './reserve-requests.ts';
import { type KeyLoss, ShardBooks } from './shard-books.ts';
import { type LeasedShare, ShardShares } from './shard-shares.ts';
import { isResumed, isSlotShare, type ShareRecord, type SidecarDeath } from './share-record.ts';
import { SlotLeases } from './slot-leases.ts';
import { type OwnerStart, Takeover } from './takeover.ts';
import { OWNER_TUNING, type OwnerTuning } from './tuning.ts';
import { type BookSources, toFinalUsage, toInterimUsage } from './usage-with-books.ts';

/** The status of a sidecar at its owner. `silentMs` is the time since it was last seen. */
export type SidecarAtOwner = {
  readonly sidecar: string;
  readonly silentMs: number;
  /** Keyed by rule. */
  readonly counts: ReadonlyMap<string, RequestCount>;
};

/** How many last reports from earlier epochs are remembered. One that is applied again errs on the side of the limit. */
const MAX_DEPARTED = 16_384;

/** All shared limits of one shard. Callers pass the time, and for budgets also the wall clock. */
export class ShardOwner {
  /** Receives chunks of multi-cluster budgets from the hub. An owner at the hub leases chunks out instead. */
  readonly holder: ChunkHolder | undefined;
  readonly ledger: ChunkLedger | undefined;
  readonly #shard: number;
  readonly #epoch: number;
  readonly #decider: Decider;
  readonly #tuning: OwnerTuning;
  readonly #grants: ReserveGrants;
  readonly #shares: ShardShares;
  readonly #slots: SlotLeases;
  readonly #handler: ReserveHandler;
  readonly #leasesSlots: boolean;
  readonly #sessions = new Map<string, OwnerSession>();
  /** The sidecars that have a session, but have not reported in it yet. */
  readonly #joining = new Set<string>();
  readonly #pending = new PendingSessions();
  readonly #takeover: Takeover;
  /** The budget shares that an earlier owner leased to sidecars that have not reported yet, keyed by sidecar. */
  readonly #inherited = new Map<string, readonly ShareRecord[]>();
  /** The sidecars whose last report was meant for an earlier owner, and has been applied. */
  readonly #departed = new BoundedMap<true>(MAX_DEPARTED);
  readonly #books: ShardBooks;
  #wokenAtMs: number;
  #revision = -1;
  #priority = new CappedPriority();
  #sessionNumbers = 0;
  #nextSweepMs: number;
  #nextChargeMs: number;

  constructor(start: OwnerStart, now: { readonly nowMs: number; readonly wallMs: number }) {
    const { nowMs, wallMs } = now;
    this.#shard = start.shard;
    this.#epoch = start.epoch;
    this.#takeover = new Takeover(start, nowMs);
    const { bucketsElsewhere, onFull } = start;
    this.#decider = new Decider(
      { ...KEY_BOUNDS, maxChains: 0, bucketsElsewhere, onFull },
      this.#takeover.past,
    );
    this.#decider.setWallClock(nowMs, wallMs);
    this.#decider.idle.isInDoubt = this.#takeover.hasMissing;
    this.#tuning = start.tuning ?? OWNER_TUNING;
    this.#books = new ShardBooks(this.#decider, this.#takeover, start);
    const context: OwnerContext = {
      books: this.#books,
      decider: this.#decider,
      takeover: this.#takeover,
      tuning: this.#tuning,
      joining: this.#joining,
      notify: (sidecar) => this.#sessions.get(sidecar)?.sendShares(),
      weightOf: (sidecar, namespace, rule) =>
        this.#priority.weightOf(this.#sessions.get(sidecar)?.priorities ?? NORMAL, namespace, rule),
    };
    this.#slots = new SlotLeases(context);
    for (const share of start.heldShares ?? []) if (start.expected.has(share.sidecar)) this.#inherit(share);
    this.#leasesSlots = start.concurrencyShares !== 'off';
    this.#shares = new ShardShares(context, nowMs);
    this.#grants = new ReserveGrants(context, this.#shares);
    if (start.chunks?.kind === 'hub') this.ledger = new ChunkLedger(context, start.chunks);
    else
      this.holder = new ChunkHolder(start.shard, start.chunks?.id, {
        ...context,
        recall: (row, atMs) => this.#shares.recallAll(row, atMs),
        waiting: () => this.#handler.drawing,
      });
    const parts = { grants: this.#grants, shares: this.#shares, slots: this.#slots, holder: this.holder };
    this.#handler = new ReserveHandler({ ...context, ...parts, sessions: this.#sessions });
    this.#wokenAtMs = nowMs;
    this.#nextSweepMs = nowMs + this.#tuning.shard.sweepMs;
    this.#nextChargeMs = nowMs + this.#tuning.shard.chargeMs;
  }

  get rules(): readonly LimitRule[] {
    return this.#decider.policySet?.rules ?? [];
  }

  /** Read-only access to all accounting state. The simulations assert its equations after every step. */
  get accounts() {
    return { decider: this.#decider, shares: this.#shares, slots: this.#slots, sessions: this.#sessions };
  }

  /** The number of keys at this trust level that have a dedicated bucket. */
  bucketsOf(trust: Trust): number {
    return this.#decider.ownerBuckets.tables.keys.sizeOf(trust);
  }

  /** The status of every bucket of a rule. Charges nothing. */
  statusesByKey(rule: LimitRule, nowMs: number): Iterable<KeyStatus> {
    return this.#decider.statusesByKey(rule, nowMs);
  }

  /** The open requests of each sidecar, and the time since it was last seen. */
  holders(nowMs: number): readonly SidecarAtOwner[] {
    return [...this.#sessions].map(([sidecar, { requests, lastSeenMs }]) => ({
      sidecar,
      silentMs: nowMs - lastSeenMs,
      counts: withRunning(requests.counts, this.#slots.runningOf(sidecar)),
    }));
  }

  /** The shares of all sidecars. */
  leasedShares(nowMs: number): readonly LeasedShare[] {
    const silentMs = (sidecar: string): number => nowMs - this.#lastSeenMs(sidecar, nowMs);
    return this.#shares.holdings(silentMs, nowMs);
  }

  /** True if slot leases are blocked until the result of `takeShareRecords` has been saved. */
  get areShareRecordsDue(): boolean {
    return this.#slots.isSaveDue;
  }

  /**
   * Returns the sidecars' slot and budget shares for saving. Only one such write may run at a time. The next owner
   * reads them to determine which units are in use, and which are lost if a sidecar never reports.
   */
  takeShareRecords(nowMs: number): readonly ShareRecord[] {
    const budgets = [...this.#shares.shareRecords, ...[...this.#inherited.values()].flat()];
    return [...this.#slots.beginSave(nowMs), ...budgets];
  }

  /**
   * Call this after the records from `takeShareRecords` have been saved. Pass only the entries that fit into the write.
   */
  shareRecordsSaved(shares: readonly ShareRecord[], nowMs: number): void {
    this.#slots.saved(shares, nowMs);
  }

  /** The revision of the active policies; -1 before the first. */
  get revision(): number {
    return this.#revision;
  }

  /** Activates the rules of the shard. `seeds` are the lower bounds on the usage of its budgets. */
  apply(policySet: PolicySet, nowMs: number, seeds: readonly Seed[] = []): void {
    this.#revision = policySet.revision;
    this.#handler.policiesChanged(policySet.revision, nowMs);
    this.#priority = new CappedPriority(policySet.priorityRules);
    this.#decider.apply(this.holder === undefined ? policySet : toDrawn(policySet), nowMs);
    this.#takeover.claim(this.rules);
    this.#books.apply(nowMs);
    this.#decider.budgets.setSeeds(seeds, nowMs);
    this.#applyToShares(nowMs);
    this.#decideAndReply(nowMs);
  }

  /**
   * Applies a sidecar's report. A report with the wrong epoch or session is not applied, and the reply gives the
   * sidecar the correct values. A last report (`leaving`) is applied in any case, so call `apply` first.
   */
  applyReport(sidecar: string, report: SidecarReport, nowMs: number): void {
    if (report.leaving && !this.#continuesSession(sidecar, report))
      this.#applyOnlyReport(sidecar, report, nowMs);
    else this.#applyInSession(sidecar, report, nowMs);
  }

  /**
   * Call this for a report that cannot be applied, because granting is unsafe. The sidecar is not silent, so its
   * reservations must not expire, and a new owner must keep waiting for it.
   */
  reportDropped(sidecar: string, nowMs: number): void {
    const session = this.#sessions.get(sidecar);
    if (session !== undefined) session.lastSeenMs = nowMs;
    this.#takeover.reportDropped(sidecar, nowMs);
  }

  #applyInSession(sidecar: string, report: SidecarReport, nowMs: number): void {
    const session = this.#sessionOf(sidecar, nowMs);
    if (report.epoch !== this.#epoch || report.session !== session.number) {
      session.adopt();
      // The previous owner may have kept requests waiting already, so they would time out before the first grant.
      if (nowMs < this.#takeover.grantsFromMs) session.hold(this.#takeover.grantsFromMs, nowMs);
      return;
    }
    // A duplicated or reordered report could repeat a request that has ended.
    if (report.seq <= session.seq) return;
    this.#joining.delete(sidecar);
    session.seq = report.seq;
    session.revision = report.revision;
    session.priorities = report.priorities ?? NORMAL;
    session.lastSeenMs = nowMs;
    this.#catchUp(nowMs);
    // The sidecar may hold shares of limits that this owner has not received yet. Those shares cannot be counted from
    // this report.
    const { equalAllowances, shares, slotShares = [] } = report;
    const knowsRules = this.#revision >= report.revision;
    const isCounted = knowsRules || equalAllowances.length + shares.length + slotShares.length === 0;
    if (this.#leasesSlots) this.#slots.report(sidecar, slotShares, knowsRules, nowMs);
    if (this.#revision >= 0) this.#applyShareReports(sidecar, report, nowMs);
    // A sidecar's first report lists all its allowances and shares. If `hasReportedRunning` is set, the owner also knows all
    // its running calls.
    if (report.hasReportedRunning && isCounted) this.#markReported(sidecar, nowMs);
    this.#handler.applyReport(sidecar, session, report, nowMs);
    if (report.leaving) this.removeSidecar(sidecar, nowMs, 'permanent');
    // Returned units go to waiting calls first.
    this.#handler.decideWaiting(nowMs);
    this.#shares.grantLeases(sidecar, nowMs);
    this.#slots.grantLeases(sidecar, nowMs);
    this.#queueReplies(nowMs);
  }

  /** See `Takeover.isWaitCutShort`. */
  isWaitCutShort(fromMs: number, toMs: number): boolean {
    return this.#takeover.isWaitCutShort(this.rules, fromMs, toMs);
  }

  /** Records that the sidecar has never used this shard. Returns whether that changes anything. */
  markUnused(sidecar: string, nowMs: number): boolean {
    if (!this.#markReported(sidecar, nowMs)) return false;
    this.#decideAndReply(nowMs);
    return true;
  }

  /**
   * Removes a sidecar that died or left. Its open calls are written off, and their slots are freed. `successor` is the
   * process that has replaced it. The fallback allowances stay set aside until that process reports or is removed.
   */
  removeSidecar(sidecar: string, nowMs: number, death: SidecarDeath = 'process', successor?: string): void {
    if (successor !== undefined && !this.#hasReported(successor)) {
      this.#shares.replaceSidecar(sidecar, successor, nowMs);
      this.#takeover.replace(sidecar, successor);
    } else this.#shares.removeSidecar(sidecar, death, nowMs);
    this.#slots.removeSidecar(sidecar, nowMs);
    const inherited = this.#inherited.get(sidecar) ?? [];
    const lost = inherited.filter((share) => !isResumed(share, death));
    if (this.#takeover.isMissing(sidecar)) this.#books.awaitLastReport(sidecar, lost, nowMs);
    // The sidecar's next process may not have reported yet.
    if (lost.length < inherited.length) this.#books.postpone(nowMs);
    this.#markReported(sidecar, nowMs);
    const session = this.#sessions.get(sidecar);
    this.#sessions.delete(sidecar);
    this.#joining.delete(sidecar);
    if (session !== undefined) this.#pending.delete(session);
    for (const open of session?.requests.open.values() ?? []) {
      this.#grants.writeOff(open, sidecar);
      this.#handler.close(open, undefined, nowMs);
    }
    this.#decideAndReply(nowMs);
  }

  /**
   * Returns or writes off budget units that no sidecar has confirmed. Call it at least once per second, but only while
   * reports are being processed.
   */
  reconcile(nowMs: number): void {
    if (this.#books.reconcile(nowMs)) this.#decideAndReply(nowMs);
  }

  /** Consumes the budget write-offs. Save them together with the due usage. */
  takeLosses(nowMs: number): readonly KeyLoss[] {
    return this.#books.takeLosses(nowMs);
  }

  /**
   * Changes budgets immediately. Use `isBudgetSaved` to check when the change is durable. The outcome `pending` means
   * that nothing has changed and the caller should retry shortly. It occurs before the first policies are applied. With
   * `mayWait`, it also occurs during an undo, while sidecars are still returning the affected units.
   */
  changeBudgets(actions: readonly BudgetAction[], mayWait: boolean, nowMs: number): BudgetResult[] {
    const changed = new Set<BucketIndex>();
    const results = actions.map((action) => this.#changeBudget(action, mayWait, changed, nowMs));
    for (const row of changed) this.#shares.notifyHolders(row);
    // Requests that wait for recalled units may fit now.
    if (results.some(({ outcome }) => outcome !== 'pending')) this.#decideAndReply(nowMs);
    return results;
  }

  #changeBudget(
    action: BudgetAction,
    mayWait: boolean,
    changed: Set<BucketIndex>,
    nowMs: number,
  ): BudgetResult {
    if (this.#revision < 0) return { outcome: 'pending' };
    const { budgets } = this.#decider;
    const row = budgets.find(action.bucket, nowMs);
    if (typeof row === 'string') return { outcome: row };
    if (mayWait && budgets.wantsLeased(row, action, nowMs) && this.#shares.recallAll(row, nowMs))
      return { outcome: 'pending' };
    changed.add(row);
    return budgets.change(action, nowMs);
  }

  /** See `BudgetEditor.correct`. The next `takeDueUsage` includes the change. */
  correct(correction: Correction, nowMs: number): void {
    const row = this.#decider.budgets.correct(correction, nowMs);
    if (row === undefined) return;
    this.#shares.notifyHolders(row);
    this.#decideAndReply(nowMs);
  }

  /** Whether all changes to this budget are saved for the next owner. */
  isBudgetSaved(name: BucketName, nowMs: number): boolean {
    return this.#decider.budgets.isSaved(name, nowMs);
  }

  /** Does the work that is due. Call it at `nextWakeMs`. */
  wake(nowMs: number, wallMs: number): void {
    const isNewPeriod = this.#setWallClock(nowMs, wallMs);
    this.#wokenAtMs = nowMs;
    if (nowMs >= this.#nextChargeMs) {
      this.#nextChargeMs = nowMs + this.#tuning.shard.chargeMs;
      this.#decider.chargeRunning(nowMs);
      for (const open of this.#grants.open)
        this.#grants.updateStalled(open, this.#lastSeenMs(open.sidecar, nowMs), nowMs);
    }
    if (nowMs >= this.#nextSweepMs) {
      this.#nextSweepMs = nowMs + this.#tuning.shard.sweepMs;
      this.#renew(nowMs);
      // After a long process pause, the sweep would end reservations that still withhold capacity in their buckets.
      this.#grants.releaseExpired(nowMs);
      this.#decider.sweep(nowMs);
    }
    if (nowMs >= this.#shares.nextSweepMs) this.#shares.sweep(this.#sessions.size, nowMs);
    if (nowMs >= this.#slots.nextSweepMs) this.#slots.sweep(nowMs);
    this.holder?.wake(isNewPeriod, nowMs);
    this.#decideAndReply(nowMs);
  }

  /** The latest time at which `wake` must be called. */
  get nextWakeMs(): number {
    return Math.min(
      ...[this.#nextChargeMs, this.#nextSweepMs, this.#shares.nextSweepMs, this.#decider.nextWakeMs()],
      this.#slots.nextSweepMs,
      this.#nextExpiryMs,
      this.#grants.nextWriteMs,
      this.#handler.nextRetryMs(this.#wokenAtMs),
      this.holder?.nextWakeMs(this.#wokenAtMs) ?? Number.POSITIVE_INFINITY,
    );
  }

  /** Consumes the replies to send now, by sidecar. Each is returned once. */
  takeReplies(nowMs: number): ReadonlyMap<string, OwnerReply> {
    const replies = new Map<string, OwnerReply>();
    const from = {
      shard: this.#shard,
      epoch: this.#epoch,
      ...(this.#leasesSlots && { leasesSlots: true as const }),
    };
    for (const session of this.#pending.ready) {
      const reply = session.takeReply(from, (sidecar) => this.#takeShareReplies(sidecar, nowMs));
      if (reply !== undefined) replies.set(session.sidecar, reply);
    }
    return replies;
  }

  /**
   * Returns the usage that must be written atomically before the replies that depend on it can be sent. Returns
   * undefined if there is none, or if it is too soon for another write. After the write, call `usageSaved` or `usageSaveFailed`.
   */
  takeDueUsage(): DueUsage | undefined {
    const due = this.#grants.takeDueUsage();
    return due && toInterimUsage(due, this.#bookSources);
  }

  /** Whether any usage is unsaved, even if `takeDueUsage` does not return it yet. */
  get isUsageDue(): boolean {
    return this.#grants.isUsageDue;
  }

  /** Call this after the write has succeeded. */
  usageSaved(due: DueUsage, nowMs: number): void {
    const { shard, shares } = this.#tuning;
    this.#grants.usageSaved(
      due,
      nowMs + (this.#sessions.size > shares.manySidecars ? shard.writePauseMs : 0),
    );
    this.#pending.retry();
    this.#decideAndReply(nowMs);
  }

  /**
   * Call this after the write has failed. Requests that were waiting for it are denied and not charged, unless their
   * calls are already running.
   */
  usageSaveFailed(nowMs: number): void {
    this.#handler.usageSaveFailed(nowMs);
    this.#pending.retry();
    this.#decideAndReply(nowMs);
  }

  /**
   * The exact usage of slow limits and budgets, to save when the ownership ends gracefully. Omits the budgets whose
   * saved record is exact already.
   */
  exactUsage(nowMs: number): DueUsage | undefined {
    const exact = this.#decider.durable?.exact(nowMs);
    return exact && toFinalUsage(exact, this.#bookSources);
  }

  /**
   * Returns the usage of non-persisted buckets, for handover to the next owner. Returns undefined if this owner does
   * not know all of that usage yet.
   */
  handover(nowMs: number): readonly UsageRecord[] | undefined {
    return nowMs < this.#takeover.knowsAllFromMs
      ? undefined
      : [...(this.#decider.durable?.exactOfFast(nowMs) ?? []), ...this.#takeover.unclaimed(nowMs)];
  }

  get #bookSources(): BookSources {
    return { ...this.accounts, granted: this.#grants.open, books: this.#books, tuning: this.#tuning };
  }

  /** Runs overdue periodic work, because reports may be processed before a late timer fires. */
  #catchUp(nowMs: number): void {
    if (nowMs >= this.#nextExpiryMs) this.wake(nowMs, this.#decider.wallClock.wallMs(nowMs));
    if (nowMs >= this.#shares.nextSweepMs) this.#shares.sweep(this.#sessions.size, nowMs);
  }

  /** When the next override expires, in monotonic time. */
  get #nextExpiryMs(): number {
    const { wallClock } = this.#decider;
    return Math.ceil(wallClock.nextExpiryWallMs - wallClock.wallMs(0));
  }

  /** Expires overrides and ends elapsed periods. True if a period may have ended. */
  #setWallClock(nowMs: number, wallMs: number): boolean {
    const { policySet, wallClock } = this.#decider;
    const { nextResetWallMs } = wallClock;
    const isNewPeriod = wallMs >= nextResetWallMs;
    this.#decider.setWallClock(nowMs, wallMs);
    if (this.#decider.policySet !== policySet) this.#applyToShares(nowMs);
    // Periods also change if the wall clock is set back.
    if (isNewPeriod || wallClock.nextResetWallMs !== nextResetWallMs) this.#shares.sweepBudgets(nowMs);
    return isNewPeriod;
  }

  #applyToShares(nowMs: number): void {
    this.#shares.apply(this.rules, nowMs);
    this.#slots.apply(nowMs);
    (this.holder ?? this.ledger)?.apply(this.rules, nowMs);
  }

  #inherit(share: ShareRecord): void {
    if (isSlotShare(share)) this.#slots.inherit(share);
    else this.#inherited.set(share.sidecar, [...(this.#inherited.get(share.sidecar) ?? []), share]);
  }

  #takeShareReplies(sidecar: string, nowMs: number): ShareReplies | undefined {
    const shareReplies = this.#shares.takeReplies(sidecar, nowMs);
    if (shareReplies === undefined) return undefined;
    const slotShares = this.#slots.takeReplies(sidecar);
    return slotShares.length === 0 ? shareReplies : { ...shareReplies, slotShares };
  }

  #applyShareReports(sidecar: string, report: SidecarReport, nowMs: number): void {
    this.#shares.report(sidecar, report, nowMs);
    // The inherited shares have accounts now, and must not be written off twice.
    if (report.shares.length > 0) this.#inherited.delete(sidecar);
  }

  #hasReported(sidecar: string): boolean {
    return (this.#sessions.get(sidecar)?.seq ?? 0) > 0;
  }

  /** Whether this owner has applied an earlier report of the same session. */
  #continuesSession(sidecar: string, { epoch, session: number }: SidecarReport): boolean {
    const session = this.#sessions.get(sidecar);
    return epoch === this.#epoch && number === session?.number && session.seq > 0;
  }

  /**
   * Applies the last report of a sidecar that has not reported to this owner. Its requests are ignored: earlier owners
   * granted them, and the totals of the shares include their usage.
   */
  #applyOnlyReport(sidecar: string, { epoch, shares }: SidecarReport, nowMs: number): void {
    const isRemoved = epoch === this.#epoch && !this.#sessions.has(sidecar);
    if (isRemoved || this.#departed.has(sidecar)) return;
    this.#departed.set(sidecar, true);
    this.#catchUp(nowMs);
    const closed = shares.filter(({ isOver }) => isOver);
    this.#shares.report(sidecar, { equalAllowances: [], shares: closed }, nowMs);
    this.#books.lastReportApplied(sidecar);
    this.#markReported(sidecar, nowMs);
    this.removeSidecar(sidecar, nowMs, 'permanent');
  }

  #sessionOf(sidecar: string, nowMs: number): OwnerSession {
    const known = this.#sessions.get(sidecar);
    if (known !== undefined) return known;
    this.#sessionNumbers += 1;
    const session = new OwnerSession(sidecar, this.#sessionNumbers, this.#pending, nowMs);
    this.#sessions.set(sidecar, session);
    this.#joining.add(sidecar);
    return session;
  }

  /** Extends the reservations of long calls whose sidecars still report. */
  #renew(nowMs: number): void {
    for (const open of this.#grants.open)
      this.#grants.renew(open, this.#lastSeenMs(open.sidecar, nowMs), nowMs);
  }

  #lastSeenMs(sidecar: string, nowMs: number): number {
    return this.#sessions.get(sidecar)?.lastSeenMs ?? nowMs;
  }

  #decideAndReply(nowMs: number): void {
    this.#handler.decideWaiting(nowMs);
    this.#queueReplies(nowMs);
  }

  /**
   * Marks the sidecar as no longer missing. If it was the last missing sidecar, releases the units that were set aside
   * and returns true.
   */
  #markReported(sidecar: string, nowMs: number): boolean {
    this.#inherited.delete(sidecar);
    this.#shares.removePredecessors(sidecar, nowMs);
    this.#slots.markReported(sidecar, nowMs);
    const isLast = this.#takeover.markReported(sidecar);
    if (isLast) this.#shares.allReported(nowMs);
    if (isLast) this.#decider.idle.isInDoubt = false;
    return isLast;
  }

  /** Queues the grants and acknowledgements whose usage is saved. */
  #queueReplies(nowMs: number): void {
    const seqOf = (sidecar: string): number => this.#sessions.get(sidecar)?.seq ?? 0;
    const saved = this.#grants.consumeSaved(seqOf, nowMs);
    // A refund can make a write unnecessary.
    if (!this.#grants.isUsageDue) this.#pending.retry();
    for (const session of this.#pending.ready)
      session.acknowledge(
        ({ rows: slots, version }) => this.#decider.durable?.isUnsaved(slots, version) === true,
      );
    for (const { sidecar, state } of saved)
      if (state.kind === 'granted') this.#sessions.get(sidecar)?.reply(state.reply);
  }
}

/** Adds the calls running on leased slots to the counts of calls that the owner granted. */
function withRunning(
  granted: ReadonlyMap<string, RequestCount>,
  leased: readonly (readonly [rule: string, running: number])[],
): ReadonlyMap<string, RequestCount> {
  const counts = new Map(granted);
  for (const [rule, more] of leased) {
    const { running = 0, waiting = 0 } = counts.get(rule) ?? {};
    counts.set(rule, { running: running + more, waiting });
  }
  return counts;
}
