// A sidecar's share of one bucket. The units are in the sidecar's own bucket, so the engine charges them atomically
// with the call's other limits. While the sidecar is connected:
//
//   level = leasedTotal + refilled - returned - refunded - what its calls have been charged
//
// Once the owner's replies have expired, the bucket refills at the fallback allowance, up to allowance × burst. When
// the sidecar reconnects it adds that refill to `refilled`, capped at one such bucket. Any older refill is already
// accounted for, because the owner did not refill at that part of the rate.
//
// Example: 600 a minute, an allowance of 0.25, and replies that are valid for 10 s.
//
//    0 s   the owner leases 100, and calls use 70       level 30   leasedTotal 100   refilled  0
//   10 s   the reply expires                            level 30
//   30 s   20 s at 2.5 a second, and calls use 60       level 20
//   30 s   an owner replies                             level 20   leasedTotal 100   refilled 50
//
// Further invariants, apart from what `failureMode` allows (`#owe`, `takeOver`):
// - While connected, at most one call or UNREPORTED_FRACTION of a budget's share is spent without an acknowledgement.
// - The saved state is lowered before a call spends any units recorded in it.
// - When the bucket's limit is lowered by d, d units of the share are frozen until the owner replies to a later report.
//   The sum of all shares therefore falls by at least d, or to 0, whether or not their sidecars are connected.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { BucketTable } from '../../bucket/bucket-table.ts';
import { endShare, expectUnits, setShare } from '../../bucket/lease-rows.ts';
import type { LimitTables } from '../../decide/shared-buckets.ts';
import type { KeyTable } from '../../key/key-table.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { LimitStatusReader } from '../../view/limit-status.ts';
import { SLACK, UNREPORTED_FRACTION } from '../protocol/safety.ts';
import type { BucketOfCall, ShareReply, ShareReport } from '../protocol/share-messages.ts';
import { toFullCall } from '../protocol/shared-call.ts';
import { maxAllowanceUnits, type SharedLimit, toSharedLimit } from '../protocol/shared-limit.ts';
import type { EqualAllowance } from './equal-allowance.ts';
import { type AllowanceContext, FallbackAllowance } from './fallback-allowance.ts';
import {
  aheadOf,
  bucketOf,
  isTooLittle,
  isTooMuch,
  type SavedShare,
  type ShareState,
} from './saved-share.ts';
import { ShareTotals } from './share-totals.ts';
import { SidecarRound } from './sidecar-round.ts';

const NEVER = Number.POSITIVE_INFINITY;

/** State shared by all of a sidecar's shares in one shard. */
export type ShareContext = AllowanceContext & {
  readonly buckets: BucketTable;
  readonly statuses: LimitStatusReader;
  readonly keys: Pick<KeyTable, 'ruleOf' | 'ruleAt'>;
  readonly reservedOf: LimitTables['reservedOf'];
  /** True while the owner may have changed. */
  isInDoubt(): boolean;
  /** Whether state is saved for the next start. */
  persists(): boolean;
  /** Makes a report due immediately. */
  hurry(): void;
  /** Saves the state for the next start, synchronously. */
  saveNow(nowMs: number): void;
};

/** Identifies a share: its bucket, and the sidecar's number for it. */
export type ShareName = {
  readonly number: number;
  readonly row: BucketIndex;
  readonly of: BucketOfCall;
  /** True if the share is extra, meaning that there was no room for it in reports or in the saved state. */
  readonly isExtra: boolean;
};

/**
 * The state of a fallback period, during which the owner is unavailable. It records the start time, the bucket's
 * allowance and capacity, and how much calls have reserved since the start.
 */
type Fallback = {
  readonly sinceMs: number;
  readonly allowance: number;
  burst: number;
  spent: number;
  /** The bucket's level when the fallback began. */
  readonly level: number;
};

