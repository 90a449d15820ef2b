// What a sidecar holds of one bucket. The units are in the sidecar's own bucket, so the engine charges them in one step with all other
// limits of a call. Cut off, that bucket refills by the sidecar's part of the limit.

import type { Slot } from '../../bucket/bucket-shape.ts';
import type { BucketTable } from '../../bucket/bucket-table.ts';
import type { Standings } from '../../view/standing.ts';
import {
  type BucketOfCall,
  type ShareAnswer,
  type ShareReport,
  SLACK,
  UNREPORTED_PART,
} from '../protocol/share-messages.ts';
import { toWholeCall } from '../protocol/shared-call.ts';
import type { EqualPart } from './equal-part.ts';
import { HeldPart, IDLE_MS } from './held-part.ts';
import { aheadOf, bucketOf, isTooLittle, isTooMuch, type KeptShare, type ShareState } from './kept-share.ts';
import { ShareTotals } from './share-totals.ts';
import { Turn } from './turn.ts';

/** What was spent is reported at the latest after this time. */
const REPORT_MS = 1_000;
/** A share that is nearly spent is filled up so often. */
const TOP_UP_MS = 200;
/** A part begins empty. For so long calls under a lightly used limit wait for it, as they would for their owner. */
const FILLING_MS = 15_000;

const NEVER = Number.POSITIVE_INFINITY;

/** What the shares of one sidecar from one owner have in common. */
export type ShareContext = {
  readonly buckets: BucketTable;
  readonly standings: Standings;
  readonly nextSession: () => number;
  /** Is anything kept for the next start? */
  persists(): boolean;
  /** A report must be sent now. */
  hurry(): void;
  /** What persists across restarts must be written before anything else happens. */
  keepNow(nowMs: number): void;
};

/** Which bucket, and the sidecar's number for its share of it. */
export type ShareName = {
  readonly number: number;
  readonly slot: Slot;
  readonly of: BucketOfCall;
  /** There was no room for it in reports, nor in what is kept. */
  readonly isExtra: boolean;
};

/** A time without the owner: since when, by how much the bucket refills and up to what, and what calls have reserved. */
type CutOff = {
  readonly sinceMs: number;
  readonly part: number;
  burst: number;
  spent: number;
  /** What the bucket held when it began. */
  readonly level: number;
};

/** Time is whole monotonic milliseconds. */
export class Share {
  readonly name: ShareName;
  readonly equal: EqualPart;
  /** The part that goes by use. */
  readonly held: HeldPart;
  calledAtMs: number;
  readonly #context: ShareContext;
  /** The bucket holds this share. Before, it is only a picture of that of the owner. */
  #hasBucket = false;
  #answer: ShareAnswer | undefined;
  #answeredMs = Number.NEGATIVE_INFINITY;
  #cutOff: CutOff | undefined;
  readonly #totals = new ShareTotals();
  #periodEndMs = 0;
  #typical = 0;
  #largest = 0;
  #hasOwed = false;
  /** Units of calls that did not fit. Up to so many go back with their questions, so that the owner can grant them. */
  #short = 0;
  /** Until then calls of so many units are denied here. */
  #denied = { units: 0, untilMs: 0 };
  readonly #turn = new Turn();
  #kept: ShareState | undefined;
  /** Units of the call that is about to be charged. */
  #charging = 0;

  constructor(context: ShareContext, equal: EqualPart, name: ShareName, nowMs: number) {
    this.#context = context;
    this.held = new HeldPart(context.nextSession);
    this.equal = equal;
    this.name = name;
    this.calledAtMs = nowMs;
  }

  /** Has it taken something by itself that no owner knows? */
  get isUnsettled(): boolean {
    return this.#totals.refilledUnknown > 0;
  }

