// The shares of one sidecar from the owner of one shard: what its own buckets hold, and what the owner must know.

import type { Call } from '../../call.ts';
import type { Slot } from '../../engine/bucket-table.ts';
import { keyOf } from '../../engine/key.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { FailureMode } from '../../policy/policy.ts';
import { type BucketPart, REPORT_BOUNDS, textLengthOf } from '../../quota/messages.ts';
import { toSharedCall } from '../../quota/shared-call.ts';
import { type BucketOfCall, type ShareAnswer, type ShareReport, UNREPORTED_PART } from '../messages.ts';

/** `tick` should be called this often. */
export const TICK_MS = 50;

/** What was spent is reported at the latest after this time. */
const REPORT_MS = 1_000;
/** A share that is nearly spent is filled up so often. */
const TOP_UP_MS = 200;
const IDLE_MS = 60_000;
/** A share that no call has used for so long is given up. */
const FORGET_MS = 600_000;
/** An answer is renewed so often while it is good. */
const BEATS = 3;
const NOT_TOLD = Number.POSITIVE_INFINITY;

/** The sidecar's own buckets of limits that it shares with others. */
export interface ShareBuckets {
  levelOf(slot: Slot, nowMs: number): number;
  /** Below 0 it takes. */
  add(slot: Slot, units: number): void;
  /** Gives a bucket other numbers. What it holds stays as far as it fits. A new one is empty. */
  reshape(slot: Slot, part: BucketPart, nowMs: number): void;
  /** Others have so many units of the bucket. */
  tellElsewhere(slot: Slot, units: number): void;
  /** The owner gives it so much: calls that do not fit are told to wait by that. */
  expect(slot: Slot, expected: { readonly milliPerS: number; readonly periodEndMs: number }): void;
  /** It is only a picture of that of its owner again. */
  end(slot: Slot, nowMs: number): void;
}

/** A call and one bucket that it must pass. */
export type AskedBucket = {
  readonly rule: LimitRule;
  readonly slot: Slot;
  readonly call: Call;
  readonly units: number;
};

/** What outlives the process: the name of a bucket, and the part of it on which this sidecar may live. */
export type KeptPart = readonly [bucket: string, part: number];

/** So much of a part is kept: it need not be written again for each small change. */
const KEPT = 0.8;
/** After a start a sidecar waits so long for an owner before it lives on a part that was kept. */
const PATIENCE_MS = 2_000;

/** The limit of a bucket. */
export type SharedLimit = {
  readonly part: BucketPart;
  /** It earns nothing. */
  readonly isBudget: boolean;
  readonly failureMode: FailureMode;
};

type Held = {
  readonly slot: Slot;
  readonly name: string;
  /** What is kept of its part. */
  keptPart: number;
  readonly number: number;
  readonly of: BucketOfCall;
  limit: SharedLimit;
  session: number;
  acked: number;
  leasedTotal: number;
  returned: number;
  refunded: number;
  /** When the first call was admitted whose refund the owner may not know. */
  refundSinceMs: number;
  part: number;
  share: number;
  isCalm: boolean;
  goodMs: number;
  /** From then on it lives on its part. */
  goodUntilMs: number;
  isCutOff: boolean;
  aloneSinceMs: number;
  typical: number;
  largest: number;
  /** The largest that the owner knows. */
  largestKnown: number;
  reportedLargest: number;
  /** What was spent, and how much of it the owner knows. */
  spentKnown: number;
  reportedSpent: number;
  periodEndMs: number;
  calledAtMs: number;
  reportedMs: number;
  /** As the owner heard them last. */
  reportedLevel: number;
  reportedRefunded: number;
  /** The owner must hear of it at once; repeated until it has. */
  mustTell: boolean;
  /** When it was said first. */
  toldMs: number;
  /** A call did not fit. */
  isShort: boolean;
  /** Until then calls of so many units are denied here. */
  deniedUntilMs: number;
  deniedUnits: number;
  /** It is given up, once the owner has heard so. */
  isOver: boolean;
};

/** Time is an argument: whole monotonic milliseconds. */
export class ShareHolder {
  readonly #buckets: ShareBuckets;
  readonly #held = new Map<Slot, Held>();
  readonly #byNumber = new Map<number, Held>();
  #lastNumber = 0;
  #lastSession = 0;
  /** Of all that tells which buckets are held. */
  #textLength = 0;
  #isReportDue = false;
  #isOn = false;
  /** The owner may be another one, which would not believe what is said of the last session. */
  #isInDoubt = false;
  /** Parts that an earlier process has kept, by the name of their bucket, as long as no call has come for them. */
  readonly #resumed = new Map<string, number>();
  #resumedAtMs = 0;
  /** What is kept has parts that this sidecar has no more. */
  #isStale = false;