export class Share {
  readonly name: ShareName;
  readonly equal: EqualAllowance;
  /** The usage-based allowance, which adds to the equal allowance. */
  readonly byUsage: FallbackAllowance;
  readonly totals = new ShareTotals();
  calledAtMs: number;
  /** True if the share has used the one extra call that `failureMode: Share` allows. Reset by the next reply. */
  hasOwed = false;
  readonly #context: ShareContext;
  /** The rule variant for this bucket, and its derived parameters. */
  #rule: LimitRule;
  #limit: SharedLimit;
  /** The units that may not be spent because the limit was lowered. */
  #frozen = 0;
  /** The number of the last report before the limit was lowered. */
  #frozenSeq = 0;
  /** True once the local bucket holds this share. Before that it only mirrors the owner's bucket. */
  #hasBucket = false;
  #reply: ShareReply | undefined;
  #repliedMs = Number.NEGATIVE_INFINITY;
  #fallback: Fallback | undefined;
  #periodEndMs = 0;
  /** When the sidecar learned that the previous period had ended. */
  #periodSinceMs = Number.NEGATIVE_INFINITY;
  #typical = 0;
  #largest = 0;
  /**
   * The total cost of calls that did not fit into the share. Up to this many units are returned with those calls'
   * reserve requests, so that the owner has enough to grant them.
   */
  #short = 0;
  /** Until `untilMs`, calls of at least `units` are denied locally. */
  #denied = { units: 0, untilMs: 0 };
  readonly #round = new SidecarRound();
  #saved: ShareState | undefined;
  /** Units of the call that is about to be charged. */
  #charging = 0;

  constructor(context: ShareContext, equal: EqualAllowance, name: ShareName, nowMs: number) {
    this.#context = context;
    this.byUsage = new FallbackAllowance(context);
    this.equal = equal;
    this.name = name;
    this.#rule = context.keys.ruleAt(equal.rule, name.row);
    this.#limit = toSharedLimit(this.#rule);
    this.calledAtMs = nowMs;
  }

  /** True while the share is using its fallback allowance. It becomes false when an owner replies. */
  get isInFallback(): boolean {
    return this.#fallback !== undefined;
  }

  /** The end of a budget's period as of the last reply; 0 before the first. */
  get periodEndMs(): number {
    return this.#periodEndMs;
  }

