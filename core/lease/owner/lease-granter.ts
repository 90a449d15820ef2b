// Grants leases: decides how much of one bucket each sidecar gets, when it gets it, and when it must return it. While
// the bucket is nearly full, the shares hold most of it. As it empties, the units gather at the owner. Invariants:
// - A lease takes only free units, and none while calls wait for them or the sidecar is disconnected.
// - A target share is at most the sidecar's fraction of the leasable units. For a rate, that fraction is its allowance.
// - A share of a budget is lost with its sidecar, so except under `large` it is also bounded by what that sidecar uses.

import type { Call } from '../../call/call.ts';
import { WEIGHTS } from '../../policy/priority.ts';
import { HALF_OF_RATE } from '../protocol/safety.ts';
import type { ShareReport } from '../protocol/share-messages.ts';
import { leasable, refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import type { AllowanceTable } from './allowance-table.ts';
import { FadingSum } from './fading-sum.ts';
import type { FreeUnits } from './free-units.ts';
import type { HourlyUsage } from './hourly-usage.ts';
import type { LimitShares } from './limit-shares.ts';
import { MarginLeases } from './margin-leases.ts';
import type { Overlap } from './overlap.ts';
import { Parties, type RecentUnits } from './parties.ts';
import { Recall, recalledUpTo } from './recall.ts';
import { Rounds } from './rounds.ts';
import type { OwnerTuning } from './tuning.ts';

/** The value for a reply that does not ask the sidecar to deny calls locally. */
export const NOT_DENIED = { deniedUnits: 0, denyMs: 0 };

/** Who sent a reserve request, and when it reached the owner. */
export type RequestOrigin = { readonly sidecar: string; readonly sinceMs: number };

/** The expected availability of one bucket for a reserve request. */
export type BucketOutlook = {
  /** Units that the request must leave in the bucket, so that sidecars that have received less can still get some. */
  readonly forOthers: number;
  /** The deadline for other sidecars to return the missing units. */
  readonly comesByMs: number;
  /** The sidecars that must be notified now to return their shares. */
  readonly recalled: readonly string[];
};

/** The owner's account of one sidecar's share. */
export type ShareAccount = {
  readonly id: string;
  /**
   * Decays at the same rate as the total over all sidecars, so their ratio is this sidecar's fraction of the recent
   * usage.
   */
  readonly recentUsage: FadingSum;
  /**
   * Tracks hourly usage to cap the size of a budget share. Undefined for a rate, and when shares are sized as `large`.
   */
  readonly hourlyUsage: HourlyUsage | undefined;
  /** The sidecar's last report. */
  report: ShareReport;
  /** `leasedTotal` is the total ever leased to the sidecar. `leased` is the amount that the sidecar may still spend. */
  leasedTotal: number;
  leased: number;
  /** When the account was opened, and when the sidecar's last reserve request arrived. */
  readonly openedMs: number;
  requestedMs: number;
  /** When the sidecar last received a lease. */
  leasedMs: number;
  /**
   * How much the burst has decreased since the last report. The sidecar has frozen the same number of units in its
   * share.
   */
  frozen: number;
  readonly overlap: Overlap;
  /** At least the units that were set aside while the sidecar was missing. Undefined once its refill is settled. */
  missingAside: number | undefined;
  /** Tells the sidecar, in the next reply, which calls to deny locally and for how long. */
  denied: typeof NOT_DENIED;
};

/** The bucket state that the granter reads. `BucketShares` keeps it up to date. */
export interface BucketStatus {
  readonly free: FreeUnits;
  readonly limitShares: LimitShares;
  readonly accounts: ReadonlyMap<string, ShareAccount>;
  /**
   * The usage-based fallback allowance of each sidecar. Half of the rate is divided among sidecars by their recent
   * usage.
   */
  readonly allowances: AllowanceTable;
  /** Units that all sidecars together may still spend. */
  readonly leased: number;
  /** The time at which the bucket is assumed to have been empty; -Infinity if it has always had a known level. */
  readonly emptyAtMs: number;
  /** Units not known to be spent. Sidecars may hold more if the limit was lowered or calls have overrun it. */
  readonly left: number;
  /**
   * The total usage-based allowance that may still belong to missing sidecars, which have not reported to this owner
   * yet.
   */
  readonly missingByUsage: number;
  /** The sidecar's total fallback allowance: equal plus usage-based. */
  allowanceOf(id: string): number;
  isDisconnected(id: string): boolean;
}

export class LeaseGranter {
  readonly margins: MarginLeases;
  readonly #bucket: BucketStatus;
  readonly #tuning: OwnerTuning;
  readonly #recall: Recall;
  readonly #recentUsage = new FadingSum();
  readonly #parties: Parties;
  /** The round schedule. Set only while the bucket is so contended that it is served in rounds. */
  #rounds: Rounds | undefined;

  constructor(bucket: BucketStatus) {
    const { tuning, weightOf } = bucket.limitShares.owner;
    this.#bucket = bucket;
    this.#tuning = tuning;
    this.margins = new MarginLeases(bucket);
    this.#recall = new Recall(tuning.recall);
    this.#parties = new Parties({
      tuning: tuning.parties,
      weightOf: (id, namespace) => weightOf(id, namespace, bucket.limitShares.rule),
      recentUnitsOf: (id, atMs) => this.#recentUnitsOf(id, atMs),
    });
  }

  /** The time over which recent usage is averaged. */
  get memoryMs(): number {
    return this.#tuning.shares.memoryFills * this.#limit.fillMs;
  }

  /** Grants a lease: returns the units to add to the sidecar's share, which the caller must record. */
  grantLease(account: ShareAccount, nowMs: number): number {
    const { id } = account;
    const { free } = this.#bucket;
    // Do not lease units that waiting calls need. Also skip a disconnected sidecar, because it may already have its
    // entire allowance.
    if (this.#recall.isOn(this.#limit, nowMs) || free.isAwaited || this.#bucket.isDisconnected(id)) return 0;
    if ((this.#rounds?.waitMs(id, nowMs) ?? 0) > 0) return 0;
    const spare = free.level - free.margin - this.#forOthers(account, account.report.typical, nowMs);
    const room = free.mostLeased - this.#bucket.leased;
    const share = this.#shareOf(account, nowMs);
    const units = Math.min(share - account.leased, spare, room);
    if (units <= 0 || this.#canWait(account, share, nowMs) || this.#isFirstBurst(account)) return 0;
    account.leasedMs = nowMs;
    this.#rounds?.recordGranted(id, units);
    return units;
  }

  /**
   * The number of units that the sidecar should hold now. It is 0 while the share is being recalled, or if more units
   * are leased than remain.
   */
  targetShare(account: ShareAccount, nowMs: number): number {
    const isRecalled =
      this.#recall.isOn(this.#limit, nowMs) && this.#recall.reaches(this.#parties.weightOf(account.id));
    const { free, leased } = this.#bucket;
    const isOverdrawn = this.#limit.isBudget ? free.level < 0 : leased > this.#limit.burst;
    return isRecalled || isOverdrawn ? 0 : this.#shareOf(account, nowMs);
  }

  /** The margin for the sidecar's reply with this number. It is 0 while calls at the owner lack units. */
  leaseMargin(account: ShareAccount, number: number, nowMs: number): number {
    const isNeeded = this.#recall.isOn(this.#limit, nowMs) || this.#bucket.free.isAwaited;
    return this.margins.reply(account, number, isNeeded, nowMs);
  }

  /** Raises the sidecar's usage-based allowance within the unallocated rate, and returns it. */
  grow(account: ShareAccount, nowMs: number): number {
    if (this.#limit.isBudget || this.#bucket.limitShares.lacksAllowance(account.id)) return 0;
    const { allowances, accounts, limitShares, missingByUsage } = this.#bucket;
    const joining = limitShares.owner.joining.size;
    const equalPart = HALF_OF_RATE / (accounts.size + joining);
    // An overloaded owner may not have allowed any of the sidecar's calls, and may not hear from it again soon.
    const isNew = nowMs <= account.openedMs + this.#tuning.shares.newShareMs;
    const isUnserved = isNew && account.recentUsage.valueAt(this.memoryMs, nowMs) === 0;
    const wanted = isUnserved ? equalPart : this.#wantedAllowance(account, nowMs);
    return allowances.grow(account.id, wanted, Math.max(missingByUsage, joining * equalPart));
  }

  /** How long the sidecar must wait for its round; 0 for no wait. Schedules its next round if it has none. */
  roundWaitMs(account: ShareAccount, nowMs: number): number {
    const { id, report, recentUsage } = account;
    const waitMs = this.#rounds?.waitMs(id, nowMs) ?? 0;
    if (this.#rounds === undefined || waitMs > 0) return waitMs;
    const busyUnits = Math.max(
      1.5 * report.typical,
      this.#recentUsage.valueAt(this.memoryMs, nowMs) / this.#bucket.accounts.size / 2,
    );
    const units = Math.ceil(Math.max(1, report.typical, this.#shareOf(account, nowMs)));
    const level = this.#bucket.free.level - this.#forOthers(account, units, nowMs);
    const slowness = this.#parties.slownessOf(id, nowMs);
    const isBusy = recentUsage.valueAt(this.memoryMs, nowMs) >= busyUnits;
    return this.#rounds.next(
      id,
      { units, isBusy, level, room: this.#bucket.free.room, slowness },
      this.#limit,
      nowMs,
    );
  }

  /**
   * Returns the expected availability for a reserve request of `units`. Recalls shares if the bucket lacks the units.
   */
  beforeRequest(request: RequestOrigin, units: number, nowMs: number): BucketOutlook {
    const { sidecar: id, sinceMs } = request;
    const account = this.#bucket.accounts.get(id);
    if (account !== undefined) account.requestedMs = Math.max(account.requestedMs, sinceMs);
    // Subtract the sidecar's own share: a lease may have reached it after it sent this request.
    const forOthers =
      account === undefined ? 0 : Math.max(0, this.#forOthers(account, units, nowMs) - account.leased);
    const missing = units + this.#bucket.free.margin - this.#bucket.free.level;
    if (missing > 0) this.margins.updateStalled(nowMs);
    if (this.#rounds !== undefined) {
      if (account !== undefined && missing + forOthers > 0) this.#rounds.recordShortage(id);
      return { forOthers, comesByMs: nowMs, recalled: [] };
    }
    // For a budget, recalling even one unit can help, because the remaining units may be enough even for a call that
    // requests more.
    const isLeased = this.#bucket.leased >= (this.#limit.isBudget ? 1 : missing) || this.margins.isAny;
    if (missing <= 0 || !isLeased) return { forOthers, comesByMs: nowMs, recalled: [] };
    return this.#recallFor(request, { missing, forOthers }, nowMs);
  }

  /** Recalls all shares. Returns false if no connected sidecar holds any units. */
  recallAll(nowMs: number): boolean {
    const isLeased = [...this.#bucket.accounts.values()].some(
      ({ id, leased }) => leased > 0 && !this.#bucket.isDisconnected(id),
    );
    if (isLeased) this.#recall.begin('', this.#limit, Number.POSITIVE_INFINITY, nowMs);
    return isLeased;
  }

  /** Counts the units of a granted reserve request. */
  granted(id: string, units: number, nowMs: number): void {
    if (this.#bucket.accounts.has(id)) this.#rounds?.recordGranted(id, units);
    this.countUsage(id, units, nowMs);
  }

  /**
   * Call this after the bucket has denied a call. It allows the sidecar to deny similar calls locally until its share
   * has refilled.
   */
  denied(id: string, units: number, nowMs: number): void {
    const account = this.#bucket.accounts.get(id);
    const limit = this.#limit;
    if (account === undefined || limit.queues || limit.perMs === 0 || this.#rounds !== undefined) return;
    const missing = units - Math.max(0, this.#bucket.free.level);
    if (units === 0 || missing + this.#forOthers(account, units, nowMs) <= 0) return;
    const fraction = Math.max(
      this.#bucket.allowanceOf(id),
      this.#toFraction(this.#recentUnitsOf(id, nowMs).units),
    );
    const share = Math.max(units, this.#shareOf(account, nowMs));
    const { deniedFillFraction, maxDeniedMs } = this.#tuning.shares;
    // The local denial lasts until two conditions hold: the bucket has refilled the missing units, and the sidecar's
    // share has refilled at its fraction of the rate.
    const refillMs = Math.max(missing, share / fraction) / limit.perMs;
    const denyMs = Math.floor(Math.min(refillMs, limit.fillMs * deniedFillFraction, maxDeniedMs));
    account.denied = { deniedUnits: units, denyMs };
  }

  /** See `Parties.note`. */
  note(id: string, call: Call, isRequested: boolean): void {
    if (!this.#bucket.accounts.has(id)) return;
    this.#parties.note(id, call, isRequested);
    this.#bucket.limitShares.setPriorityWeight(id, this.#parties.weightOf(id));
  }

  /** Whether recent calls have used less than half of the rate, as far as this owner knows. */
  isLight(nowMs: number): boolean {
    const limit = this.#limit;
    return (
      limit.isBudget || 2 * this.#recentUsage.valueAt(this.memoryMs, nowMs) < limit.perMs * this.memoryMs
    );
  }

  /** Call this for each share report, before it is applied. */
  reported(id: string, nowMs: number): void {
    this.#beginOrEndRounds(nowMs);
    const { level, room } = this.#bucket.free;
    // Cancel the wait if the bucket is nearly full: the sidecar may be scheduled behind others that no longer have
    // demand.
    if (level > this.#tuning.rounds.nearlyFull * (level + room)) this.#rounds?.forget(id);
  }

  countUsage(id: string, units: number, nowMs: number): void {
    this.#bucket.accounts.get(id)?.recentUsage.increase(units, this.memoryMs, nowMs);
    this.#recentUsage.increase(units, this.memoryMs, nowMs);
  }

  /** Counts the units that a report has returned, and the margin that it has freed. */
  returned(id: string, units: number, report: ShareReport, nowMs: number): void {
    this.#rounds?.recordGranted(id, -units);
    const isMarginFreed = this.margins.report(id, report, nowMs);
    if (units > 0 || isMarginFreed) this.#recall.markReturned(nowMs);
  }

  /** Forgets a sidecar whose share has ended. */
  forget(account: ShareAccount, nowMs: number): void {
    this.margins.forget(account.id, nowMs);
    this.#parties.forget(account.id);
    this.#rounds?.forget(account.id);
    this.#recentUsage.increase(-account.recentUsage.valueAt(this.memoryMs, nowMs), this.memoryMs, nowMs);
  }

  /** Cancels all rounds, because the limit has changed. */
  endRounds(): void {
    this.#rounds = undefined;
  }

  get #limit(): SharedLimit {
    return this.#bucket.free.limit;
  }

  /** Recalls shares for a request that lacks `missing` units, unless a recall is already in progress. */
  #recallFor(
    request: RequestOrigin,
    { missing, forOthers }: { readonly missing: number; readonly forOthers: number },
    nowMs: number,
  ): BucketOutlook {
    const { sidecar: id } = request;
    const limit = { isSlow: this.#limit.isSlow, queues: this.#queuesNow(request, missing, nowMs) };
    const comesByMs = this.#recall.comesByMs(id, limit, nowMs);
    if (comesByMs !== undefined) return { forOthers, comesByMs, recalled: [] };
    const holding = [...this.#bucket.accounts.values()]
      .filter((other) => other.leased > 0 || this.margins.isRecallable(other.id))
      .filter((other) => !this.#bucket.isDisconnected(other.id))
      .map((other) => ({ id: other.id, leased: other.leased, weight: this.#parties.weightOf(other.id) }));
    const upTo = recalledUpTo(this.#limit, holding, missing + forOthers);
    const recalled = holding
      .filter(({ weight }) => weight <= upTo)
      .slice(0, this.#limit.isSlow ? undefined : this.#tuning.recall.maxSidecars)
      .map((other) => other.id);
    return {
      forOthers,
      comesByMs: recalled.length === 0 ? nowMs : this.#recall.begin(id, limit, upTo, nowMs),
      recalled,
    };
  }

  /**
   * Whether a request that lacks `missing` units goes to the queue, instead of waiting for a recall. A queue admits only
   * the calls that the refill can serve in time, so it would deny others that fit the leased units.
   */
  #queuesNow({ sidecar, sinceMs }: RequestOrigin, missing: number, nowMs: number): boolean {
    const { queues, isBudget, perMs } = this.#limit;
    if (!queues || isBudget) return false;
    if (nowMs >= sinceMs + this.#tuning.recall.slowWaitMs) return true;
    // Only the queue serves calls by priority, and few calls are ahead of a high one.
    const units = this.#parties.weightOf(sidecar) > WEIGHTS.Normal ? missing : this.#bucket.leased;
    return units <= perMs * this.#bucket.limitShares.rule.maxWaitMs;
  }

  /**
   * True if the top-up of a large budget share can be deferred. Deferring saves writes: for a new sidecar, nearly every
   * call moves the target by more than the amount saved in advance, so each top-up would need a write.
   */
  #canWait({ hourlyUsage, leased, leasedMs, report }: ShareAccount, share: number, nowMs: number): boolean {
    const { manyCalls, topUpBelow, topUpMs } = this.#tuning.budgets;
    const isAmple = leased >= Math.max(manyCalls * report.typical, topUpBelow * share);
    return hourlyUsage !== undefined && isAmple && nowMs < leasedMs + topUpMs;
  }

  /**
   * Whether a sidecar of a large fleet has used a rate only in one burst so far. It then gets no lease, because it may
   * not call again. If all start together, the first would lease the units that the last need, and a recall would queue
   * behind their requests.
   */
  #isFirstBurst({ openedMs, requestedMs, leasedTotal }: ShareAccount): boolean {
    const isNew = leasedTotal === 0 && requestedMs <= openedMs + this.#tuning.shares.firstBurstMs;
    return isNew && !this.#bucket.limitShares.hasFewMembers;
  }

  /** The units that a sidecar should hold: its fraction of the leasable units, or 0 if that is less than one call. */
  #shareOf(account: ShareAccount, nowMs: number): number {
    const fraction = this.#limit.isBudget
      ? HALF_OF_RATE / this.#bucket.accounts.size + this.#wantedAllowance(account, nowMs)
      : this.#bucket.limitShares.allowances.allowanceOf(account.id) + this.grow(account, nowMs);
    const { hourlyUsage, report } = account;
    const share = Math.min(
      fraction * (this.#rounds?.leasable(this.#limit) ?? leasable(this.#limit, this.#bucket.left)),
      hourlyUsage?.largestShare(report.typical, nowMs) ?? Number.POSITIVE_INFINITY,
    );
    return share >= Math.max(1, report.typical) ? Math.floor(share) : 0;
  }

  /**
   * Returns how many units a call must leave in the bucket for other sidecars. The more the calling sidecar has used
   * recently, the more it must leave. Always 0 for a budget, which does not refill.
   */
  #forOthers(account: ShareAccount, units: number, nowMs: number): number {
    const { accounts, emptyAtMs, free, leased } = this.#bucket;
    const [limit, isInRounds] = [this.#limit, this.#rounds !== undefined];
    if (limit.isBudget || accounts.size < 2 || (limit.queues && !isInRounds)) return 0;
    const { fraction, exponent, heldFraction, refillMs } = this.#tuning.forOthers;
    const usedFraction = this.#toFraction(this.#parties.countedUnits(account.id, nowMs));
    const wanted = fraction * refilledIn(limit, nowMs - emptyAtMs) * usedFraction ** exponent;
    // Sidecars that have fallen back take nothing from the owner, and their part of the bucket is set aside already.
    const ownFraction = Math.max(0, 1 - free.aside / Math.max(1, limit.burst));
    const bounded =
      ownFraction * Math.min(wanted, Math.max(0, (limit.burst - units) / 2), refilledIn(limit, refillMs));
    // While the bucket is served in rounds, the busiest sidecars hold most of it, so scale the amount by the fraction
    // that is not leased.
    if (isInRounds) return Math.floor(Math.floor(bounded) * Math.max(0, 1 - leased / limit.burst));
    const othersHold = Math.max(0, leased - account.leased - limit.burst * heldFraction);
    return Math.max(0, Math.floor(bounded - othersHold));
  }

  /** The usage-based allowance that the sidecar should have. */
  #wantedAllowance({ recentUsage }: ShareAccount, nowMs: number): number {
    const all = this.#recentUsage.valueAt(this.memoryMs, nowMs);
    return (
      HALF_OF_RATE *
      (all > 0
        ? Math.min(1, recentUsage.valueAt(this.memoryMs, nowMs) / all)
        : 1 / this.#bucket.accounts.size)
    );
  }

  /**
   * Rounds begin when a contended bucket is more than half empty, and end when no sidecar has had to wait for a while.
   */
  #beginOrEndRounds(nowMs: number): void {
    const { limitShares, accounts, free } = this.#bucket;
    const isCrowded =
      limitShares.isCrowded && accounts.size > this.#tuning.shares.fewSidecars && this.#limit.perMs > 0;
    if (isCrowded && free.level < free.room) this.#rounds ??= new Rounds(this.#tuning, nowMs);
    else if (this.#rounds?.isOver(nowMs)) this.#rounds = undefined;
  }

  #recentUnitsOf(id: string, nowMs: number): RecentUnits {
    const { recentUsage, leased, report } = this.#bucket.accounts.get(id) as ShareAccount;
    return { units: recentUsage.valueAt(this.memoryMs, nowMs) + leased, typical: report.typical };
  }

  /** Converts units to a fraction of the amount that the limit refills during the usage averaging window. */
  #toFraction(units: number): number {
    return Math.min(1, units / Math.max(1, this.#limit.perMs * this.memoryMs));
  }
}