  constructor(buckets: ShareBuckets) {
    this.#buckets = buckets;
  }

  /** Must a report be sent now? */
  get isReportDue(): boolean {
    return this.#isReportDue;
  }

  isWatched(slot: Slot): boolean {
    return this.#held.has(slot);
  }

  /** Does the owner know shares? Not before it was heard. */
  get isOn(): boolean {
    return this.#isOn;
  }

  /** Is the call decided here? Otherwise its owner is to be asked. `isNew`: it has just come. */
  isHere(asked: AskedBucket, limit: SharedLimit, isNew: boolean, nowMs: number): boolean {
    const { slot, units } = asked;
    const held = this.#held.get(slot) ?? this.#open(asked, limit, nowMs);
    if (held === undefined || held.isOver) return false;
    this.#live(held, nowMs);
    // Larger ones are refused for good.
    if (isNew && units <= limit.part.burst) this.#countCall(held, units, nowMs);
    // Of a budget there may be more elsewhere: nobody is told that it is used up.
    if (held.isCutOff && !limit.isBudget) return true;
    if (this.#buckets.levelOf(slot, nowMs) < units) {
      if (nowMs < held.deniedUntilMs && units >= held.deniedUnits) return true;
      held.isShort = true;
      this.#isReportDue = true;
      return false;
    }
    if (this.#maySpend(held, units, nowMs)) return true;
    this.#tell(held);
    return false;
  }

  #countCall(held: Held, units: number, nowMs: number): void {
    const isLargest = units > held.largest;
    held.typical = held.typical === 0 ? units : 0.9 * held.typical + 0.1 * units;
    held.largest = Math.max(held.largest, units);
    held.calledAtMs = nowMs;
    if (held.isCutOff && isLargest) this.#shape(held, nowMs);
  }

  /**
   * A call that was admitted at `sinceMs` has given so many units back to its bucket. They go to the owner, who knows how much of them the
   * limit would still have.
   */
  refund(slot: Slot, units: number, sinceMs: number): void {
    const held = this.#held.get(slot);
    if (held === undefined || held.isCutOff) return;
    this.#buckets.add(slot, -units);
    held.refunded += units;
    held.refundSinceMs = Math.min(held.refundSinceMs, sinceMs);
  }

