// The owner's accounts for one shared bucket: what each sidecar has leased, spent and returned. For each account:
//
//   leased = (leasedTotal - report.leasedTotal) + report.level
//            leases in transit                    the sidecar's last reported balance
//
// A connected sidecar can spend at most `leased`, and the bucket's `leased` is the sum over all accounts. A unit is
// charged to `FreeUnits` before it is leased, and is returned there only if the sidecar has certainly not spent it.
//
// Example: a full bucket of 600, without refill.
//
//   the owner leases 100                                  free 500   leased 100
//   the sidecar spends 30, and reports a level of 70      free 500   leased  70
//   the owner leases 30 more, and the reply is lost       free 470   leased 100
//   the sidecar reports from a new session                free 500   leased  70

import { BUDGET_MARGIN_MS, ROUNDING, UNREPORTED_FRACTION } from '../protocol/safety.ts';
import { type ShareReply, type ShareReport, spentOf } from '../protocol/share-messages.ts';
import { maxAllowanceUnits, refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import { AllowanceTable } from './allowance-table.ts';
import { type AllowanceInUse, AllowancesInUse, NO_ALLOWANCES_IN_USE } from './allowances-in-use.ts';
import { BucketOverlaps } from './bucket-overlaps.ts';
import { FadingSum } from './fading-sum.ts';
import { type FreeUnits, NO_EXTERNAL_UNITS } from './free-units.ts';
import { Headroom } from './headroom.ts';
import { HourlyUsage } from './hourly-usage.ts';
import { Inheritance } from './inheritance.ts';
import {
  type BucketOutlook,
  type BucketStatus,
  LeaseGranter,
  NOT_DENIED,
  type RequestOrigin,
  type ShareAccount,
} from './lease-granter.ts';
import type { LimitShares } from './limit-shares.ts';
import { Overlap } from './overlap.ts';
import { toMark, unsettledOf } from './share-mark.ts';
import { isResumed, type SidecarDeath } from './share-record.ts';

/**
 * The portion of the bucket that one sidecar may use without contacting the owner, together with that sidecar's demand.
 */
export type Holding = {
  /** The rate of the fallback allowance, in thousandths of a unit per second, and the leased units. */
  readonly part: { readonly milliPerS: number; readonly burst: number };
  readonly demandMilliPerS: number;
};

/** The accounts of one shared bucket. Sidecar ids are arbitrary strings chosen by the owner. */
export class BucketShares implements BucketStatus {
  readonly free: FreeUnits;
  readonly limitShares: LimitShares;
  readonly granter: LeaseGranter;
  /** Only `#restartEmpty` replaces it. */
  inheritance: Inheritance;
  /**
   * The usage-based fallback allowances. For a budget they are all 0, and the table only tracks which sidecars are
   * disconnected.
   */
  readonly allowances: AllowanceTable;
  readonly overlaps: BucketOverlaps;
  readonly #accounts = new Map<string, ShareAccount>();
  readonly #openedMs: number;
  /** When `#restartEmpty` was called; -Infinity if never. */
  #restartedMs = Number.NEGATIVE_INFINITY;
  /** Whether the owner still expects the missing sidecars to report soon. */
  #awaitsMissing = true;
  #headroom: Headroom;
  #leased = 0;
  /** The sum of `report.open` over all accounts. */
  #open = 0;
  /** `#allowancesInUse` as of the last `#updateFree`. */
  #allowancesAside = 0;
  /** The current period of a budget. */
  #period: { readonly endMs: number; readonly sinceMs: number };

  constructor(limitShares: LimitShares, free: FreeUnits, nowMs: number) {
    this.limitShares = limitShares;
    this.free = free;
    this.granter = new LeaseGranter(this);
    this.allowances = new AllowanceTable(limitShares.owner.tuning.shares.maxUnacknowledged);
    this.overlaps = new BucketOverlaps(this, nowMs);
    this.#openedMs = nowMs;
    this.#period = { endMs: free.periodEndMs, sinceMs: free.periodStartMs(nowMs) };
    this.#headroom = this.#createHeadroom(nowMs);
    free.refill(nowMs);
    // A dead sidecar may have spent from this key without the owner ever seeing it.
    const lost = limitShares.scaledTo(free.limit, limitShares.lostUnits(nowMs));
    this.inheritance = new Inheritance(Math.max(0, free.room - lost));
    free.charge(Math.min(lost - free.room, free.level));
    this.#updateFree(0, nowMs);
  }

  get accounts(): ReadonlyMap<string, ShareAccount> {
    return this.#accounts;
  }

  get leased(): number {
    return this.#leased;
  }

  /** The sum of `unsettledOf` over all accounts. */
  get unsettled(): number {
    return this.#leased + this.#open;
  }

  get missingByUsage(): number {
    return this.limitShares.missingByUsage(this.allowances.inherited);
  }

  get emptyAtMs(): number {
    return Math.max(this.limitShares.emptyAtMs, this.#restartedMs);
  }

  get left(): number {
    return this.#leftUpTo(this.#limit.burst);
  }

  #leftUpTo(most: number): number {
    return Math.max(0, Math.min(most, this.free.level + this.free.aside + this.#leased));
  }

  allowanceOf(id: string): number {
    return this.limitShares.allowances.allowanceOf(id) + this.allowances.allowanceOf(id);
  }

  isDisconnected(id: string): boolean {
    return this.allowances.inUseOf(id) !== undefined;
  }

  /** Whether either of the sidecar's fallback allowances is set aside. */
  isAllowanceAside(id: string): boolean {
    return this.isDisconnected(id) || this.limitShares.allowances.inUseOf(id) !== undefined;
  }

  /** True if less than half of the limit's rate and less than half of its burst are in use. */
  isLightlyUsed(nowMs: number): boolean {
    this.free.refill(nowMs);
    return this.granter.isLight(nowMs) && 2 * this.left > this.#limit.burst;
  }

  /** A sidecar's share and demand, or undefined if it has no share. */
  holdingOf(id: string, nowMs: number): Holding | undefined {
    const account = this.#accounts.get(id);
    if (account === undefined) return undefined;
    const { memoryMs } = this.granter;
    return {
      part: { milliPerS: Math.floor(1e6 * this.allowanceOf(id) * this.#limit.perMs), burst: account.leased },
      demandMilliPerS: Math.round((1e6 * account.recentUsage.valueAt(memoryMs, nowMs)) / memoryMs),
    };
  }

  /** Applies an edit of the rule. Returns whether the bucket's parameters have changed. */
  reshape(nowMs: number): boolean {
    const { burst, perMs } = this.#limit;
    this.free.reshape();
    if (burst === this.#limit.burst && perMs === this.#limit.perMs) return false;
    for (const account of this.#accounts.values())
      account.frozen = Math.max(0, account.frozen + burst - this.#limit.burst);
    this.#headroom = this.#createHeadroom(nowMs);
    this.granter.endRounds();
    this.overlaps.invalidateAll();
    this.#updateFree(0, nowMs);
    return true;
  }

  /** Applies a sidecar's report. Returns the units that its calls have used since the last one. */
  report(id: string, report: ShareReport, nowMs: number): number {
    const number = this.#accounts.get(id)?.report.bucket ?? report.bucket;
    // The reports arrived out of order: this one belongs to a closed share, and the sidecar has already reported its
    // next share.
    if (report.bucket < number) {
      this.charge(report.refilled - report.refilledKnown - report.level, nowMs);
      return 0;
    }
    // The last report of the earlier share has not arrived, so its units may have been spent.
    if (report.bucket > number) this.removeSidecar(id, 'permanent', nowMs, `${id} share ${number}`);
    this.#advance(nowMs);
    if (this.#isUnknownAndClosed(id, report)) {
      this.free.charge(this.limitShares.owner.books.closeUnknown(this.free.row, id, report));
      return 0;
    }
    const account = this.#accounts.get(id) ?? this.#openAccount(id, this.#beforeRelease(id, report), nowMs);
    // Ignore a late report from an earlier session, which would roll back the totals.
    if (report.session < account.report.session) return 0;
    this.limitShares.countReport(nowMs);
    this.granter.reported(id, nowMs);
    return this.#applyReport(account, report, nowMs);
  }

  /** Tops up the sidecar's share with the units that `LeaseGranter` grants. Returns whether there were any. */
  grantLease(id: string, nowMs: number): boolean {
    const account = this.#accounts.get(id);
    if (account === undefined) return false;
    this.#advance(nowMs);
    const units = this.granter.grantLease(account, nowMs);
    if (units === 0) return false;
    this.free.charge(units);
    account.leasedTotal += units;
    this.#setLeased(account, account.leased + units);
    this.#updateFree(0, nowMs);
    return true;
  }

  /** Builds the next reply to the sidecar; undefined if it has no share. */
  buildReply(id: string, nowMs: number): ShareReply | undefined {
    const account = this.#accounts.get(id);
    if (account === undefined) return undefined;
    this.#advance(nowMs);
    const { report, denied } = account;
    account.denied = NOT_DENIED;
    const { topUps } = this.free;
    const validityMs = this.limitShares.validityMs(report.isIdle);
    const { session, number, allowance } = this.allowances.recordReply(
      id,
      this.granter.grow(account, nowMs),
      validityMs,
      nowMs,
    );
    const margin = this.granter.leaseMargin(account, number, nowMs);
    return {
      bucket: report.bucket,
      session,
      number,
      allowance,
      validityMs,
      asOf: report.seq,
      leasedTotal: account.leasedTotal,
      share: this.granter.targetShare(account, nowMs),
      ...(margin > 0 && { margin }),
      isLightlyUsed: this.isLightlyUsed(nowMs),
      periodEndMs: this.#period.endMs,
      elsewhere: Math.max(0, this.#leftUpTo(this.#limit.burst + topUps) - account.leased) + this.free.outside,
      ...(topUps > 0 && { topUps }),
      deniedUnits: denied.deniedUnits,
      denyMs: denied.denyMs,
      roundWaitMs: this.granter.roundWaitMs(account, nowMs),
    };
  }

  /** Call this before a reserve request of the sidecar is decided. See {@link LeaseGranter.beforeRequest}. */
  beforeRequest(request: RequestOrigin, units: number, nowMs: number): BucketOutlook {
    this.#advance(nowMs);
    this.limitShares.countReport(nowMs);
    return this.granter.beforeRequest(request, units, nowMs);
  }

  /** Charges units that may have been spent and will never be reported. */
  charge(units: number, nowMs: number): void {
    this.free.refill(nowMs);
    this.free.charge(units);
  }

  /** Sets aside the allowances of sidecars that are now disconnected. For a rate, call it every DISCONNECTION_SWEEP_MS. */
  sweep(nowMs: number): void {
    this.allowances.sweep(nowMs);
    if (this.granter.margins.isAny && this.free.isAwaited) this.granter.margins.updateStalled(nowMs);
    // Skip unchanged buckets, because there can be thousands of buckets and few of them change. This is safe because
    // every decision advances its bucket first, except decisions on queued calls.
    const isNewPeriod = this.#limit.isBudget && this.free.periodEndMs !== this.#period.endMs;
    const isAwaited = this.#allowancesAside > 0 && this.free.isAwaited;
    if (isNewPeriod || isAwaited || this.#allowancesInUse !== this.#allowancesAside) this.#advance(nowMs);
  }

  /** Closes these accounts if no state would be lost. Returns whether they were closed. */
  close(nowMs: number): boolean {
    this.sweep(nowMs);
    if (this.#accounts.size > 0) return false;
    this.#advance(nowMs);
    // Keep the accounts while units are set aside, because reopening them would lose that amount. A full bucket is
    // exempt.
    if (this.#allowancesAside > 0 && this.free.room > 0) return false;
    this.free.update(NO_EXTERNAL_UNITS, 0, nowMs);
    return true;
  }

  /** Settles the share of a sidecar that is known to be dead. `occasion` identifies the resulting write-off. */
  removeSidecar(id: string, death: SidecarDeath, nowMs: number, occasion = id): void {
    const account = this.#accounts.get(id);
    if (account === undefined) return;
    this.#advance(nowMs);
    const inUse = this.allowances.inUseOf(id);
    // The dead sidecar may have spent everything that it refilled from its fallback allowance, and it can no longer
    // report that usage.
    if (inUse !== undefined)
      this.free.charge(Math.round(inUse.allowance * refilledIn(this.#limit, nowMs - inUse.sinceMs)));
    // Do not return a share that a restarted process may resume, or its units could be spent twice.
    const mayResume = isResumed(account.report, death);
    const returned = mayResume ? 0 : this.#certainlyUnspent(account, inUse, nowMs);
    if (this.#limit.isBudget) {
      const { books } = this.limitShares.owner;
      const units = unsettledOf(account) - returned;
      if (mayResume) books.awaitRestart(this.free.row, toMark(account, 0), nowMs);
      else books.writeOff(this.free.row, { cause: 'sidecar-lost', holder: id, occasion, units });
    }
    this.#closeAccount(account, nowMs);
    this.#updateFree(returned, nowMs);
  }

  get #limit(): SharedLimit {
    return this.free.limit;
  }

  /** The largest fraction of this bucket's rate that may belong to sidecars that have not reported yet. */
  get #missingAllowance(): number {
    return this.limitShares.missingEqual + this.missingByUsage;
  }

  /** See `LimitShares.missingSinceMs`. */
  #missingSinceMs(nowMs: number): number {
    return Math.max(this.limitShares.missingSinceMs(nowMs), this.#restartedMs);
  }

  /** The fraction of the rate that disconnected and missing sidecars may be refilling. */
  get #allowancesInUse(): number {
    return (
      this.limitShares.allowances.inUse.allowance + this.allowances.inUse.allowance + this.#missingAllowance
    );
  }

  /** Advances the bucket to `nowMs`. Call this before reading or spending the free units. */
  #advance(nowMs: number): void {
    this.limitShares.allowances.sweep(nowMs);
    this.allowances.sweep(nowMs);
    this.free.refill(nowMs);
    if (this.#allowancesAside + this.#allowancesInUse > 0) this.#updateFree(0, nowMs);
    if (this.#awaitsMissing && nowMs >= this.limitShares.owner.takeover.reportedByMs)
      this.#giveUpOnMissing(nowMs);
    if (this.free.periodEndMs !== this.#period.endMs) {
      // Sidecars may spend their shares of a budget in the new period, so charge them again.
      this.#period = { endMs: this.free.periodEndMs, sinceMs: nowMs };
      if (!this.free.isPeriodMoved) this.free.charge(this.#leased);
    }
    this.#headroom.record(this.free.room, nowMs);
  }

  /**
   * Stops expecting that the units which are set aside for missing sidecars will be released soon. If they have put a
   * handed-over bucket into debt, it restarts empty.
   */
  #giveUpOnMissing(nowMs: number): void {
    const allowance = this.#missingAllowance;
    // While the whole rate is set aside, even an empty bucket would serve no call.
    if (allowance === 1) return;
    this.#awaitsMissing = false;
    if (allowance > 0 && this.free.level < 0 && this.#hasHandedOverLevel) this.#restartEmpty(nowMs);
  }

  /** Whether this is a fast rate whose level derives from the one that the previous owner handed over. */
  get #hasHandedOverLevel(): boolean {
    const { limit, owner } = this.limitShares;
    const isHandedOver = owner.takeover.past.handedOver !== undefined;
    return isHandedOver && !limit.isSlow && this.#restartedMs === Number.NEGATIVE_INFINITY;
  }

  /**
   * Discards the handed-over level, and continues as if the previous owner had crashed now: the bucket is empty, which
   * accounts for everything that sidecars hold or have refilled so far. Call it instead of going into debt for their
   * refill, because the handed-over level did not grow during the outage in which they refilled. Like a crash, this can
   * also forgive calls that used more than they reserved. See test/models/missing.pml.
   */
  #restartEmpty(nowMs: number): void {
    this.#restartedMs = nowMs;
    this.inheritance = new Inheritance(this.#limit.burst);
    for (const account of this.#accounts.values()) account.missingAside = undefined;
    this.#updateFree(0, nowMs);
    this.free.charge(this.free.level + this.free.aside);
    this.free.roundDown();
  }

  /**
   * Updates `FreeUnits` with the amounts that sidecars hold. All missing sidecars are treated as a single disconnected
   * sidecar.
   */
  #updateFree(returned: number, nowMs: number): void {
    const allowance = this.#missingAllowance;
    const sinceMs = this.#missingSinceMs(nowMs);
    const missing = allowance === 0 ? NO_ALLOWANCES_IN_USE : new AllowancesInUse([{ allowance, sinceMs }]);
    const missingUnitsAt = (atMs: number): number =>
      maxAllowanceUnits(this.#limit, allowance, atMs - sinceMs);
    this.#allowancesAside = this.#allowancesInUse;
    const elsewhere = {
      leased: this.#leased - this.overlaps.total(nowMs),
      inUse: [this.limitShares.allowances.inUse, this.allowances.inUse, missing],
      missingHeld: missingUnitsAt(nowMs),
      missingUncharged: Math.max(0, missingUnitsAt(this.#openedMs) - this.inheritance.roomLeft),
      missingRoomAt: (atMs: number): number =>
        Math.floor(allowance * (this.#limit.burst - refilledIn(this.#limit, atMs - sinceMs)) + ROUNDING),
    };
    this.free.update(elsewhere, returned, nowMs);
  }

  /** Whether the report closes a budget share that this owner knows nothing about, and that has no running calls. */
  #isUnknownAndClosed(id: string, report: ShareReport): boolean {
    if (!this.#limit.isBudget || !report.isOver || (report.open ?? 0) > 0) return false;
    return !this.#accounts.has(id) && !this.limitShares.owner.books.hasMark(this.free.row, id, report);
  }

  /**
   * Returns a share as it was just before its sidecar shut down, if the released units are certainly still charged. The
   * mark proves that: an owner that closes a share gives its units to nobody until the mark is deleted.
   */
  #beforeRelease(id: string, report: ShareReport): ShareReport {
    const released = Math.min(report.released ?? 0, report.returned);
    if (released === 0 || !this.limitShares.owner.books.hasMark(this.free.row, id, report)) return report;
    return { ...report, level: report.level + released, returned: report.returned - released };
  }

  /**
   * Opens an account when a share is first reported to this owner. The share may contain units that an earlier owner
   * leased.
   */
  #openAccount(id: string, report: ShareReport, nowMs: number): ShareAccount {
    const { owner, isSizedByUsage, allowances: equalAllowances } = this.limitShares;
    const sidecarUnits = Math.max(0, report.level);
    const usage = {
      held: sidecarUnits + report.spentUnknown,
      used: spentOf(report) - report.refunded,
      isExtrapolated: owner.takeover.budgetShares === 'by-pace',
    };
    const account = {
      id,
      recentUsage: new FadingSum(),
      hourlyUsage: isSizedByUsage ? new HourlyUsage(usage, owner.tuning.budgets, nowMs) : undefined,
      // Start from the acknowledged refill, so that `#applyReport` charges the units that no previous owner
      // acknowledged.
      report: { ...report, refilled: report.refilledKnown },
      leasedTotal: report.leasedTotal,
      leased: 0,
      openedMs: nowMs,
      requestedMs: nowMs,
      leasedMs: Number.NEGATIVE_INFINITY,
      frozen: 0,
      overlap: new Overlap(),
      missingAside: owner.takeover.isMissing(id) ? this.#missingAside(id, report, nowMs) : undefined,
      denied: NOT_DENIED,
    };
    this.#accounts.set(id, account);
    this.#open += report.open ?? 0;
    // Save a mark of a new share before it gets any units, so that the next owner can apply its last report.
    const isNew = this.#limit.isBudget && report.leasedTotal === 0;
    if (isNew && this.#accounts.size <= owner.tuning.budgets.maxMarks)
      owner.decider.durable?.rewrite(this.free.row);
    const sinceMs = equalAllowances.inUseOf(id)?.sinceMs ?? this.limitShares.missingSinceMs(nowMs);
    this.allowances.report(id, report, report.allowance + sidecarUnits > 0 ? sinceMs : undefined, nowMs);
    this.#setLeased(account, sidecarUnits);
    this.#chargeInherited(id, report, nowMs);
    return account;
  }

  /** An upper bound on the units that are set aside for the refill and the share of this missing sidecar. */
  #missingAside(id: string, report: ShareReport, nowMs: number): number {
    const [limit, sinceMs] = [this.#limit, this.#missingSinceMs(nowMs)];
    const allowance = this.limitShares.allowances.allowanceOf(id) + report.allowance;
    const largestShare = maxAllowanceUnits(limit, allowance, this.#openedMs - sinceMs);
    const uncharged = Math.max(0, Math.min(largestShare, limit.burst - this.inheritance.room));
    return allowance * refilledIn(limit, nowMs - sinceMs) + uncharged;
  }

  /** Charges the units that an earlier owner leased to the sidecar, unless the bucket's level already reflects them. */
  #chargeInherited(id: string, report: ShareReport, nowMs: number): void {
    const units = Math.max(0, report.level) + report.spentUnknown;
    const { books } = this.limitShares.owner;
    this.free.charge(
      this.#limit.isBudget
        ? books.confirm(this.free.row, id, report, nowMs)
        : this.inheritance.join(id, units),
    );
    // The bucket is full once these units are counted, so discard its partly refilled unit.
    if (units > 0 && this.inheritance.roomLeft === 0) this.free.roundDown();
  }

  /** Applies the change in the share's totals since the previous report. Returns the number of units spent. */
  #applyReport(account: ShareAccount, report: ShareReport, nowMs: number): number {
    const { id, overlap, report: before } = account;
    const voided = this.#voidLostLeases(account, report);
    const refunded = this.#refundable(report.refunded - before.refunded, report, nowMs);
    const returned = Math.max(0, report.returned - before.returned + refunded + voided);
    // Order matters: an acknowledgement ends the disconnection, and `#updateFree` then releases what was set aside.
    this.#chargeRefilled(account, report, nowMs);
    this.allowances.report(id, report, nowMs, nowMs);
    const refilled = report.refilled - before.refilled;
    this.free.charge(this.isDisconnected(id) ? overlap.settle(returned) : overlap.end(returned, refilled));
    const spent = Math.max(0, spentOf(report) - spentOf(before));
    this.granter.countUsage(id, spent, nowMs);
    const used = spentOf(report) - report.refunded - (spentOf(before) - before.refunded);
    account.hourlyUsage?.add(used, nowMs);
    const settled = used - (report.open ?? 0) + (before.open ?? 0);
    if (this.#limit.isBudget) this.limitShares.owner.decider.durable?.countUsage(this.free.row, settled);
    this.granter.returned(id, returned, report, nowMs);
    this.#open += (report.open ?? 0) - (before.open ?? 0);
    account.report = report;
    account.frozen = 0;
    this.#setLeased(account, account.leasedTotal - report.leasedTotal + report.level);
    if (report.isOver) this.#closeAccount(account, nowMs);
    this.#updateFree(returned, nowMs);
    overlap.endReport();
    return spent;
  }

  /**
   * Cancels leases that are still in transit after their session or share has ended, because the sidecar will never
   * apply them.
   */
  #voidLostLeases(account: ShareAccount, report: ShareReport): number {
    if (report.session === account.report.session && !report.isOver) return 0;
    const units = account.leasedTotal - report.leasedTotal;
    account.leasedTotal = report.leasedTotal;
    return units;
  }

  /**
   * Returns how much of a refund can go back into the bucket. The bucket must not end up with more than if the call had
   * never reserved those units.
   */
  #refundable(units: number, { refundAgeMs }: ShareReport, nowMs: number): number {
    const sinceMs = nowMs - refundAgeMs;
    if (units <= 0) return 0;
    // A refund from an earlier period must not increase the current period's budget.
    if (this.#limit.isBudget) return sinceMs >= this.#period.sinceMs ? units : 0;
    return Math.floor(this.#headroom.refund(units, sinceMs));
  }

  /**
   * Charges the units that the sidecar refilled from its allowance. The sidecar counts them when it applies its first
   * reply after reconnecting.
   */
  #chargeRefilled(account: ShareAccount, report: ShareReport, nowMs: number): void {
    const { id, report: before, missingAside } = account;
    const [limit, allowance] = [this.#limit, this.allowanceOf(id)];
    const sinceEmptyMs = nowMs - this.emptyAtMs;
    // If the bucket started empty, its level already accounts for everything that sidecars refilled before it started.
    const most =
      sinceEmptyMs < limit.fillMs
        ? Math.ceil(allowance * refilledIn(limit, sinceEmptyMs))
        : Number.POSITIVE_INFINITY;
    const refilled = Math.min(report.refilled - before.refilled, most);
    if (refilled <= 0 && report.acked === 0) return;
    account.missingAside = undefined;
    const charged = this.inheritance.settle(id, refilled, Math.ceil(allowance * limit.burst));
    const left = this.free.level + this.free.aside - charged;
    // An empty bucket is always safe, so the overlap must not cause a debt.
    const overlap = this.overlaps.chargeOfMissing(Math.min((missingAside ?? 0) - charged, left), nowMs);
    const sinceStartMs = nowMs - this.limitShares.owner.takeover.startedAtMs;
    const isFromOutage = missingAside !== undefined && refilled > allowance * limit.perMs * sinceStartMs;
    if (isFromOutage && left < 0 && this.#hasHandedOverLevel) this.#restartEmpty(nowMs);
    else this.free.charge(charged + overlap);
  }

  /**
   * Returns how many units of a dead sidecar's share can go back to a budget. Always 0 for a rate, because a rate
   * recovers by refilling.
   */
  #certainlyUnspent(
    { report, leased }: ShareAccount,
    inUse: AllowanceInUse | undefined,
    nowMs: number,
  ): number {
    if (!this.#limit.isBudget) return 0;
    // A disconnected sidecar can spend its whole share without reporting, so returning it could overspend the budget.
    if (inUse !== undefined && (report.acked === 0 || nowMs >= inUse.sinceMs + BUDGET_MARGIN_MS)) return 0;
    // Even a connected sidecar can spend this much before reporting it.
    return Math.max(0, leased - Math.ceil(Math.max(report.largest, leased * UNREPORTED_FRACTION)));
  }

  #closeAccount(account: ShareAccount, nowMs: number): void {
    this.inheritance.leave(account.id, account.leased);
    this.#setLeased(account, 0);
    this.#open -= account.report.open ?? 0;
    this.allowances.remove(account.id);
    this.granter.forget(account, nowMs);
    this.#accounts.delete(account.id);
    // Rewrite the saved record, because it still contains a snapshot (mark) of this share.
    if (this.#limit.isBudget) this.limitShares.owner.decider.durable?.rewrite(this.free.row);
  }

  /**
   * Sets the account's leased units. A negative value means that calls used more than they reserved, and the owner
   * covers that debt with a new lease.
   */
  #setLeased(account: ShareAccount, units: number): void {
    const debt = Math.max(0, -units);
    this.overlaps.invalidate(account.id);
    this.free.charge(debt);
    account.leasedTotal += debt;
    this.#leased += units + debt - account.leased;
    account.leased = units + debt;
  }

  #createHeadroom(nowMs: number): Headroom {
    const { refundMs, refundIntervals } = this.limitShares.owner.tuning.shares;
    return new Headroom(Math.max(refundMs, this.granter.memoryMs), refundIntervals, nowMs);
  }
}
