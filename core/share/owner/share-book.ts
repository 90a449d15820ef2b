// One token bucket that sidecars share, at its owner: what each of them holds. So a limit spreads out while it is loose, and gathers here as
// it gets tight.

import { LENT_MEMORY_MS } from '../../quota/clocks.ts';
import type { BucketPart } from '../../quota/messages.ts';
import { type ShareAnswer, type ShareReport, UNREPORTED_PART } from '../messages.ts';
import { NO_PART, plus } from '../part.ts';
import { Headroom } from './headroom.ts';
import { Holder } from './holder.ts';

/** The owner sets the part of a sidecar aside at this part of the time after which that one lives on it. */
const EARLIER = 0.8;
const IDLE_GOOD_MS = 30_000;
/** A budget never fills: it counts as if it did in this time. */
const BUDGET_FILL_MS = 360_000;
/** An answer is good for as long as the bucket takes to fill, within these bounds. */
const LEAST_GOOD_MS = 1_500;
const MOST_GOOD_MS = 10_000;
/** What sidecars had is averaged over the time in which the bucket fills so often. */
const MEMORY_FILLS = 4;
/** Of all that is not spent so much is leased, and at least this part of the bucket. */
const LEASED = 0.9;
const LEAST_LEASED = 0.25;
/** A call waits so long at most for what others give back, and they are asked so often. */
const RECALL_MS = 120;
/** The same where a denial would be for hours. */
const SLOW_RECALL_MS = 1_000;
const RECALL_PAUSE_MS = 250;
/** What is kept for others comes back within this time. */
const KEPT_MS = 60_000;
/** A sidecar that was denied asks again after this time at the latest. */
const MOST_DENIED_MS = 5_000;
/** Sums of parts are not exact. */
const ROUNDING = 1e-9;
/** A call gives something back for so long after it was admitted, and for the time in which the bucket fills so often. */
const REFUND_MS = 60_000;
const REFUND_FILLS = 4;

/** The numbers of the limit. */
export type SharedLimit = {
  /** A budget earns nothing. */
  readonly part: BucketPart;
  /** Calls that do not fit wait in a queue. Otherwise they are denied. */
  readonly queues: boolean;
};

/** The owner's own bucket: what no sidecar holds. */
export interface FreeUnits {
  /** Brings it to now. `room`: what it could still earn. `periodEndMs`: of a budget, by the wall clock; else 0. */
  refill(nowMs: number): { readonly level: number; readonly room: number; readonly periodEndMs: number };
  /** Is something of it spent or leased that is to be saved first? */
  isUnsaved(): boolean;
  /** Do calls wait for it? */
  isAwaited(): boolean;
  /** More than there are, if need be. */
  take(units: number): void;
  /** As far as there is room. */
  giveBack(units: number): void;
  /** Sidecars may use this part of the bucket, and have `left` units. */
  lend(part: BucketPart, left: number, nowMs: number): void;
}

/** What a call finds that asks for units of the owner's bucket. */
export type AskedUnits = {
  /** Units that it must leave to sidecars that had less. */
  readonly kept: number;
  /** Until then others may give back what it lacks. */
  readonly comesByMs: number;
  /** These are to be told so now. */
  readonly recalled: readonly string[];
};

/** What one sidecar may use of the bucket alone, and what its calls want. */
export type Holding = { readonly part: BucketPart; readonly demandMilliPerS: number };

/** How an ownership began. */
export type Beginning = {
  /** Sidecars that were not heard yet may live on so much of a limit. */
  readonly strangePart: number;
  /** When every bucket was empty, for all that the owner knew. -Infinity: it knew what was left. */
  readonly emptyAtMs: number;
};

/** Sidecars are named as the owner likes. Time is whole monotonic milliseconds. */
export class ShareBook {
  readonly #free: FreeUnits;
  readonly #holders = new Map<string, Holder>();
  /** What earlier owners lent to sidecars of earlier versions. */
  readonly #leases = new Map<string, { readonly part: BucketPart; readonly untilMs: number }>();
  #limit: SharedLimit;
  #headroom: Headroom;
  readonly #emptyAtMs: number;
  #atMs: number;
  #level = 0;
  /** What all sidecars may still spend, and what they had lately. */
  #leased = 0;
  #had = 0;
  /** Of all sidecars, at most 1; of those that may be cut off; of those that an earlier owner knew and this one has not heard. */
  #parts = 0;
  #cutOffParts = 0;
  #unheard: number;
  /** What the bucket held beyond the parts on which sidecars may be living: it comes back with them. */
  #frozen = 0;
  /** As it was lent last: all parts on which sidecars may be living. */
  #away = 0;
  #recalledAtMs = Number.NEGATIVE_INFINITY;
  #recalledFor = '';
  #cameBackAtMs = Number.NEGATIVE_INFINITY;
  /** Of a budget. */
  #periodEndMs: number;
  #periodSinceMs = Number.NEGATIVE_INFINITY;