  /** To be called every TICK_MS. */
  tick(nowMs: number): void {
    for (const held of this.#held.values()) {
      this.#live(held, nowMs);
      // Without an owner nobody would give it back.
      if (!held.isCutOff && nowMs - held.calledAtMs >= FORGET_MS) this.#giveUp(held);
      if (this.#isDue(held, nowMs)) this.#isReportDue = true;
    }
  }

  /** What the next report says. It must be sent now. */
  takeReports(nowMs: number): ShareReport[] {
    this.#isReportDue = false;
    return [...this.#held.values()]
      .filter((held) => this.#isDue(held, nowMs))
      .map((held) => this.#report(held, nowMs));
  }

  /** The owner has heard all that was sent until then. */
  heard(sentMs: number, nowMs: number): void {
    for (const held of this.#held.values()) {
      if (held.reportedMs > sentMs) continue;
      held.mustTell &&= held.toldMs > sentMs;
      held.largestKnown = held.reportedLargest;
      held.spentKnown = held.reportedSpent;
      if (held.refunded === held.reportedRefunded) held.refundSinceMs = Number.POSITIVE_INFINITY;
      if (held.isOver) this.#close(held, nowMs);
    }
  }

  take(answer: ShareAnswer, nowMs: number): void {
    const held = this.#byNumber.get(answer.bucket);
    if (held === undefined) return;
    this.#live(held, nowMs);
    if (answer.session !== held.session || answer.number <= held.acked || held.isOver) return;
    if (held.isCutOff || held.goodUntilMs === Number.POSITIVE_INFINITY) {
      held.isCutOff = false;
      this.#buckets.reshape(held.slot, { milliPerS: 0, burst: held.limit.part.burst }, nowMs);
    }
    this.#buckets.add(held.slot, answer.leasedTotal - held.leasedTotal);
    this.#buckets.tellElsewhere(held.slot, answer.elsewhere);
    this.#buckets.expect(held.slot, {
      // A newcomer has no part yet, and will.
      milliPerS: (answer.part || 1) * held.limit.part.milliPerS,
      periodEndMs: answer.periodEndMs,
    });
    // Nothing is leased to who may live on a part before the owner has heard that this is over.
    const mustReturn = answer.share === 0 && this.#buckets.levelOf(held.slot, nowMs) > 0;
    if (mustReturn || (held.acked === 0 && held.part > 0)) this.#tell(held);
    if (answer.deniedUnits > 0) {
      held.deniedUnits = answer.deniedUnits;
      held.deniedUntilMs = nowMs + answer.denyMs;
    }
    held.acked = answer.number;
    held.leasedTotal = answer.leasedTotal;
    held.periodEndMs = answer.periodEndMs;
    held.part = answer.part;
    held.share = answer.share;
    held.isCalm = answer.isCalm;
    held.goodMs = answer.goodMs;
    held.goodUntilMs = nowMs + answer.goodMs;
  }

  /** The way to the owner is new. Nothing is given back until it was heard: another owner would not know of it. */
  doubt(): void {
    this.#isInDoubt = true;
  }

  /** Another owner, or another session: it knows nothing of the shares here. */
  adopt(): void {
    for (const held of this.#held.values()) this.#beginSession(held);
  }

  /** The process begins anew, with what an earlier one has kept. */
  resume(parts: readonly KeptPart[], nowMs: number): void {
    if (parts.length === 0) return;
    for (const [name, part] of parts) this.#resumed.set(name, part);
    this.#resumedAtMs = nowMs;
    this.#isOn = true;
  }

  /** Has a part changed so much that it must be kept anew? Before the next report. */
  get mustKeep(): boolean {
    if (this.#isStale) return true;
    for (const { part, keptPart } of this.#held.values())
      if (part < keptPart || KEPT * part > 2 * keptPart) return true;
    return false;
  }

  /** All parts. They must be kept now. */
  takeParts(): readonly KeptPart[] {
    this.#isStale = false;
    for (const held of this.#held.values()) held.keptPart = KEPT * held.part;
    const own = Array.from(this.#held.values(), ({ name, keptPart }): KeptPart => [name, keptPart]);
    return [...this.#resumed, ...own.filter(([, part]) => part > 0)];
  }

  /** An owner was heard. One that does not know shares gives all of the limit to those who ask, so nothing of it may be spent here. */
  follow(spreads: boolean, nowMs: number): void {
    // It says what there is now.
    this.#isInDoubt = false;
    this.#isStale ||= this.#resumed.size > 0;
    this.#resumed.clear();
    if (spreads === this.#isOn) return;
    this.#isOn = spreads;
    for (const held of [...this.#held.values()]) this.#close(held, nowMs);
  }

  /** The process ends: all that it holds goes back with the next report. */
  leave(): void {
    for (const held of this.#held.values()) this.#giveUp(held);
  }

  /** Other numbers are in force; undefined for a limit that is gone. */
  reshape(slot: Slot, limit: SharedLimit | undefined): void {
    const held = this.#held.get(slot);
    if (held === undefined) return;
    if (limit === undefined) this.#giveUp(held);
    else held.limit = limit;
  }

  #open({ rule, slot, call }: AskedBucket, limit: SharedLimit, nowMs: number): Held | undefined {
    if (this.#held.size >= REPORT_BOUNDS.shares) return undefined;
    const of = { rule: rule.id, call: toSharedCall(call) };
    const length = textLengthOf({ rules: [of.rule], call: of.call });
    if (this.#textLength + length > REPORT_BOUNDS.shareText) return undefined;
    this.#textLength += length;
    this.#lastNumber += 1;
    const name = nameOf(rule, call);
    const keptPart = this.#resumed.get(name) ?? 0;
    this.#resumed.delete(name);
    const held: Held = {
      slot,
      name,
      keptPart,
      number: this.#lastNumber,
      of,
      limit,
      session: 0,
      acked: 0,
      leasedTotal: 0,
      returned: 0,
      refunded: 0,
      refundSinceMs: Number.POSITIVE_INFINITY,
      part: keptPart,
      share: 0,
      isCalm: false,
      goodMs: REPORT_MS,
      goodUntilMs: keptPart > 0 ? this.#resumedAtMs + PATIENCE_MS : Number.POSITIVE_INFINITY,
      isCutOff: false,
      aloneSinceMs: 0,
      typical: 0,
      largest: 0,
      largestKnown: 0,
      reportedLargest: 0,
      spentKnown: 0,
      reportedSpent: 0,
      periodEndMs: 0,
      calledAtMs: nowMs,
      reportedMs: Number.NEGATIVE_INFINITY,
      reportedLevel: 0,
      reportedRefunded: 0,
      mustTell: false,
      toldMs: NOT_TOLD,
      isShort: false,
      deniedUntilMs: 0,
      deniedUnits: 0,
      isOver: false,
    };
    this.#beginSession(held);
    this.#held.set(slot, held);
    this.#byNumber.set(held.number, held);
    return held;
  }

  #beginSession(held: Held): void {
    held.deniedUntilMs = 0;
    this.#lastSession += 1;
    held.session = this.#lastSession;
    held.acked = 0;
    this.#tell(held);
  }

  #tell(held: Held): void {
    held.mustTell = true;
    held.toldMs = NOT_TOLD;
    this.#isReportDue = true;
  }

  /** Cut off, a share is a bucket of its own: it earns its part of the limit, and saves that part of the burst, or one call. */
  #live(held: Held, nowMs: number): void {
    const { slot, largest, isCalm, part, limit } = held;
    const { failureMode } = limit;
    if (held.isCutOff || nowMs < held.goodUntilMs || (part === 0 && failureMode !== 'Open')) return;
    held.isCutOff = true;
    held.aloneSinceMs = held.goodUntilMs;
    this.#beginSession(held);
    this.#shape(held, nowMs);
    // It may owe for one call where little of the limit was used.
    const missing = largest - this.#buckets.levelOf(slot, nowMs);
    if (failureMode === 'Share' && isCalm && missing > 0) this.#buckets.add(slot, missing);
  }

  #shape({ slot, largest, part, limit }: Held, nowMs: number): void {
    const share = limit.failureMode === 'Open' ? 1 : part;
    const burst = Math.max(Math.floor(share * limit.part.burst), largest);
    this.#buckets.reshape(slot, { milliPerS: share * limit.part.milliPerS, burst }, nowMs);
  }

  /** Of a budget only so much is spent before the owner knows of it. */
  #maySpend(held: Held, units: number, nowMs: number): boolean {
    if (held.isCutOff || !held.limit.isBudget) return true;
    const unsaid = this.#spentOf(held, nowMs) - held.spentKnown;
    return unsaid + units <= Math.max(held.largestKnown, held.share * UNREPORTED_PART);
  }

  #spentOf({ slot, leasedTotal, returned }: Held, nowMs: number): number {
    return leasedTotal - returned - this.#buckets.levelOf(slot, nowMs);
  }

  #isDue(held: Held, nowMs: number): boolean {
    const sinceMs = nowMs - held.reportedMs;
    if (held.isShort || (held.mustTell && held.toldMs === NOT_TOLD)) return true;
    if (sinceMs < TOP_UP_MS) return false;
    if (held.mustTell) return true;
    const level = this.#buckets.levelOf(held.slot, nowMs);
    const isNews = level !== held.reportedLevel || held.refunded !== held.reportedRefunded;
    const isLow = isNews && level < held.share / 2;
    return isLow || sinceMs >= Math.min(isNews ? REPORT_MS : held.goodMs, held.goodMs / BEATS);
  }

  #report(held: Held, nowMs: number): ShareReport {
    const { slot, isCutOff, isShort, isOver } = held;
    const keeps = isShort || isOver ? 0 : held.share;
    const mayReturn = !isCutOff && !this.#isInDoubt && held.acked > 0;
    const excess = !mayReturn ? 0 : Math.max(0, this.#buckets.levelOf(slot, nowMs) - keeps);
    this.#buckets.add(slot, -excess);
    held.returned += excess;
    held.reportedMs = nowMs;
    held.reportedLevel = this.#buckets.levelOf(slot, nowMs);
    held.reportedRefunded = held.refunded;
    held.reportedLargest = held.largest;
    held.reportedSpent = this.#spentOf(held, nowMs);
    held.isShort &&= !isCutOff && !mayReturn && held.part > 0;
    if (held.mustTell) held.toldMs = Math.min(held.toldMs, nowMs);
    return {
      bucket: held.number,
      of: held.acked === 0 ? held.of : undefined,
      session: held.session,
      acked: held.acked,
      leasedTotal: held.leasedTotal,
      returned: held.returned,
      level: held.reportedLevel,
      refunded: held.refunded,
      refundAgeMs: Math.max(0, nowMs - held.refundSinceMs),
      part: held.part,
      aloneMs: isCutOff ? nowMs - held.aloneSinceMs : 0,
      typical: held.typical,
      largest: held.largest,
      periodEndMs: held.periodEndMs,
      isIdle: nowMs - held.calledAtMs >= IDLE_MS,
      isOver,
    };
  }

  #giveUp(held: Held): void {
    if (held.isOver) return;
    held.isOver = true;
    held.part = 0;
    this.#tell(held);
  }

  #close({ slot, number, of }: Held, nowMs: number): void {
    this.#textLength -= textLengthOf({ rules: [of.rule], call: of.call });
    this.#held.delete(slot);
    this.#byNumber.delete(number);
    this.#buckets.end(slot, nowMs);
  }
}

function nameOf(rule: LimitRule, call: Call): string {
  const { trust, verifiedUser = '', values } = keyOf(rule, call);
  return JSON.stringify([rule.id, trust, verifiedUser, ...values]);
}