  /** A new call of so many units has come. */
  count(units: number, nowMs: number): void {
    const wasIdle = nowMs - this.calledAtMs >= IDLE_MS;
    this.calledAtMs = nowMs;
    if (this.equal.called(nowMs) || wasIdle) this.#hurry();
    // Larger ones are denied for good.
    if (units > this.equal.limit.burst) return;
    this.#typical = this.#typical === 0 ? units : 0.9 * this.#typical + 0.1 * units;
    if (units <= this.#largest) return;
    this.#largest = units;
    if (this.#cutOff !== undefined) this.#shape(this.#cutOff, nowMs);
  }

  /** Is a call of so many units decided here? Otherwise its owner is to be asked. */
  isHere(units: number, nowMs: number): boolean {
    if (nowMs >= this.held.goodUntilMs) this.#live(nowMs);
    if (this.#cutOff !== undefined) this.#owe(units, nowMs);
    const level = this.levelAt(nowMs);
    if (level < units) return this.#isShortHere(units, nowMs);
    if (!this.#maySpend(units, level)) {
      this.#hurry();
      return false;
    }
    if (this.#kept !== undefined || this.#cutOff !== undefined) this.#writeAhead(units, level, nowMs);
    return true;
  }

  /** No owner answers a call of so many units: from when on it is decided here; Infinity where it should not wait for that. */
  hereAtMs(units: number, nowMs: number): number {
    this.#live(nowMs);
    this.#owe(units, nowMs);
    const level = this.levelAt(nowMs);
    if (level >= units) return this.#maySpend(units, level) ? nowMs : this.held.goodUntilMs;
    const fillsAtMs = this.#fillsAtMs(units, nowMs);
    return fillsAtMs === NEVER && this.#cutOff !== undefined && !this.equal.limit.isBudget
      ? nowMs
      : fillsAtMs;
  }

  /** What it may spend; below 0 it owes. */
  levelAt(nowMs: number): number {
    if (!this.#hasBucket) return 0;
    this.#context.buckets.refill(this.name.slot, nowMs);
    return this.#context.buckets.levelOf(this.name.slot);
  }

  /**
   * A call that was allowed at `sinceMs` has given so many units back to the bucket. They go to the owner, who knows how much of them the
   * limit would still have. They stay where nothing was said to it or by it since: then the call might as well have cost less at once.
   */
  refund(units: number, sinceMs: number): void {
    if (this.#cutOff !== undefined || sinceMs > Math.max(this.held.reportedMs, this.#answeredMs)) return;
    this.#add(-units);
    this.#totals.refund(units, sinceMs);
    this.#context.standings.addElsewhere(this.name.slot, units);
  }

  /** See `HeldPart.isDue`. */
  isDue(isLeaving: boolean, nowMs: number): boolean {
    this.#live(nowMs);
    if (this.held.isDue(isLeaving, nowMs)) return true;
    const sinceMs = nowMs - this.held.reportedMs;
    if (sinceMs < TOP_UP_MS) return false;
    const level = this.levelAt(nowMs);
    const isLow = 2 * level < (this.#answer?.share ?? 0);
    const mayGet = nowMs >= this.#denied.untilMs && !this.#turn.isAhead(nowMs);
    return this.#totals.hasNews(level) && (sinceMs >= REPORT_MS || (isLow && mayGet));
  }

  /** What the owner is told now. `mayReturn`: it is the one that answered last. */
  report(mayReturn: boolean, nowMs: number): ShareReport {
    // A lease may have come since. If all of it went back, the next calls would be short again, and so on.
    if (this.#short > 0 && mayReturn && this.held.acked > 0)
      this.#giveBack(Math.max(0, this.levelAt(nowMs) - this.#short), nowMs);
    this.#short = 0;
    this.#turn.take(nowMs);
    const report = this.#toReport(nowMs);
    this.held.reported(nowMs);
    this.#totals.sent(report);
    return report;
  }

  take(answer: ShareAnswer, nowMs: number): void {
    this.#live(nowMs);
    if (!this.held.take(answer, nowMs)) return;
    this.reconnect(nowMs);
    if (!this.#hasBucket) this.#borrow(0, this.equal.limit.burst, nowMs);
    this.#add(answer.leasedTotal - this.#totals.leased);
    this.#answer = answer;
    this.#totals.leased = answer.leasedTotal;
    this.#periodEndMs = answer.periodEndMs;
    this.#hasOwed = false;
    this.#totals.acknowledge(answer.asOf);
    if (answer.deniedUnits > 0) this.#denied = { units: answer.deniedUnits, untilMs: nowMs + answer.denyMs };
    this.#turn.follow(answer, nowMs);
    const returned = this.levelAt(nowMs) > SLACK * answer.share ? this.#giveBack(answer.share, nowMs) : 0;
    // A call waits for it, or it would be lost with the owner for long.
    if (returned > 0 && (answer.share === 0 || this.equal.limit.isSlow)) this.#hurry();
    this.#context.standings.setElsewhere(this.name.slot, answer.elsewhere + this.#totals.backUnknown);
    this.#expect();
  }

  /** An owner has answered: the bucket refills by itself no longer. */
  reconnect(nowMs: number): void {
    this.#answeredMs = nowMs;
    if (this.#cutOff === undefined) return;
    const { sinceMs, part, burst, level } = this.#cutOff;
    this.#cutOff = undefined;
    this.#hurry();
    if (this.equal.limit.isBudget) return;
    const refilled = Math.floor(Math.min(burst, part * this.equal.limit.perMs * (nowMs - sinceMs)));
    this.#totals.refilled += refilled;
    if (this.equal.limit.failureMode === 'Open')
      this.#add(Math.min(0, level + refilled - this.levelAt(nowMs)));
    this.#borrow(0, this.equal.limit.burst, nowMs);
  }

  /** The limit has other numbers. */
  reshape(nowMs: number): void {
    if (this.#cutOff === undefined) this.#giveBack(this.equal.limit.burst, nowMs);
    if (this.#cutOff !== undefined) this.#shape(this.#cutOff, nowMs);
    else if (this.#hasBucket) this.#borrow(0, this.equal.limit.burst, nowMs);
    this.#denied.untilMs = 0;
    this.#turn.end();
  }

  /** Another owner, or another session: it knows nothing of this share. */
  adopt(): void {
    this.#denied.untilMs = 0;
    this.#turn.end();
    this.held.beginSession();
  }

  /** Gives up all that it holds: calls ask their owner from now on. */
  drain(nowMs: number): void {
    this.reconnect(nowMs);
    // An owner that never knew the share takes nothing back, and charges what was refilled.
    const unused = Math.max(0, Math.min(this.levelAt(nowMs), this.#totals.refilledUnreported));
    this.#add(-unused);
    this.#totals.refilled -= unused;
    this.#giveBack(0, nowMs);
  }

  /** Would a new one be the same? So it is once it has refilled for as long as the whole bucket takes, and is full. */
  isAsNew(nowMs: number): boolean {
    return (
      nowMs - this.calledAtMs >= this.equal.limit.fillMs && this.levelAt(nowMs) >= (this.#cutOff?.burst ?? 0)
    );
  }

  /** Ends it. Returns the last report. */
  close(nowMs: number): ShareReport {
    this.drain(nowMs);
    const report = { ...this.#toReport(nowMs), of: this.name.of, isOver: true };
    this.#context.buckets.endShare(this.name.slot, this.equal.rule.shape);
    this.#context.standings.setElsewhere(this.name.slot, undefined);
    return report;
  }

  /** Takes over what an earlier process has kept. */
  resume(kept: ShareState, nowMs: number): void {
    const { isBudget, burst } = this.equal.limit;
    // No owner takes back what a sidecar has kept of a budget.
    this.held.resume(isBudget ? { ...kept, goodMs: 0 } : kept, nowMs);
    this.#kept = kept;
    this.#periodEndMs = kept.periodEndMs;
    this.#totals.leased = kept.level + (isBudget ? kept.spent : 0);
    this.#totals.refilled = isBudget ? 0 : kept.spent;
    this.#borrow(0, burst, nowMs);
    this.#add(Math.min(kept.level, burst));
    this.#expect();
  }

  /** Under `Open`: no owner answers, and the sidecar enforces the whole limit alone. A bucket without a share is that already. */
  takeOver(nowMs: number): void {
    if (this.#cutOff !== undefined || !this.#hasBucket) return;
    const level = this.levelAt(nowMs);
    this.#cutOff = { sinceMs: nowMs, part: this.#part, burst: 0, spent: 0, level };
    this.#add(this.#answer?.elsewhere ?? this.equal.limit.burst);
    this.#shape(this.#cutOff, nowMs);
  }

  /** Would a restart take more than this sidecar has? */
  mustKeep(nowMs: number): boolean {
    return isTooMuch(this.#kept, this.#stateAt(nowMs));
  }

  /** Would it take much less? */
  mayKeep(nowMs: number): boolean {
    return isTooLittle(this.#kept, aheadOf(this.#stateAt(nowMs), this.equal.limit));
  }

  /** What is kept from now on; undefined for nothing. */
  keep(nowMs: number): KeptShare | undefined {
    const ahead = aheadOf(this.#stateAt(nowMs), this.equal.limit);
    this.#kept = ahead.part + ahead.level + ahead.spent > 0 ? ahead : undefined;
    return this.#kept && { ...ahead, bucket: bucketOf(this.equal.rule, toWholeCall(this.name.of.call)) };
  }

  get #part(): number {
    return this.held.part + this.equal.held.part;
  }

  get #cutOffAtMs(): number {
    return Math.max(this.held.goodUntilMs, this.equal.held.goodUntilMs);
  }

  get #isCalm(): boolean {
    return (this.held.goodUntilMs === Number.NEGATIVE_INFINITY ? this.equal.held : this.held).isCalm;
  }

  #stateAt(nowMs: number): ShareState {
    const { part, goodMs } = this.held;
    const level = this.levelAt(nowMs) - this.#charging;
    return {
      part,
      goodMs,
      isCalm: this.#isCalm,
      level,
      spent: this.#spentAlone(level),
      periodEndMs: this.#periodEndMs,
    };
  }

  #spentAlone(level: number): number {
    const { isBudget, isSlow } = this.equal.limit;
    if (isBudget) return this.#cutOff === undefined ? 0 : this.#totals.spentUnknown(level);
    const { spent = 0, burst = 0, level: before = level } = this.#cutOff ?? {};
    // What has refilled and is kept will be spent by the next process.
    const saved = this.name.isExtra ? 0 : Math.max(0, level - before);
    return isSlow ? this.#totals.refilledUnknown + Math.min(spent + saved, burst) : 0;
  }

  #writeAhead(units: number, level: number, nowMs: number): void {
    if (this.#cutOff !== undefined) this.#cutOff.spent += units;
    else if (level - units >= (this.#kept?.level ?? 0)) return;
    if (!this.#context.persists()) return;
    this.#charging = units;
    if (this.name.isExtra) this.equal.spentAlone(this.#spentAlone(level));
    if (this.name.isExtra ? this.equal.mustKeep : this.mustKeep(nowMs)) this.#context.keepNow(nowMs);
    this.#charging = 0;
  }

  #isShortHere(units: number, nowMs: number): boolean {
    // Of a budget there may be more elsewhere: nobody is told that it is used up.
    if (this.#cutOff !== undefined)
      return !this.equal.limit.isBudget && this.#fillsAtMs(units, nowMs) === NEVER;
    if (nowMs < this.#denied.untilMs && units >= this.#denied.units) return true;
    if (this.#turn.isAhead(nowMs)) return !this.#turn.asksAhead(units);
    this.#turn.take(nowMs);
    this.#short += units;
    this.#hurry();
    return false;
  }

  /** Of a budget only so much is spent before the owner knows of it. */
  #maySpend(units: number, level: number): boolean {
    if (!this.equal.limit.isBudget || this.#cutOff !== undefined || units === 0) return true;
    const largest = this.#totals.largestKnown;
    return (
      largest !== undefined &&
      this.#totals.spentUnknown(level) + units <= Math.max(largest, level * UNREPORTED_PART)
    );
  }

  /** When the part of a lightly used limit has so many units, if that is soon after it begins. */
  #fillsAtMs(units: number, nowMs: number): number {
    const perMs = this.#part * this.equal.limit.perMs;
    const atMs = Math.max(nowMs, this.#cutOffAtMs) + (units - this.levelAt(nowMs)) / perMs;
    const isWorthIt = this.#isCalm && units <= this.#largest && this.equal.limit.failureMode !== 'Open';
    return isWorthIt && atMs <= this.#cutOffAtMs + FILLING_MS ? atMs : NEVER;
  }

  /** Without an owner it may owe for one call, once, where little of the limit was in use. */
  #owe(units: number, nowMs: number): void {
    const { limit, isAnswered } = this.equal;
    const mayOwe = limit.failureMode === 'Share' && isAnswered && this.#isCalm && !this.#hasOwed;
    const level = this.levelAt(nowMs);
    if (!mayOwe || level >= units || level < 0 || units > this.#largest) return;
    if (!this.#hasBucket) this.#borrow(0, limit.burst, nowMs);
    this.#hasOwed = true;
    this.#totals.refilled += units - level;
    this.#add(units - level);
  }

  /** Once the owner has set all of its part aside, it lives on it. */
  #live(nowMs: number): void {
    this.held.expire(nowMs);
    const sinceMs = this.#cutOffAtMs;
    if (this.#cutOff !== undefined || nowMs < sinceMs || sinceMs === Number.NEGATIVE_INFINITY) return;
    const { isBudget, failureMode } = this.equal.limit;
    const part = this.#part;
    if (failureMode === 'Open') this.takeOver(nowMs);
    if (failureMode === 'Open' || (part === 0 && !isBudget)) return;
    this.#cutOff = { sinceMs, part, burst: 0, spent: 0, level: this.levelAt(sinceMs) };
    this.#shape(this.#cutOff, sinceMs);
  }

  /** Cut off, it saves its part of the burst, or one call. */
  #shape(cutOff: CutOff, fromMs: number): void {
    const { burst, isBudget, failureMode } = this.equal.limit;
    if (isBudget) return;
    cutOff.burst = Math.min(burst, Math.max(Math.floor(cutOff.part * burst), this.#largest));
    if (failureMode === 'Open') this.#borrow(1, burst, fromMs);
    else this.#borrow(cutOff.part, cutOff.burst, fromMs);
    this.#expect();
  }

  #borrow(part: number, burst: number, fromMs: number): void {
    const { buckets, standings } = this.#context;
    this.#hasBucket = true;
    buckets.borrow(this.name.slot, { milliPerS: 1e6 * part * this.equal.limit.perMs, burst }, fromMs);
    standings.setElsewhere(this.name.slot, 'unknown');
  }

  /** Calls that do not fit are told to wait by its part. One that has none yet will. */
  #expect(): void {
    const milliPerS = 1e6 * (this.#part || 1) * this.equal.limit.perMs;
    this.#context.buckets.expect(this.name.slot, { milliPerS, periodEndMs: this.#periodEndMs });
  }

  #add(units: number): void {
    this.#context.buckets.chargeMore(this.name.slot, -units);
  }

  /** All but so many units. Returns how many that were. */
  #giveBack(keeps: number, nowMs: number): number {
    const units = Math.max(0, this.levelAt(nowMs) - keeps);
    this.#add(-units);
    this.#totals.returned += units;
    this.#context.standings.addElsewhere(this.name.slot, units);
    return units;
  }

  #hurry(): void {
    this.held.hurry();
    this.#context.hurry();
  }

  #toReport(nowMs: number): ShareReport {
    const { session, acked, part } = this.held;
    return {
      bucket: this.name.number,
      of: acked === 0 ? this.name.of : undefined,
      session,
      acked,
      part,
      typical: this.#typical,
      largest: this.#largest,
      periodEndMs: this.#periodEndMs,
      isIdle: nowMs - this.calledAtMs >= IDLE_MS,
      persists: this.#context.persists(),
      isOver: false,
      ...this.#totals.toReport(this.levelAt(nowMs), nowMs),
    };
  }
}