  /** Records a new call and its size. */
  count(units: number, nowMs: number): void {
    const wasIdle = nowMs - this.calledAtMs >= this.#context.tuning.idleMs;
    this.calledAtMs = nowMs;
    if (this.equal.called(nowMs) || wasIdle) this.#hurry();
    // Ignore calls larger than the burst, which can never fit.
    if (units > this.#limit.burst) return;
    this.#typical = this.#typical === 0 ? units : 0.9 * this.#typical + 0.1 * units;
    if (units <= this.#largest) return;
    this.#largest = units;
    if (this.#fallback !== undefined) this.#sizeFallback(this.#fallback, nowMs);
  }

  /** Whether a call of this size is decided locally rather than reserved at the owner. */
  isLocal(units: number, nowMs: number): boolean {
    if (nowMs >= this.byUsage.validUntilMs) this.#fallBackIfExpired(nowMs);
    if (this.#fallback !== undefined) this.#owe(units, nowMs);
    const level = this.levelAt(nowMs);
    if (this.#usableOf(level) < units) return this.#isShortLocally(units, nowMs);
    if (!this.#maySpend(units, level)) {
      this.#hurry();
      return false;
    }
    if (this.#saved !== undefined || this.#fallback !== undefined) this.#writeAhead(units, level, nowMs);
    return true;
  }

  /**
   * Returns the time at which the call can be decided locally while the owner is unavailable. Returns Infinity if the
   * call should not wait for a local decision.
   */
  localAtMs(units: number, nowMs: number): number {
    this.#fallBackIfExpired(nowMs);
    this.#owe(units, nowMs);
    const level = this.levelAt(nowMs);
    if (this.#usableOf(level) >= units)
      return this.#maySpend(units, level) ? nowMs : this.byUsage.validUntilMs;
    const fillsAtMs = this.#fillsAtMs(units, nowMs);
    return fillsAtMs === NEVER && this.#fallback !== undefined && !this.#limit.isBudget ? nowMs : fillsAtMs;
  }

  /** Units that may be spent. Negative if the share is in debt. */
  levelAt(nowMs: number): number {
    if (!this.#hasBucket) return 0;
    this.#context.buckets.refill(this.name.row, nowMs);
    return this.#context.buckets.levelOf(this.name.row);
  }

  /**
   * Handles a refund from a call that was allowed at `sinceMs`. The units are forwarded to the owner, which determines
   * how many the limit can still accept. If no message was exchanged since the call began, the units stay in the share
   * instead, as if the call had reserved less.
   */
  refund(units: number, sinceMs: number): void {
    if (this.#fallback !== undefined || sinceMs > Math.max(this.byUsage.reportedMs, this.#repliedMs)) return;
    // Keep the units if the owner may have changed, because a new owner would write them off.
    if (this.#limit.isBudget && this.#context.isInDoubt() && sinceMs >= this.#periodSinceMs) return;
    this.#add(-units);
    this.passRefund(units, sinceMs);
    this.#context.statuses.addElsewhere(this.name.row, units);
  }

  /** Adds to the totals of granted calls, and puts the share into the next report. See `GrantTally`. */
  countGranted(units: number, inherited: number): void {
    this.totals.granted += units;
    this.totals.inherited += inherited;
    this.#hurry();
  }

  /**
   * Forwards a refund to the owner when the refunded units are not in the share. `sinceMs` is the time at which the
   * call was allowed.
   */
  passRefund(units: number, sinceMs: number): void {
    if (units === 0) return;
    this.totals.refund(units, sinceMs);
    // The owner does not refund calls from an earlier period.
    if (sinceMs < this.#periodSinceMs) this.totals.excluded -= units;
  }

  /** See `FallbackAllowance.isDue`. */
  isDue(isSending: boolean, nowMs: number): boolean {
    this.#fallBackIfExpired(nowMs);
    if (this.byUsage.isDue(isSending, nowMs)) return true;
    // Always include budget shares in the first report, because a new owner writes off any that are missing from it.
    if (isSending && this.#limit.isBudget && this.byUsage.acked === 0) return true;
    const sinceMs = nowMs - this.byUsage.reportedMs;
    if (sinceMs < this.#context.tuning.topUpMs) return false;
    const level = this.levelAt(nowMs);
    const isLow = 2 * level < (this.#reply?.share ?? 0);
    const mayGet = nowMs >= this.#denied.untilMs && !this.#round.isAhead(nowMs);
    return this.totals.hasChanged(level) && (sinceMs >= this.#context.tuning.reportMs || (isLow && mayGet));
  }

  /**
   * Builds the report to send now. `mayReturn` is true if the report goes to the same owner that last replied, in which
   * case units can be returned.
   */
  report(mayReturn: boolean, nowMs: number): ShareReport {
    // A lease may have arrived in the meantime. Returning all of it would leave the next calls without units again.
    if (this.#short > 0 && mayReturn && this.byUsage.acked > 0)
      this.#giveBack(Math.max(0, this.levelAt(nowMs) - this.#short), nowMs);
    this.#short = 0;
    this.#round.consume(this.#context.tuning.roundReplyMs, nowMs);
    const report = this.#toReport(nowMs);
    this.byUsage.reported(nowMs);
    this.totals.sent(report, this.#context.tuning.maxPendingReports);
    return report;
  }

  /** Applies the owner's reply, unless it is stale. Returns units above the target share to the owner. */
  applyReply(reply: ShareReply, nowMs: number): void {
    this.#fallBackIfExpired(nowMs);
    if (!this.byUsage.applyReply(reply, nowMs)) return;
    this.reconnect(nowMs);
    if (!this.#hasBucket) this.#setBucket(0, this.#limit.burst, nowMs);
    this.#add(reply.leasedTotal - this.totals.leasedTotal);
    this.#reply = reply;
    this.totals.leasedTotal = reply.leasedTotal;
    if (this.#periodEndMs > 0 && reply.periodEndMs > this.#periodEndMs) this.#periodSinceMs = nowMs;
    this.#periodEndMs = reply.periodEndMs;
    this.hasOwed = false;
    if (reply.asOf > this.#frozenSeq) this.#frozen = 0;
    this.totals.acknowledge(reply.asOf);
    if (reply.deniedUnits > 0) this.#denied = { units: reply.deniedUnits, untilMs: nowMs + reply.denyMs };
    this.#round.apply(reply, nowMs);
    const returned = this.levelAt(nowMs) > SLACK * reply.share ? this.#giveBack(reply.share, nowMs) : 0;
    // Report the returned units immediately. Either a call is waiting for them, or the limit is slow and they would be
    // unavailable for a long time if the owner died.
    if (returned > 0 && (reply.share === 0 || this.#limit.isSlow)) this.#hurry();
    this.#context.statuses.setElsewhere(this.name.row, reply.elsewhere + this.totals.backUnknown);
    this.#expect();
  }

  /**
   * Gives excess units back to the owner. The share must not exceed the maximum that a new owner would assume for this
   * allowance. Call it after each reply.
   */
  returnExcess(nowMs: number): void {
    if (this.#limit.isBudget || this.#fallback !== undefined) return;
    const most = maxAllowanceUnits(this.#limit, this.#allowance, 0);
    if (this.levelAt(nowMs) > most) this.#giveBack(most, nowMs);
  }

  /** Ends the fallback, because an owner has replied. The bucket stops refilling by itself. */
  reconnect(nowMs: number): void {
    this.#repliedMs = nowMs;
    if (this.#fallback === undefined) return;
    const { sinceMs, allowance, burst, level } = this.#fallback;
    this.#fallback = undefined;
    this.#hurry();
    if (this.#limit.isBudget) return;
    const refilled = Math.floor(Math.min(burst, allowance * this.#limit.perMs * (nowMs - sinceMs)));
    this.totals.refilled += refilled;
    // Under `failureMode: Open` the bucket had the whole limit. Discard the excess, or the limit would be exceeded
    // after the outage too.
    if (this.#limit.failureMode === 'Open') this.#add(Math.min(0, level + refilled - this.levelAt(nowMs)));
    this.#setBucket(0, this.#limit.burst, nowMs);
  }

  /** Applies an edit of the rule. */
  reshape(nowMs: number): void {
    const before = this.#limit;
    this.#rule = this.#context.keys.ruleAt(this.equal.rule, this.name.row);
    this.#limit = toSharedLimit(this.#rule);
    const { burst, perMs, isBudget } = this.#limit;
    if (burst === before.burst && perMs === before.perMs) return;
    this.#frozen = Math.max(0, this.#frozen + before.burst - burst);
    this.#frozenSeq = this.totals.seq;
    this.#hurry();
    // Budget units are only returned on request: if the owner has changed, the units would be lost for the period.
    if (this.#fallback === undefined && !isBudget) this.#giveBack(burst, nowMs);
    if (this.#fallback !== undefined && !isBudget) this.#sizeFallback(this.#fallback, nowMs);
    else if (this.#hasBucket) this.#setBucket(0, burst + this.#frozen, nowMs);
    this.#denied.untilMs = 0;
    this.#round.end();
  }

  /** Switches to a new owner or session, which does not know this share. */
  adopt(): void {
    this.#denied.untilMs = 0;
    this.#round.end();
    this.byUsage.beginSession();
  }

  /** Returns all units. Calls are reserved at the owner from now on. */
  drain(nowMs: number): void {
    this.reconnect(nowMs);
    // Undo the unused refill. If the owner never knew this share, it would charge all refilled units and take none of
    // them back.
    const unused = Math.max(0, Math.min(this.levelAt(nowMs), this.totals.refilledUnreported));
    this.#add(-unused);
    this.totals.refilled -= unused;
    this.#giveBack(0, nowMs);
  }

  /**
   * Whether the share is equivalent to a new one. It must be full, and must have been unused for as long as the entire
   * bucket takes to fill.
   */
  isAsNew(nowMs: number): boolean {
    return (
      nowMs - this.calledAtMs >= this.#limit.fillMs && this.levelAt(nowMs) >= (this.#fallback?.burst ?? 0)
    );
  }

  /** Closes the share and returns its last report. `isLeaving` is true if the sidecar is shutting down. */
  close(nowMs: number, isLeaving: boolean): ShareReport {
    const released = isLeaving && this.#limit.isBudget && { released: Math.max(0, this.levelAt(nowMs)) };
    this.drain(nowMs);
    const report = { ...this.#toReport(nowMs), of: this.name.of, isOver: true, ...released };
    endShare(this.#context.buckets, this.name.row, this.#rule.shape);
    this.#context.statuses.setElsewhere(this.name.row, undefined);
    return report;
  }

  /** Restores the state that an earlier process saved. */
  resume(saved: ShareState, nowMs: number): void {
    const { isBudget, burst } = this.#limit;
    // The owner never reclaims a saved budget share, so it can be spent immediately.
    this.byUsage.resume(isBudget ? { ...saved, validityMs: 0 } : saved, nowMs);
    this.#saved = saved;
    this.#periodEndMs = saved.periodEndMs;
    this.totals.excluded = isBudget ? saved.spent : 0;
    this.totals.leasedTotal = saved.level + this.totals.excluded;
    this.totals.refilled = isBudget ? 0 : saved.spent;
    this.#frozen = Math.max(0, (saved.burst ?? burst) - burst);
    this.#setBucket(0, burst + this.#frozen, nowMs);
    this.#add(Math.min(saved.level, burst + this.#frozen));
    this.#expect();
  }

  /**
   * Under `failureMode: Open`, enforces the entire limit locally while the owner is unavailable. A bucket without a
   * share does this already.
   */
  takeOver(nowMs: number): void {
    if (this.#fallback !== undefined || !this.#hasBucket) return;
    const level = this.levelAt(nowMs);
    this.#fallback = { sinceMs: nowMs, allowance: this.#allowance, burst: 0, spent: 0, level };
    this.#add(this.#reply?.elsewhere ?? this.#limit.burst);
    this.#sizeFallback(this.#fallback, nowMs);
  }

  /** Whether restarting from the saved state would restore more than this sidecar has. */
  mustSave(nowMs: number): boolean {
    return isTooMuch(this.#saved, this.#stateAt(nowMs));
  }

  /** Whether restarting from the saved state would restore much less than this sidecar has. */
  maySave(nowMs: number): boolean {
    const { tuning } = this.#context;
    return isTooLittle(this.#saved, aheadOf(this.#stateAt(nowMs), this.#limit, tuning), tuning);
  }

  /** Returns the state to save now, and remembers it; undefined if there is nothing to save. */
  save(nowMs: number): SavedShare | undefined {
    const ahead = aheadOf(this.#stateAt(nowMs), this.#limit, this.#context.tuning);
    this.#saved = ahead.allowance + ahead.level + ahead.spent > 0 ? ahead : undefined;
    return this.#saved && { ...ahead, bucket: bucketOf(this.#rule, toFullCall(this.name.of.call)) };
  }

  get #allowance(): number {
    return this.byUsage.allowance + this.equal.fallback.allowance;
  }

  get #fallbackAtMs(): number {
    return Math.max(this.byUsage.validUntilMs, this.equal.fallback.validUntilMs);
  }

  get #isLightlyUsed(): boolean {
    return (this.byUsage.validUntilMs === Number.NEGATIVE_INFINITY ? this.equal.fallback : this.byUsage)
      .isLightlyUsed;
  }

  #stateAt(nowMs: number): ShareState {
    const { allowance, validityMs } = this.byUsage;
    const level = this.levelAt(nowMs) - this.#charging;
    return {
      allowance,
      validityMs,
      isLightlyUsed: this.#isLightlyUsed,
      level,
      spent: this.#spentInFallback(level),
      periodEndMs: this.#periodEndMs,
      burst: this.#limit.burst + this.#frozen,
    };
  }

  /** For a slow limit, returns the unacknowledged units that were spent or refilled while disconnected. */
  #spentInFallback(level: number): number {
    const { isBudget, isSlow } = this.#limit;
    if (isBudget) return this.#fallback === undefined ? 0 : this.totals.spentUnknown(level);
    const { spent = 0, burst = 0, level: before = level } = this.#fallback ?? {};
    // Refilled units that are saved count as spent, because the next process will spend them.
    const savedRefill = this.name.isExtra ? 0 : Math.max(0, level - before);
    return isSlow ? this.totals.refilledUnknown + Math.min(spent + savedRefill, burst) : 0;
  }

  /** Saves the state before the call is charged, if a restart could otherwise spend the same units twice. */
  #writeAhead(units: number, level: number, nowMs: number): void {
    if (this.#fallback !== undefined) this.#fallback.spent += units;
    else if (level - units >= (this.#saved?.level ?? 0)) return;
    if (!this.#context.persists()) return;
    this.#charging = units;
    if (this.name.isExtra) this.equal.spentInFallback(this.#spentInFallback(level), this.#limit);
    if (this.name.isExtra ? this.equal.mustSave : this.mustSave(nowMs)) this.#context.saveNow(nowMs);
    this.#charging = 0;
  }

  /** The level without its frozen units. */
  #usableOf(level: number): number {
    return this.#frozen === 0 || level <= 0 ? level : Math.max(0, level - this.#frozen);
  }

  /**
   * Determines how to handle a call that does not fit into the share. Returns true to hold or deny it locally, or false
   * to send a reserve request.
   */
  #isShortLocally(units: number, nowMs: number): boolean {
    // A budget may have units left elsewhere, so never report it as exhausted locally.
    if (this.#fallback !== undefined) return !this.#limit.isBudget && this.#fillsAtMs(units, nowMs) === NEVER;
    if (nowMs < this.#denied.untilMs && units >= this.#denied.units) return true;
    if (this.#round.isAhead(nowMs)) return !this.#round.reservesAhead(units);
    this.#round.consume(this.#context.tuning.roundReplyMs, nowMs);
    this.#short += units;
    this.#hurry();
    return false;
  }

  /**
   * Limits how much of a budget share is spent before the owner acknowledges it. The limit is needed because the owner
   * leases the rest to other sidecars if this one dies.
   */
  #maySpend(units: number, level: number): boolean {
    if (!this.#limit.isBudget || this.#fallback !== undefined || units === 0) return true;
    const largest = this.totals.largestKnown;
    return (
      largest !== undefined &&
      this.totals.spentUnknown(level) + units <= Math.max(largest, level * UNREPORTED_FRACTION)
    );
  }

  /**
   * For a lightly used limit, returns the time at which the fallback allowance will have refilled `units`. Returns
   * NEVER unless that time is soon after the fallback starts.
   */
  #fillsAtMs(units: number, nowMs: number): number {
    const perMs = this.#allowance * this.#limit.perMs;
    const atMs = Math.max(nowMs, this.#fallbackAtMs) + (units - this.#usableOf(this.levelAt(nowMs))) / perMs;
    const isWorthIt = this.#isLightlyUsed && units <= this.#largest && this.#limit.failureMode !== 'Open';
    return isWorthIt && atMs <= this.#fallbackAtMs + this.#context.tuning.fillingWaitMs ? atMs : NEVER;
  }

  /**
   * While the owner is unavailable, lets the share go into debt for a single call, provided that the limit was lightly
   * used.
   */
  #owe(units: number, nowMs: number): void {
    const limit = this.#limit;
    const mayOwe =
      limit.failureMode === 'Share' && this.equal.hasOwnerReplied && this.#isLightlyUsed && !this.hasOwed;
    const level = this.levelAt(nowMs);
    if (!mayOwe || level >= units || level < 0 || units > this.#largest) return;
    if (!this.#hasBucket) this.#setBucket(0, limit.burst, nowMs);
    this.hasOwed = true;
    this.totals.refilled += units - level;
    this.#add(units - level);
  }

  /**
   * Starts using the fallback allowance once the owner's replies have expired for both the equal and the usage-based
   * allowance. By then the owner has set the allowance aside.
   */
  #fallBackIfExpired(nowMs: number): void {
    this.byUsage.expire(nowMs);
    const sinceMs = this.#fallbackAtMs;
    if (this.#fallback !== undefined || nowMs < sinceMs || sinceMs === Number.NEGATIVE_INFINITY) return;
    const { isBudget, failureMode } = this.#limit;
    const allowance = this.#allowance;
    if (failureMode === 'Open') this.takeOver(nowMs);
    if (failureMode === 'Open' || (allowance === 0 && !isBudget)) return;
    this.#fallback = { sinceMs, allowance, burst: 0, spent: 0, level: this.levelAt(sinceMs) };
    this.#sizeFallback(this.#fallback, sinceMs);
  }

  /**
   * Sizes the bucket for fallback. The capacity is the allowance's fraction of the burst. It is raised to fit the
   * largest call, which could otherwise never be allowed. The owner sets aside only the fraction, so that one call can
   * exceed the limit.
   */
  #sizeFallback(fallback: Fallback, fromMs: number): void {
    const { burst, isBudget, failureMode } = this.#limit;
    if (isBudget) return;
    // Unfreeze the share, because no reply will arrive to do so and the allowance must be usable.
    const level = this.levelAt(fromMs);
    this.#add(this.#usableOf(level) - level);
    this.#frozen = 0;
    fallback.burst = Math.min(burst, Math.max(Math.floor(fallback.allowance * burst), this.#largest));
    if (failureMode === 'Open') this.#setBucket(1, burst, fromMs);
    else this.#setBucket(fallback.allowance, fallback.burst, fromMs);
    this.#expect();
  }

  /** Makes the local bucket refill at `fraction` of the rate, up to `burst`. */
  #setBucket(fraction: number, burst: number, fromMs: number): void {
    const { buckets, statuses } = this.#context;
    this.#hasBucket = true;
    setShare(buckets, this.name.row, { milliPerS: 1e6 * fraction * this.#limit.perMs, burst }, fromMs);
    statuses.setElsewhere(this.name.row, 'unknown');
  }

  /**
   * Sets the refill rate used to estimate waits. It is the allowance's part of the rate, or the entire rate if there is
   * no allowance yet.
   */
  #expect(): void {
    const milliPerS = 1e6 * (this.#allowance || 1) * this.#limit.perMs;
    expectUnits(this.#context.buckets, this.name.row, { milliPerS, periodEndMs: this.#periodEndMs });
  }

  #add(units: number): void {
    this.#context.buckets.chargeMore(this.name.row, -units);
  }

  /** Gives all but `keeps` units back to the owner, and returns the number given back. */
  #giveBack(keeps: number, nowMs: number): number {
    const units = Math.max(0, this.levelAt(nowMs) - keeps);
    this.#add(-units);
    this.totals.returned += units;
    this.#context.statuses.addElsewhere(this.name.row, units);
    return units;
  }

  #hurry(): void {
    this.byUsage.hurry();
    this.#context.hurry();
  }

  #toReport(nowMs: number): ShareReport {
    const { session, acked, allowance } = this.byUsage;
    const level = this.levelAt(nowMs);
    return {
      bucket: this.name.number,
      of: acked === 0 ? this.name.of : undefined,
      session,
      acked,
      allowance,
      typical: this.#typical,
      largest: this.#largest,
      periodEndMs: this.#periodEndMs,
      isIdle: nowMs - this.calledAtMs >= this.#context.tuning.idleMs,
      persists: this.#context.persists(),
      isOver: false,
      ...this.totals.toReport(level, nowMs),
      ...(this.#limit.isBudget &&
        this.totals.toBooks(level, this.#context.reservedOf(this.name.row, this.#periodSinceMs))),
    };
  }
}
