// The owner's accounts of one shared bucket: what each sidecar holds, has spent and has returned. Invariants:
// - A unit leaves the owner's bucket before it is leased. `LeaseGranter` decides how many do.
// - Units that a sidecar may have spent never return to the bucket.
// - `leased` is the sum over all accounts, and none of them is negative.

import type { BucketPart } from '../protocol/old-lease-messages.ts';
import {
  type ShareAnswer,
  type ShareReport,
  spentOf,
  UNREPORTED_FRACTION,
} from '../protocol/share-messages.ts';
import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import { AllowanceTable } from './allowance-table.ts';
import { type AllowanceInUse, AllowancesInUse, NO_ALLOWANCES_IN_USE } from './allowances-in-use.ts';
import { type FreeUnits, NOTHING_ELSEWHERE } from './free-units.ts';
import { Headroom } from './headroom.ts';
import { isResumed, type SidecarDeath } from './held-share.ts';
import { Inheritance } from './inheritance.ts';
import {
  type BucketOutlook,
  type BucketStatus,
  LeaseGranter,
  NOT_DENIED,
  type ShareAccount,
} from './lease-granter.ts';
import { FEW_SIDECARS, type LimitShares } from './limit-shares.ts';
import { OldLeases } from './old-leases.ts';
import type { PartySources } from './parties.ts';
import { memoryMsOf, RecentUse } from './recent-use.ts';
import { mostLeasedUnits, toHourlyUse } from './share-size.ts';

/** A call can get a refund for at least this long after it was allowed. */
const REFUND_MS = 60_000;

/** A sidecar spends a budget unreported only 2 s after it counts as disconnected. This is that, less clock drift. */
const BUDGET_MARGIN_MS = 1_900;

/** What one sidecar may use of the bucket without the owner, and the demand of its calls. */
export type Holding = { readonly part: BucketPart; readonly demandMilliPerS: number };

/** Sidecar ids are any strings that the owner chooses. */
export class BucketShares implements BucketStatus {
  readonly free: FreeUnits;
  readonly of: LimitShares;
  readonly granter: LeaseGranter;
  readonly #accounts = new Map<string, ShareAccount>();
  /** The allowances by use. For a budget all are 0, and only show which sidecars are disconnected. */
  readonly allowances = new AllowanceTable();
  readonly #leases = new OldLeases();
  /** By how much the burst has fallen since each sidecar's last report. It has frozen as much of its share. */
  readonly #fallen = new Map<string, number>();
  #headroom: Headroom;
  /** Units that all sidecars together may still spend. */
  #leased = 0;
  readonly #begunMs: number;
  readonly #inheritance: Inheritance;
  /** The sum of the allowances by use that sidecars have reported from earlier owners. */
  #inheritedByUse = 0;
  /** The sum of the allowances that may be in use, as last set aside. */
  #allowancesAside = 0;
  /** The current period of a budget. */
  #period: { readonly endMs: number; readonly sinceMs: number };

  constructor(of: LimitShares, free: FreeUnits, weightOf: PartySources['weightOf'], nowMs: number) {
    this.granter = new LeaseGranter(this, weightOf);
    this.of = of;
    this.free = free;
    this.#begunMs = nowMs;
    this.#period = { endMs: free.periodEndMs, sinceMs: Number.NEGATIVE_INFINITY };
    this.#headroom = this.#createHeadroom(nowMs);
    free.refill(nowMs);
    const lost = of.unitsIn(free.limit, of.lostUnits(nowMs));
    this.#inheritance = new Inheritance(Math.max(0, free.room - lost));
    free.take(Math.min(lost - free.room, free.level));
    this.#update(0, nowMs);
  }

  get accounts(): ReadonlyMap<string, ShareAccount> {
    return this.#accounts;
  }

  get leased(): number {
    return this.#leased;
  }

