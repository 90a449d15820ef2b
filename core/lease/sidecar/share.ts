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
// Further invariants, apart from what `failureMode` allows (see share-fallback.ts):
// - While connected, at most the reported `largest` or UNREPORTED_FRACTION of a budget's share is spent without an
//   acknowledgement.
// - A call starts only if the share and its margin cover the maximum costs of the running calls (share-margin.ts).
// - When the bucket's limit is lowered by d, d units of the share are frozen until the owner replies to a later report.
//   The sum of all shares therefore falls by at least d, or to 0, whether or not their sidecars are connected.

import { SLACK, UNREPORTED_FRACTION } from '../protocol/safety.ts';
import type { ShareReply, ShareReport } from '../protocol/share-messages.ts';
import { maxAllowanceUnits } from '../protocol/shared-limit.ts';
import type { CallNeed } from './call-need.ts';
import type { EqualAllowance } from './equal-allowance.ts';
import { FallbackAllowance } from './fallback-allowance.ts';
import { RecentPeak } from './recent-peak.ts';
import type { ShareState } from './saved-share.ts';
import { ShareBucket } from './share-bucket.ts';
import type { ShareContext, ShareName } from './share-context.ts';
import { ShareFallback } from './share-fallback.ts';
import { ShareMargin } from './share-margin.ts';
import { ShareSaver } from './share-saver.ts';
import { ShareTotals } from './share-totals.ts';
import { SidecarRound } from './sidecar-round.ts';

const NEVER = Number.POSITIVE_INFINITY;

export class Share {
  readonly name: ShareName;
  readonly equal: EqualAllowance;
  /** The usage-based allowance, which adds to the equal allowance. */
  readonly byUsage: FallbackAllowance;
  readonly totals = new ShareTotals();
  calledAtMs: number;
  readonly bucket: ShareBucket;
  readonly fallback: ShareFallback;
  readonly saver: ShareSaver;
  /** What calls have needed from a budget between two acknowledgements. */
  readonly unacknowledged: RecentPeak;
  readonly #context: ShareContext;
  readonly #margin: ShareMargin;
  /** The number of the last report before units were frozen. */
  #frozenSeq = 0;
  /** The units that the sidecar should hold, as of the last reply. */
  #target = 0;
  #repliedMs = Number.NEGATIVE_INFINITY;
  /** When the sidecar learned that the previous period had ended. */
  #periodSinceMs = Number.NEGATIVE_INFINITY;
  #typical = 0;
  /** Whether a call has stopped waiting for the owner since its last reply. */
  #hasGivenUp = false;
  /**
   * The total cost of calls that did not fit into the share. Up to this many units are returned with those calls'
   * reserve requests, so that the owner has enough to grant them.
   */
  #short = 0;
  /** Until `untilMs`, calls of at least `units` are denied locally. */
  #denied = { units: 0, untilMs: 0 };
  readonly #round = new SidecarRound();

  constructor(context: ShareContext, equal: EqualAllowance, name: ShareName, nowMs: number) {
    this.#context = context;
    this.byUsage = new FallbackAllowance(context);
    this.equal = equal;
    this.name = name;
    this.bucket = new ShareBucket(context, equal.rule, name.row);
    this.fallback = new ShareFallback(this, context.tuning);
    this.saver = new ShareSaver(this, context);
    this.#margin = new ShareMargin(context, this.bucket, name.row);
    this.unacknowledged = new RecentPeak(context.tuning);
    this.calledAtMs = nowMs;
  }

  /** Records a new call and its size. */
  count({ units, margin }: CallNeed, nowMs: number): void {
    const wasIdle = nowMs - this.calledAtMs >= this.#context.tuning.idleMs;
    this.calledAtMs = nowMs;
    if (this.equal.called(nowMs) || wasIdle) this.#hurry();
    // Ignore calls larger than the burst, which can never fit.
    if (units > this.bucket.limit.burst) return;
    this.#typical = this.#typical === 0 ? units : 0.9 * this.#typical + 0.1 * units;
    this.fallback.fit(units, nowMs);
    if (!this.bucket.limit.isBudget) return;
    this.#margin.count(margin, nowMs);
    // In an outage nothing is acknowledged, which says nothing about the calls.
    if (!this.fallback.isActive)
      this.unacknowledged.count(this.totals.spentUnknown(this.bucket.levelAt(nowMs)) + units, nowMs);
  }