  constructor(limit: SharedLimit, free: FreeUnits, { strangePart, emptyAtMs }: Beginning, nowMs: number) {
    this.#limit = limit;
    this.#free = free;
    this.#unheard = strangePart;
    this.#emptyAtMs = emptyAtMs;
    this.#atMs = nowMs;
    const { level, periodEndMs } = free.refill(nowMs);
    this.#periodEndMs = periodEndMs;
    this.#level = level;
    this.#headroom = this.#createHeadroom(nowMs);
    this.#lend(nowMs);
  }

  /** Nobody holds anything, or may live on a part. */
  get isIdle(): boolean {
    return this.#holders.size + this.#leases.size === 0 && this.#unheard === 0;
  }

  /** What a sidecar holds, and what it uses; undefined for one that is not known. */
  holdingOf(id: string): Holding | undefined {
    const holder = this.#holders.get(id);
    if (holder === undefined) return undefined;
    const part = { milliPerS: Math.floor(holder.part * this.#limit.part.milliPerS), burst: holder.leased };
    return { part, demandMilliPerS: Math.round((1e6 * holder.had) / this.#memoryMs) };
  }

  /** The limit has other numbers. */
  reshape(limit: SharedLimit, nowMs: number): void {
    for (const holder of this.#holders.values()) holder.mustAnswer = true;
    this.#limit = limit;
    this.#headroom = this.#createHeadroom(nowMs);
    this.#lend(nowMs);
  }

  /** Nobody is missing any more who may live on a part that an earlier owner gave it. */
  allHeard(nowMs: number): void {
    this.#unheard = 0;
    this.#lend(nowMs);
  }

  /** Returns the units that calls have used there since the last report. */
  report(id: string, report: ShareReport, nowMs: number): number {
    this.#refill(nowMs);
    const holder = this.#holders.get(id) ?? this.#join(id, report, nowMs);
    if (report.session < holder.session) return 0;
    if (report.session > holder.session) this.#rejoin(holder, report, nowMs);
    return this.#count(holder, report, nowMs);
  }

  /** Is something leased that must be saved before the sidecar hears of it? */
  get isUnsaved(): boolean {
    return this.#free.isUnsaved();
  }

  /**
   * Leases to the sidecar what it should hold, as far as it is there and no call waits for it. Nothing to one that may be cut off: it may
   * hold its whole part already.
   */
  lease(id: string, nowMs: number): void {
    const holder = this.#holders.get(id);
    if (holder === undefined) return;
    this.#refill(nowMs);
    if (this.#isRecalling(nowMs) || this.#free.isAwaited() || holder.mayBeCutOff(nowMs)) return;
    const spare = this.#level - this.#keptFrom(holder, holder.report.typical, nowMs);
    const units = Math.floor(Math.min(this.#shareOf(holder) - holder.leased, spare));
    if (units <= 0) return;
    this.#free.take(units);
    holder.leasedTotal += units;
    this.#setLeased(holder, holder.leased + units);
    this.#lend(nowMs);
  }

  /** Is there something new to say to this sidecar? */
  mustAnswer(id: string): boolean {
    return this.#holders.get(id)?.mustAnswer === true;
  }

  /** What the sidecar is to hold, in answer to its last report; undefined for one that is not known. */
  answer(id: string, nowMs: number): ShareAnswer | undefined {
    const holder = this.#holders.get(id);
    if (holder === undefined) return undefined;
    holder.mustAnswer = false;
    this.#refill(nowMs);
    const wanted = this.#fairPart(holder, nowMs);
    if (wanted > holder.part && !holder.isCutOff) {
      const free = Math.max(0, 1 - this.#parts - this.#unheard);
      this.#setPart(holder, Math.min(wanted, holder.part + free));
    }
    const part = Math.min(wanted, holder.part);
    const share = this.#isRecalling(nowMs) && id !== this.#recalledFor ? 0 : this.#shareOf(holder);
    const { bucket } = holder.report;
    const { units: deniedUnits, forMs: denyMs } = holder.denied;
    holder.denied = { units: 0, forMs: 0 };
    const goodMs = holder.report.isIdle ? IDLE_GOOD_MS : this.#goodMs;
    return {
      bucket,
      session: holder.session,
      number: holder.answer(part, nowMs + EARLIER * goodMs),
      leasedTotal: holder.leasedTotal,
      part,
      share,
      isCalm: this.#isCalm,
      goodMs,
      periodEndMs: this.#periodEndMs,
      elsewhere: Math.max(0, this.#level) + this.#leased - holder.leased,
      deniedUnits,
      denyMs,
    };
  }

  /** A call of this sidecar is about to ask for units of the owner's bucket. */
  asked(id: string, units: number, nowMs: number): AskedUnits {
    this.#refill(nowMs);
    const holder = this.#holders.get(id);
    const own = holder?.leased ?? 0;
    const kept = holder === undefined ? 0 : this.#keptFrom(holder, units, nowMs);
    const isElsewhere = this.#level < units && this.#level + this.#leased - own >= units;
    if (!isElsewhere) return { kept, comesByMs: nowMs, recalled: [] };
    const comesByMs = this.#comesByMs(id, nowMs);
    if (comesByMs !== undefined) return { kept, comesByMs, recalled: [] };
    const others = [...this.#holders.values()].filter(
      (other) => other !== holder && other.leased > 0 && !other.mayBeCutOff(nowMs),
    );
    if (others.length === 0) return { kept, comesByMs: nowMs, recalled: [] };
    this.#recalledAtMs = nowMs;
    this.#recalledFor = id;
    for (const other of others) other.mustAnswer = true;
    return { kept, comesByMs: nowMs + this.#recallMs, recalled: others.map((other) => other.id) };
  }

  /** A sidecar uses this part of the bucket, which an earlier owner lent to it, until it says otherwise or that is over for certain. */
  keep(id: string, part: BucketPart, nowMs: number): void {
    this.#leases.set(id, { part, untilMs: nowMs + LENT_MEMORY_MS });
    this.#lend(nowMs);
  }

  /** It was granted so many. */
  granted(id: string, units: number): void {
    const holder = this.#holders.get(id);
    if (holder !== undefined) this.#countUse(holder, units);
  }

  /** It was denied: until its share has come in at its pace it need not ask again. */
  denied(id: string, units: number, nowMs: number): void {
    const holder = this.#holders.get(id);
    const { milliPerS, burst } = this.#limit.part;
    if (holder === undefined || this.#limit.queues || this.#isBudget || units > burst) return;
    const perMs = Math.max(1, milliPerS) / 1e6;
    const part = Math.max(holder.part, this.#usedPart(holder, nowMs));
    const paceMs = Math.max(units, this.#shareOf(holder)) / (part * perMs);
    const missingMs = (units - Math.max(0, this.#level)) / perMs;
    const mostMs = Math.min(MOST_DENIED_MS, this.#fillMs / 4);
    holder.mustAnswer = true;
    holder.denied = { units, forMs: Math.floor(Math.min(Math.max(paceMs, missingMs), mostMs)) };
  }

  /**
   * A sidecar that is cut off may live on its part, and the others do without it. To be called several times a second.
   * `strangePart`: sidecars that were not heard yet have no more of it.
   */
  sweep(strangePart: number, nowMs: number): void {
    const silent = [...this.#holders.values()].filter(
      (holder) => !holder.isCutOff && holder.mayBeCutOff(nowMs),
    );
    // There are thousands of buckets, and of nearly all there is nothing new.
    if (silent.length + this.#leases.size === 0 && strangePart >= this.#unheard) return;
    this.#refill(nowMs);
    this.#unheard = Math.min(this.#unheard, strangePart);
    for (const holder of silent) this.#setCutOff(holder, true, nowMs);
    for (const [id, { untilMs }] of this.#leases) if (untilMs <= nowMs) this.#leases.delete(id);
    this.#lend(nowMs);
  }

  /** The sidecar is dead for certain, or has said that it holds nothing any more. */
  gone(id: string, nowMs: number): void {
    this.#leases.delete(id);
    const holder = this.#holders.get(id);
    if (holder === undefined) return;
    this.#refill(nowMs);
    // A bucket that refills does so by itself.
    const returned =
      this.#isBudget && !holder.mayBeCutOff(nowMs) ? holder.leased - this.#unsaidOf(holder) : 0;
    this.#setLeased(holder, 0);
    if (returned > 0) this.#free.giveBack(returned);
    this.#setPart(holder, 0);
    this.#had -= holder.had;
    this.#holders.delete(id);
    this.#lend(nowMs);
  }

  get #isBudget(): boolean {
    return this.#periodEndMs !== 0;
  }

  /** What others hold will not be there again for long. */
  get #isSlow(): boolean {
    return this.#isBudget || this.#fillMs > KEPT_MS;
  }

  get #isCalm(): boolean {
    const { milliPerS, burst } = this.#limit.part;
    if (this.#isBudget) return this.#level + this.#leased > burst / 2;
    return this.#had < (milliPerS * this.#memoryMs) / 2e6;
  }

  get #fillMs(): number {
    const { milliPerS, burst } = this.#limit.part;
    return milliPerS === 0 ? BUDGET_FILL_MS : (1e6 * burst) / milliPerS;
  }

  get #memoryMs(): number {
    return MEMORY_FILLS * this.#fillMs;
  }

  get #goodMs(): number {
    return Math.floor(Math.min(MOST_GOOD_MS, Math.max(LEAST_GOOD_MS, this.#fillMs)));
  }

  /** So long a call waits at most for what others give back. In a queue it keeps its place. */
  get #recallMs(): number {
    if (this.#isBudget) return SLOW_RECALL_MS;
    if (this.#limit.queues) return 0;
    return this.#isSlow ? SLOW_RECALL_MS : RECALL_MS;
  }

  get #hasComeBack(): boolean {
    return this.#cameBackAtMs > this.#recalledAtMs;
  }

  /** What comes back is for calls that ask. */
  #isRecalling(nowMs: number): boolean {
    const lastsMs = this.#isSlow && !this.#hasComeBack ? SLOW_RECALL_MS : RECALL_MS;
    return nowMs < this.#recalledAtMs + lastsMs || nowMs === this.#cameBackAtMs;
  }

  /** Until when a call waits for what is being recalled already; undefined: it is to be recalled now. */
  #comesByMs(id: string, nowMs: number): number | undefined {
    const mayComeMs = this.#recalledAtMs + this.#recallMs;
    const nextMs = this.#recalledAtMs + RECALL_PAUSE_MS;
    if (this.#isSlow && this.#recallMs > 0) {
      if (this.#hasComeBack) return nowMs < nextMs ? nextMs : undefined;
      return nowMs < mayComeMs + RECALL_PAUSE_MS ? mayComeMs : undefined;
    }
    if (nowMs >= nextMs) return undefined;
    // What came back may have gone to others: then it may recall in its turn, once.
    const isNext = this.#recallMs > 0 && !this.#isRecalling(nowMs) && id !== this.#recalledFor;
    return isNext ? nextMs : mayComeMs;
  }

  #createHeadroom(nowMs: number): Headroom {
    return new Headroom(Math.max(REFUND_MS, REFUND_FILLS * this.#fillMs), nowMs);
  }

  #refill(nowMs: number): void {
    const { level, room, periodEndMs } = this.#free.refill(nowMs);
    this.#level = level;
    if (periodEndMs !== this.#periodEndMs) this.#turn(periodEndMs, nowMs);
    this.#freeze(0);
    this.#headroom.note(room, nowMs);
    this.#had *= Math.exp((this.#atMs - nowMs) / this.#memoryMs);
    this.#atMs = nowMs;
  }

  /** A budget has begun a new period: what sidecars hold may be spent in it. */
  #turn(periodEndMs: number, nowMs: number): void {
    this.#periodEndMs = periodEndMs;
    this.#periodSinceMs = nowMs;
    this.#free.take(this.#leased);
    this.#level -= this.#leased;
  }

  /** What sidecars hold, and the parts on which some may be living, are out of the owner's bucket. */
  #lend(nowMs: number): void {
    const { milliPerS, burst } = this.#limit.part;
    const parts = Math.min(1, this.#cutOffParts + this.#unheard);
    const away = parts < ROUNDING ? 0 : parts;
    const kept = Array.from(this.#leases.values(), ({ part }) => part).reduce(plus, NO_PART);
    const part = plus(kept, {
      milliPerS: away * milliPerS,
      burst: this.#leased + Math.ceil(away * burst),
    });
    const { level } = this.#free.refill(nowMs);
    this.#free.lend(part, this.#leased, nowMs);
    this.#level = this.#free.refill(nowMs).level;
    this.#freeze(level - this.#level);
    if (away < this.#away && this.#frozen > 0) this.#thaw(nowMs);
    if (away === 0) this.#frozen = 0;
    this.#away = away;
  }

  /** What is frozen is in the bucket still: what does not fit into it is lost. */
  #freeze(units: number): void {
    const room = this.#limit.part.burst - this.#leased - Math.max(0, this.#level);
    this.#frozen = Math.max(0, Math.min(this.#frozen + units, room));
  }

  /** Gives back what is frozen, but for what sidecars may have that still live on their parts. */
  #thaw(nowMs: number): void {
    let earned = this.#unheard * this.#limit.part.burst;
    for (const holder of this.#holders.values()) if (holder.isCutOff) earned += this.#earnedBy(holder, nowMs);
    const units = Math.floor(this.#frozen - earned);
    if (units > 0) this.#frozen -= this.#giveBack(units, nowMs);
  }

  /** What a sidecar that is cut off may have of its part. */
  #earnedBy({ part, cutOffAtMs }: Holder, nowMs: number): number {
    const { milliPerS, burst } = this.#limit.part;
    return Math.floor(part * Math.min(burst, (milliPerS * (nowMs - cutOffAtMs)) / 1e6));
  }

  /** Returns how much of it there was room for. */
  #giveBack(units: number, nowMs: number): number {
    const before = this.#level;
    this.#free.giveBack(units);
    this.#level = this.#free.refill(nowMs).level;
    return this.#level - before;
  }

  /** The first report of a sidecar to this owner. One that an earlier owner knew may live on its part. */
  #join(id: string, report: ShareReport, nowMs: number): Holder {
    const holder = new Holder(id, report, nowMs);
    this.#holders.set(id, holder);
    this.#unheard = Math.max(0, this.#unheard - report.part);
    holder.cutOffAtMs = nowMs - report.aloneMs;
    // What an earlier owner leased in this period is saved as used.
    if (this.#isBudget && report.periodEndMs !== this.#periodEndMs)
      this.#free.take(Math.max(0, report.level));
    this.#rejoin(holder, report, nowMs);
    return holder;
  }

  /** It may have lived on its part: it does so until it takes a new answer, and what was on its way to it is void. */
  #rejoin(holder: Holder, report: ShareReport, nowMs: number): void {
    holder.begin(report.session, report.part, Number.NEGATIVE_INFINITY);
    // A bucket that refills has done so meanwhile; a budget would lose it.
    if (this.#isBudget) this.#free.giveBack(holder.leasedTotal - report.leasedTotal);
    holder.leasedTotal = report.leasedTotal;
    this.#setPart(holder, report.part);
    this.#setCutOff(holder, report.part > 0, nowMs);
  }

  #count(holder: Holder, report: ShareReport, nowMs: number): number {
    const before = holder.report;
    const refunded = this.#refundable(report.refunded - before.refunded, report, nowMs);
    const back = report.returned - before.returned + refunded;
    holder.acknowledge(report.acked);
    this.#setCutOff(holder, holder.mayBeCutOff(nowMs), nowMs);
    if (!holder.isCutOff && holder.largestPart < holder.part) this.#setPart(holder, holder.largestPart);
    const spent = Math.max(0, spentOf(report) - spentOf(before));
    this.#countUse(holder, spent);
    holder.report = report;
    holder.mustAnswer = true;
    this.#setLeased(holder, holder.leasedTotal - report.leasedTotal + report.level);
    this.#lend(nowMs);
    if (back > 0) this.#cameBackAtMs = nowMs;
    // A silent one may be earning it again by now.
    const given = back > 0 && (this.#isBudget || !holder.isCutOff) ? this.#giveBack(back, nowMs) : 0;
    if (this.#away > 0) this.#freeze(back - given);
    return spent;
  }

  /** What the limit would still have of units that a call had set aside. */
  #refundable(units: number, { refundAgeMs }: ShareReport, nowMs: number): number {
    const sinceMs = nowMs - refundAgeMs;
    if (units <= 0) return 0;
    if (this.#isBudget) return sinceMs >= this.#periodSinceMs ? units : 0;
    return Math.floor(this.#headroom.refund(units, sinceMs));
  }

  /** What a sidecar may have spent of a budget without saying so. */
  #unsaidOf(holder: Holder): number {
    return Math.max(holder.report.largest, Math.ceil(this.#shareOf(holder) * UNREPORTED_PART));
  }

  #countUse(holder: Holder, units: number): void {
    holder.had += units;
    this.#had += units;
  }

  /** What a sidecar had lately and has now, as a part of all that the limit gives in that time. */
  #usedPart(holder: Holder, nowMs: number): number {
    holder.had *= Math.exp((holder.hadAtMs - nowMs) / this.#memoryMs);
    holder.hadAtMs = nowMs;
    const given = (this.#limit.part.milliPerS * this.#memoryMs) / 1e6;
    return Math.min(1, (holder.had + holder.leased) / Math.max(1, given));
  }

  /**
   * Without a queue, who had much leaves up to two fifths of the bucket to those who had less, but no more than comes back within a
   * minute: the last units of a slow limit are for whoever wants them. What the others hold already counts.
   */
  #keptFrom(holder: Holder, cost: number, nowMs: number): number {
    const { part, queues } = this.#limit;
    if (queues || this.#isBudget || this.#holders.size < 2) return 0;
    const most = Math.min(Math.max(0, (part.burst - cost) / 2), (part.milliPerS * KEPT_MS) / 1e6);
    // A bucket that began empty would give nothing until it had that much.
    const filled = Math.min(1, (nowMs - this.#emptyAtMs) / this.#fillMs);
    const kept = Math.min(0.4 * filled * part.burst * this.#usedPart(holder, nowMs) ** 0.25, most);
    return Math.max(0, Math.floor(kept - Math.max(0, this.#leased - holder.leased - part.burst / 5)));
  }

  /** Half by use, half alike for all. */
  #fairPart(holder: Holder, nowMs: number): number {
    this.#usedPart(holder, nowMs);
    const byUse = this.#had > 0 ? Math.min(1, holder.had / this.#had) : 0;
    return byUse / 2 + 0.5 / this.#holders.size;
  }

  /** What a sidecar should hold: its part of what is left, if that is enough for a call. */
  #shareOf(holder: Holder): number {
    const left = Math.max(0, this.#level) + this.#leased;
    const most = this.#isBudget
      ? LEAST_LEASED * left
      : Math.max(LEASED * left, LEAST_LEASED * this.#limit.part.burst);
    const share = Math.min(holder.part * most, this.#mostLost);
    return share >= Math.max(1, holder.report.typical) ? Math.floor(share) : 0;
  }

  /** What is on its way to a sidecar when the owner dies is lost: of a slow limit that must not be much. */
  get #mostLost(): number {
    const isSlow = this.#isSlow && !this.#isBudget;
    return isSlow ? (this.#limit.part.burst * UNREPORTED_PART) / 2 : Number.POSITIVE_INFINITY;
  }

  /** Below 0 it has spent more than it had: the bucket pays for that. */
  #setLeased(holder: Holder, leased: number): void {
    if (leased < 0) {
      holder.leasedTotal -= leased;
      this.#free.take(-leased);
    }
    this.#leased += Math.max(0, leased) - holder.leased;
    holder.leased = Math.max(0, leased);
  }

  #setPart(holder: Holder, part: number): void {
    this.#parts += part - holder.part;
    if (holder.isCutOff) this.#cutOffParts += part - holder.part;
    holder.part = part;
  }

  #setCutOff(holder: Holder, isCutOff: boolean, nowMs: number): void {
    if (isCutOff === holder.isCutOff) return;
    // It has had what came back to its part meanwhile.
    if (!isCutOff) this.#freeze(-this.#earnedBy(holder, nowMs));
    else holder.cutOffAtMs = Math.min(holder.cutOffAtMs, nowMs);
    holder.isCutOff = isCutOff;
    if (!isCutOff) holder.cutOffAtMs = Number.POSITIVE_INFINITY;
    this.#cutOffParts += isCutOff ? holder.part : -holder.part;
  }
}

/** What it has spent by now, less what it refilled by itself. */
function spentOf({ leasedTotal, returned, level }: ShareReport): number {
  return leasedTotal - returned - level;
}