  get missingAllowances(): number {
    return this.of.missingAllowances(this.#inheritedByUse);
  }

  get left(): number {
    return Math.max(0, Math.min(this.#limit.burst, this.free.level + this.free.aside + this.#leased));
  }

  allowanceOf(id: string): number {
    return this.of.allowances.allowanceOf(id) + this.allowances.allowanceOf(id);
  }

  isDisconnected(id: string): boolean {
    return this.allowances.inUseOf(id) !== undefined;
  }

  /** Is less than half of the limit in use, both of its rate and of its burst? */
  isCalm(nowMs: number): boolean {
    this.free.refill(nowMs);
    return this.granter.isLight(nowMs) && 2 * this.left > this.#limit.burst;
  }

  /** What a sidecar holds and uses; undefined if it has no share. */
  holdingOf(id: string, nowMs: number): Holding | undefined {
    const account = this.#accounts.get(id);
    if (account === undefined) return undefined;
    const limit = this.#limit;
    const part = { milliPerS: Math.floor(1e6 * this.allowanceOf(id) * limit.perMs), burst: account.leased };
    return { part, demandMilliPerS: Math.round((1e6 * account.use.units(limit, nowMs)) / memoryMsOf(limit)) };
  }

  /** Follows an edit of the rule. Returns whether the bucket's numbers have changed. */
  reshape(nowMs: number): boolean {
    const { burst, perMs } = this.#limit;
    this.free.follow();
    if (burst === this.#limit.burst && perMs === this.#limit.perMs) return false;
    for (const id of this.#accounts.keys())
      this.#fallen.set(id, Math.max(0, (this.#fallen.get(id) ?? 0) + burst - this.#limit.burst));
    this.#headroom = this.#createHeadroom(nowMs);
    this.granter.endRounds();
    this.#update(0, nowMs);
    return true;
  }

  /** Applies a sidecar's report. Returns the units that its calls have used since the last one. */
  report(id: string, report: ShareReport, nowMs: number): number {
    const number = this.#accounts.get(id)?.report.bucket ?? report.bucket;
    // The last report of a closed share has arrived after the first report of the next share.
    if (report.bucket < number) {
      this.charge(report.refilled - report.refilledKnown - report.level, nowMs);
      return 0;
    }
    // The last report of the earlier share has not arrived, so its units may have been spent.
    if (report.bucket > number) this.gone(id, 'permanent', nowMs);
    this.#refill(nowMs);
    const account = this.#accounts.get(id) ?? this.#join(id, report, nowMs);
    // A late report of an earlier session would set the totals back.
    if (report.session < account.report.session) return 0;
    this.of.countReport(nowMs);
    this.granter.reported(id, nowMs);
    return this.#count(account, report, nowMs);
  }

  /** Tops up the sidecar's share with the units that `LeaseGranter` grants. */
  grantLease(id: string, nowMs: number): void {
    const account = this.#accounts.get(id);
    if (account === undefined) return;
    this.#refill(nowMs);
    const units = this.granter.grantLease(account, nowMs);
    if (units === 0) return;
    this.free.take(units);
    account.leasedTotal += units;
    this.#setLeased(account, account.leased + units);
    this.#update(0, nowMs);
  }

  /** Builds the next answer to the sidecar; undefined if it has no share. */
  answer(id: string, nowMs: number): ShareAnswer | undefined {
    const account = this.#accounts.get(id);
    if (account === undefined) return undefined;
    this.#refill(nowMs);
    const { report, denied } = account;
    account.denied = NOT_DENIED;
    const goodMs = this.of.goodMs(report.isIdle);
    const { session, number, part } = this.allowances.answer(
      id,
      this.granter.grow(account, nowMs),
      goodMs,
      nowMs,
    );
    return {
      bucket: report.bucket,
      session,
      number,
      part,
      goodMs,
      asOf: report.seq,
      leasedTotal: account.leasedTotal,
      share: this.granter.targetShare(account, nowMs),
      isCalm: this.isCalm(nowMs),
      periodEndMs: this.#period.endMs,
      elsewhere: Math.max(0, this.left - account.leased) + this.free.outside,
      deniedUnits: denied.deniedUnits,
      denyMs: denied.denyMs,
      turnMs: this.granter.roundWaitMs(account, nowMs),
    };
  }

  /** Call this before a reserve request of the sidecar is decided. See `LeaseGranter.beforeRequest`. */
  beforeRequest(id: string, units: number, nowMs: number): BucketOutlook {
    this.#refill(nowMs);
    this.of.countReport(nowMs);
    return this.granter.beforeRequest(id, units, nowMs);
  }

  /** Counts a timed lease that a sidecar of an earlier version still has from an earlier owner. */
  addOldLease(id: string, part: BucketPart, nowMs: number): void {
    this.#leases.add(id, part, nowMs);
    this.#update(0, nowMs);
  }

  /** Charges units that may have been spent and will never be reported. */
  charge(units: number, nowMs: number): void {
    this.free.refill(nowMs);
    this.free.take(units);
  }

  /** Sets aside the allowances of sidecars that are now disconnected. Call it several times a second. */
  sweep(nowMs: number): void {
    this.allowances.sweep(nowMs);
    if (this.#leases.sweep(nowMs)) this.#update(0, nowMs);
    // There are thousands of buckets, and nearly all of them are unchanged.
    const isNewPeriod = this.#limit.isBudget && this.free.periodEndMs !== this.#period.endMs;
    if (
      isNewPeriod ||
      this.#allowancesInUse !== this.#allowancesAside ||
      (this.#allowancesAside > 0 && this.free.isAwaited)
    )
      this.#refill(nowMs);
  }

  /** Closes these accounts if they hold nothing that new ones would lack. Returns whether it did. */
  close(nowMs: number): boolean {
    if (this.#accounts.size > 0 || !this.#leases.isEmpty) return false;
    this.#refill(nowMs);
    // New accounts would forget what is set aside, unless the bucket is full anyway.
    if (this.#allowancesAside > 0 && this.free.room > 0) return false;
    this.free.update(NOTHING_ELSEWHERE, 0, nowMs);
    return true;
  }

  /** Settles the share of a sidecar that is certainly dead. Returns the units of it that are lost. */
  gone(id: string, death: SidecarDeath, nowMs: number): number {
    const account = this.#accounts.get(id);
    if (account === undefined) return 0;
    this.#refill(nowMs);
    const inUse = this.allowances.inUseOf(id);
    if (inUse !== undefined)
      // It may have spent all that its allowance refilled, and will never report that.
      this.free.take(Math.round(inUse.allowance * refilledIn(this.#limit, nowMs - inUse.sinceMs)));
    // A process that resumes the share will spend it. Units that were returned too would be spent twice.
    const mayResume = isResumed(account.report, death);
    const returned = mayResume ? 0 : this.#certainlyUnspent(account, inUse, nowMs);
    const lost = mayResume ? 0 : account.leased - returned;
    this.#remove(account, nowMs);
    this.#update(returned, nowMs);
    return lost;
  }

  get #limit(): SharedLimit {
    return this.free.limit;
  }

  get #missingAllowances(): number {
    return this.of.missingEqual + this.missingAllowances;
  }

  get #allowancesInUse(): number {
    return this.of.allowances.inUse.allowance + this.allowances.inUse.allowance + this.#missingAllowances;
  }

  /** The units of a dead sidecar's share that go back to a budget. A rate gets none: it refills by itself. */
  #certainlyUnspent(
    { report, leased }: ShareAccount,
    inUse: AllowanceInUse | undefined,
    nowMs: number,
  ): number {
    if (!this.#limit.isBudget) return 0;
    // Without an owner a sidecar spends its whole share unreported. Returning it would overspend the budget.
    if (inUse !== undefined && (report.acked === 0 || nowMs >= inUse.sinceMs + BUDGET_MARGIN_MS)) return 0;
    // Even a connected sidecar spends this much before the owner knows of it.
    return Math.max(0, leased - Math.ceil(Math.max(report.largest, leased * UNREPORTED_FRACTION)));
  }

  #createHeadroom(nowMs: number): Headroom {
    return new Headroom(Math.max(REFUND_MS, memoryMsOf(this.#limit)), nowMs);
  }

  #refill(nowMs: number): void {
    this.of.allowances.sweep(nowMs);
    this.allowances.sweep(nowMs);
    this.free.refill(nowMs);
    if (this.#allowancesAside + this.#allowancesInUse > 0) this.#update(0, nowMs);
    if (this.free.periodEndMs !== this.#period.endMs) {
      // Sidecars may spend their shares of a budget in the new period, so charge them again.
      this.#period = { endMs: this.free.periodEndMs, sinceMs: nowMs };
      if (!this.free.isPeriodMoved) this.free.take(this.#leased);
    }
    this.#headroom.note(this.free.room, nowMs);
  }

  #update(returned: number, nowMs: number): void {
    const allowance = this.#missingAllowances;
    const sinceMs = this.of.missingSinceMs(nowMs);
    const missing = allowance === 0 ? NO_ALLOWANCES_IN_USE : new AllowancesInUse([{ allowance, sinceMs }]);
    const heldAt = (atMs: number): number =>
      Math.floor(allowance * mostLeasedUnits(this.#limit, atMs - sinceMs));
    this.#allowancesAside = this.#allowancesInUse;
    const elsewhere = {
      leased: this.#leased - this.#withoutRoom(nowMs),
      inUse: [this.of.allowances.inUse, this.allowances.inUse, missing],
      missing: {
        held: heldAt(nowMs),
        surplus: Math.max(0, heldAt(this.#begunMs) - this.#inheritance.roomLeft),
      },
      leases: this.#leases.sum,
    };
    this.free.update(elsewhere, returned, nowMs);
  }

  /**
   * Leased units that take no room. A disconnected sidecar has its leased and its refilled units in one bucket of its
   * allowance, and drops the frozen units of a rate.
   */
  #withoutRoom(nowMs: number): number {
    let units = 0;
    if (this.allowances.disconnectedIds.size > FEW_SIDECARS) return units;
    for (const id of this.allowances.disconnectedIds.keys()) {
      const inUse = new AllowancesInUse(
        [this.allowances.inUseOf(id) ?? [], this.of.allowances.inUseOf(id) ?? []].flat(),
      );
      const refilled = inUse.refilled(this.#limit, nowMs);
      const leased = this.#accounts.get(id)?.leased ?? 0;
      const dropped = this.#limit.isBudget ? 0 : Math.min(leased, this.#fallen.get(id) ?? 0);
      const room = this.allowanceOf(id) * this.#limit.burst - (leased - dropped);
      units += dropped + Math.max(0, refilled - Math.max(0, room));
    }
    return Math.floor(units);
  }

  /** Handles the first report of a share to this owner. The share may hold units from an earlier owner. */
  #join(id: string, report: ShareReport, nowMs: number): ShareAccount {
    const { leasedTotal, refilledKnown, spentUnknown } = report;
    const held = Math.max(0, report.level);
    const account = {
      id,
      use: new RecentUse(),
      hourlyUse: this.of.isSizedByUse ? toHourlyUse(report, nowMs) : undefined,
      report: { ...report, refilled: refilledKnown },
      leasedTotal,
      leased: 0,
      denied: NOT_DENIED,
    };
    this.#accounts.set(id, account);
    const sinceMs = this.of.allowances.inUseOf(id)?.sinceMs ?? this.of.missingSinceMs(nowMs);
    this.allowances.report(id, report, report.part + held > 0 ? sinceMs : undefined, nowMs);
    this.#inheritedByUse += report.part;
    this.#setLeased(account, held);
    if (!this.#limit.isBudget) this.free.take(this.#inheritance.join(id, held + spentUnknown));
    // Units that an earlier owner leased in this period are already saved as used.
    else if (report.periodEndMs !== this.#period.endMs) this.free.take(held + spentUnknown);
    if (held + spentUnknown > 0 && this.#inheritance.roomLeft === 0) this.free.roundDown();
    return account;
  }

  #count(account: ShareAccount, report: ShareReport, nowMs: number): number {
    const { id, report: before } = account;
    // A lease that was in flight to an earlier session never takes effect.
    const isVoid = report.session > before.session || report.isOver;
    const unreceived = isVoid ? account.leasedTotal - report.leasedTotal : 0;
    account.leasedTotal -= unreceived;
    const refunded = this.#refundable(report.refunded - before.refunded, report, nowMs);
    const back = Math.max(0, report.returned - before.returned + refunded + unreceived);
    const refilled = this.#chargeable(id, report.refilled - before.refilled, nowMs);
    if (refilled > 0 || report.acked > 0)
      this.free.take(
        this.#inheritance.settle(id, refilled, Math.ceil(this.allowanceOf(id) * this.#limit.burst)),
      );
    this.allowances.report(id, report, nowMs, nowMs);
    const spent = Math.max(0, spentOf(report) - spentOf(before));
    this.granter.countUse(id, spent, nowMs);
    account.hourlyUse?.add(spentOf(report) - report.refunded - (spentOf(before) - before.refunded), nowMs);
    this.granter.returned(id, back, nowMs);
    account.report = report;
    this.#fallen.delete(id);
    this.#setLeased(account, account.leasedTotal - report.leasedTotal + report.level);
    if (report.isOver) this.#remove(account, nowMs);
    this.#update(back, nowMs);
    return spent;
  }

  #remove(account: ShareAccount, nowMs: number): void {
    this.#inheritance.leave(account.id, account.leased);
    this.#setLeased(account, 0);
    this.allowances.remove(account.id);
    this.granter.forget(account, nowMs);
    this.#accounts.delete(account.id);
    this.#fallen.delete(account.id);
  }

  /** How many of a sidecar's refilled units to charge. A bucket that started empty has paid for all earlier ones. */
  #chargeable(id: string, units: number, nowMs: number): number {
    const ms = nowMs - this.of.emptyAtMs;
    return ms >= this.#limit.fillMs
      ? units
      : Math.min(units, Math.ceil(this.allowanceOf(id) * refilledIn(this.#limit, ms)));
  }

  /** How many refunded units the bucket would still have if the call had never reserved them. */
  #refundable(units: number, { refundAgeMs }: ShareReport, nowMs: number): number {
    const sinceMs = nowMs - refundAgeMs;
    if (units <= 0) return 0;
    // A refund of an earlier period would enlarge this one.
    if (this.#limit.isBudget) return sinceMs >= this.#period.sinceMs ? units : 0;
    return Math.floor(this.#headroom.refund(units, sinceMs));
  }

  /** A negative `leased` means that the sidecar overspent. The owner's bucket pays the debt. */
  #setLeased(account: ShareAccount, leased: number): void {
    account.leasedTotal += Math.max(0, -leased);
    this.free.take(-leased);
    this.#leased += Math.max(0, leased) - account.leased;
    account.leased = Math.max(0, leased);
  }
}