  /** Records that the call that was just counted goes to the owner. */
  countMiss({ units, margin }: CallNeed, nowMs: number): void {
    this.#margin.peak.countMiss(margin, nowMs);
    this.unacknowledged.countMiss(units, nowMs);
  }

  /** Whether a call of this size is decided locally rather than reserved at the owner. */
  isLocal(need: CallNeed, nowMs: number): boolean {
    const { units } = need;
    if (nowMs >= this.byUsage.validUntilMs) this.fallback.startIfExpired(nowMs);
    if (this.fallback.isActive) this.fallback.owe(units, nowMs);
    const level = this.bucket.levelAt(nowMs);
    if (this.bucket.usableOf(level) < units) return this.#isShortLocally(units, nowMs);
    const isOwnerless = this.#hasGivenUp || this.fallback.isActive;
    if (!this.#maySpend(units, level) || !this.#margin.covers(need, level, isOwnerless)) {
      this.#hurry();
      return false;
    }
    this.saver.writeAhead(units, level, nowMs);
    return true;
  }

  /**
   * Returns the time at which the call can be decided locally while the owner is unavailable. Returns Infinity if the
   * call should not wait for a local decision.
   */
  localAtMs(need: CallNeed, nowMs: number): number {
    const { units } = need;
    this.#hasGivenUp = true;
    this.fallback.startIfExpired(nowMs);
    this.fallback.owe(units, nowMs);
    const level = this.bucket.levelAt(nowMs);
    if (this.bucket.usableOf(level) >= units) {
      if (!this.#maySpend(units, level)) return this.byUsage.validUntilMs;
      // A running call may end at any time, and free its margin.
      return this.#margin.covers(need, level, true) ? nowMs : nowMs + this.#context.tuning.tickMs;
    }
    const fillsAtMs = this.fallback.fillsAtMs(units, nowMs);
    return fillsAtMs === NEVER && this.fallback.isActive && !this.bucket.limit.isBudget ? nowMs : fillsAtMs;
  }

  /**
   * Handles a refund from a call that was allowed at `sinceMs`. The units are forwarded to the owner, which determines
   * how many the limit can still accept. If no message was exchanged since the call began, the units stay in the share
   * instead, as if the call had reserved less.
   */
  refund(units: number, sinceMs: number): void {
    if (this.fallback.isActive || sinceMs > Math.max(this.byUsage.reportedMs, this.#repliedMs)) return;
    // Keep the units if the owner may have changed, because a new owner would write them off.
    if (this.bucket.limit.isBudget && this.#context.isInDoubt() && sinceMs >= this.#periodSinceMs) return;
    this.bucket.add(-units);
    this.passRefund(units, sinceMs);
    this.#context.statuses.addElsewhere(this.name.row, units);
  }

  /** Adds to the totals of granted calls, and puts the share into the next report. See `GrantTally`. */
  countGranted(units: number, inherited: number): void {
    this.totals.granted += units;
    this.totals.inherited += inherited;
    this.#hurry();
  }

  /** Keeps calls from spending this many units of the share until the owner has replied to a later report. */
  freeze(units: number): void {
    this.bucket.frozen = Math.max(0, this.bucket.frozen + units);
    this.#frozenSeq = this.totals.seq;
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
    this.fallback.startIfExpired(nowMs);
    if (this.byUsage.isDue(isSending, nowMs)) return true;
    // Always include budget shares in the first report, because a new owner writes off any that are missing from it.
    if (isSending && this.bucket.limit.isBudget && this.byUsage.acked === 0) return true;
    const sinceMs = nowMs - this.byUsage.reportedMs;
    if (sinceMs < this.#context.tuning.topUpMs) return false;
    const level = this.bucket.levelAt(nowMs);
    if (this.#margin.hasEnded(level)) return true;
    const isLow = 2 * level < this.#target;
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
      this.#giveBack(Math.max(0, this.bucket.levelAt(nowMs) - this.#short), nowMs);
    this.#short = 0;
    this.#round.consume(this.#context.tuning.roundReplyMs, nowMs);
    const report = this.#toReport(nowMs);
    this.byUsage.reported(nowMs);
    this.totals.sent(report, this.#context.tuning.maxPendingReports);
    return report;
  }

  /** Applies the owner's reply, unless it is stale. Returns units above the target share to the owner. */
  applyReply(reply: ShareReply, nowMs: number): void {
    this.fallback.startIfExpired(nowMs);
    if (!this.byUsage.applyReply(reply, nowMs)) return;
    this.reconnect(nowMs);
    if (!this.bucket.isOpen) this.bucket.setRefill(0, this.bucket.limit.burst, nowMs);
    this.bucket.add(reply.leasedTotal - this.totals.leasedTotal);
    this.#target = reply.share;
    this.#hasGivenUp = false;
    if (this.#margin.applyReply(reply)) this.#hurry();
    this.totals.leasedTotal = reply.leasedTotal;
    if (this.bucket.periodEndMs > 0 && reply.periodEndMs > this.bucket.periodEndMs)
      this.#periodSinceMs = nowMs;
    this.bucket.periodEndMs = reply.periodEndMs;
    this.fallback.applyReply(reply);
    if (reply.asOf > this.#frozenSeq) this.bucket.frozen = 0;
    this.totals.acknowledge(reply.asOf);
    if (reply.deniedUnits > 0) this.#denied = { units: reply.deniedUnits, untilMs: nowMs + reply.denyMs };
    this.#round.apply(reply, nowMs);
    const returned =
      this.bucket.levelAt(nowMs) > SLACK * reply.share ? this.#giveBack(reply.share, nowMs) : 0;
    // Report the returned units immediately. Either a call is waiting for them, or the limit is slow and they would be
    // unavailable for a long time if the owner died.
    if (returned > 0 && (reply.share === 0 || this.bucket.limit.isSlow)) this.#hurry();
    this.#context.statuses.setElsewhere(this.name.row, reply.elsewhere + this.totals.backUnknown);
    this.#context.statuses.setOwnerTopUps(this.name.row, reply.topUps ?? 0);
    this.bucket.expectRefill(this.fallback.allowance);
  }

  /**
   * Gives excess units back to the owner. The share must not exceed the maximum that a new owner would assume for this
   * allowance. Call it after each reply.
   */
  returnExcess(nowMs: number): void {
    if (this.bucket.limit.isBudget || this.fallback.isActive) return;
    const most = maxAllowanceUnits(this.bucket.limit, this.fallback.allowance, 0);
    if (this.bucket.levelAt(nowMs) > most) this.#giveBack(most, nowMs);
  }

  /** Ends the fallback, because an owner has replied. The bucket stops refilling by itself. */
  reconnect(nowMs: number): void {
    this.#repliedMs = nowMs;
    if (!this.fallback.isActive) return;
    this.fallback.end(nowMs);
    this.#hurry();
  }

  /** Applies an edit of the rule. */
  reshape(nowMs: number): void {
    const before = this.bucket.limit;
    this.bucket.setRule(this.equal.rule);
    const { burst, perMs, isBudget } = this.bucket.limit;
    if (burst === before.burst && perMs === before.perMs) return;
    this.freeze(before.burst - burst);
    // Budget units are only returned on request: if the owner has changed, the units would be lost for the period.
    if (!this.fallback.isActive && !isBudget) this.#giveBack(burst, nowMs);
    if (this.fallback.isActive && !isBudget) this.fallback.resize(nowMs);
    else if (this.bucket.isOpen) this.bucket.setRefill(0, burst + this.bucket.frozen, nowMs);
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
    const unused = Math.max(0, Math.min(this.bucket.levelAt(nowMs), this.totals.refilledUnreported));
    this.bucket.add(-unused);
    this.totals.refilled -= unused;
    this.#giveBack(0, nowMs);
  }

  /**
   * Whether the share is equivalent to a new one. It must be full, and must have been unused for as long as the entire
   * bucket takes to fill.
   */
  isAsNew(nowMs: number): boolean {
    return (
      nowMs - this.calledAtMs >= this.bucket.limit.fillMs && this.bucket.levelAt(nowMs) >= this.fallback.burst
    );
  }

  /** Closes the share and returns its last report. `isLeaving` is true if the sidecar is shutting down. */
  close(nowMs: number, isLeaving: boolean): ShareReport {
    const released = isLeaving &&
      this.bucket.limit.isBudget && { released: Math.max(0, this.bucket.levelAt(nowMs)) };
    this.drain(nowMs);
    const report = { ...this.#toReport(nowMs), of: this.name.of, isOver: true, ...released };
    this.bucket.close(nowMs);
    return report;
  }

  /** Restores the state that an earlier process saved. */
  resume(saved: ShareState, nowMs: number): void {
    const { isBudget, burst } = this.bucket.limit;
    // The owner never reclaims a saved budget share, so it can be spent immediately.
    this.byUsage.resume(isBudget ? { ...saved, validityMs: 0 } : saved, nowMs);
    this.saver.resume(saved);
    this.bucket.periodEndMs = saved.periodEndMs;
    this.totals.excluded = isBudget ? saved.spent : 0;
    this.totals.leasedTotal = saved.level + this.totals.excluded;
    this.totals.refilled = isBudget ? 0 : saved.spent;
    this.bucket.frozen = Math.max(0, (saved.burst ?? burst) - burst);
    this.bucket.setRefill(0, burst + this.bucket.frozen, nowMs);
    this.bucket.add(Math.min(saved.level, burst + this.bucket.frozen));
    this.bucket.expectRefill(this.fallback.allowance);
  }

  /**
   * Determines how to handle a call that does not fit into the share. Returns true to hold or deny it locally, or false
   * to send a reserve request.
   */
  #isShortLocally(units: number, nowMs: number): boolean {
    // A budget may have units left elsewhere, so never report it as exhausted locally.
    if (this.fallback.isActive)
      return !this.bucket.limit.isBudget && this.fallback.fillsAtMs(units, nowMs) === NEVER;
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
    if (!this.bucket.limit.isBudget || this.fallback.isActive || units === 0) return true;
    const largest = this.totals.largestKnown;
    return (
      largest !== undefined &&
      this.totals.spentUnknown(level) + units <= Math.max(largest, level * UNREPORTED_FRACTION)
    );
  }

  /** Gives all but `keeps` units back to the owner, and returns the number given back. */
  #giveBack(keeps: number, nowMs: number): number {
    const units = Math.max(0, this.bucket.levelAt(nowMs) - keeps);
    this.bucket.add(-units);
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
    const level = this.bucket.levelAt(nowMs);
    const margin = this.#margin.report(level);
    return {
      bucket: this.name.number,
      of: acked === 0 ? this.name.of : undefined,
      session,
      acked,
      allowance,
      typical: this.#typical,
      largest: Math.max(this.fallback.largest, this.unacknowledged.value),
      ...(margin && { margin }),
      periodEndMs: this.bucket.periodEndMs,
      isIdle: nowMs - this.calledAtMs >= this.#context.tuning.idleMs,
      persists: this.#context.persists(),
      isOver: false,
      ...this.totals.toReport(level, nowMs),
      ...(this.bucket.limit.isBudget &&
        this.totals.toBooks(level, this.#context.reservedOf(this.name.row, this.#periodSinceMs))),
    };
  }
}
