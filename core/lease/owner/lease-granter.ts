// Where a lease is granted: decides how much of one bucket each sidecar gets, when it gets it, and when it must return it.
//
// While the bucket is nearly full, sidecars hold most of it. As it empties, the units gather at the owner.

import type { Call } from '../../call/call.ts';
import type { ShareReport } from '../protocol/share-messages.ts';
import type { SharedLimit } from '../protocol/shared-limit.ts';
import type { FreeUnits } from './free-units.ts';
import { FEW_SIDECARS, type LimitShares } from './limit-shares.ts';
import { type Had, Parties, type PartySources } from './parties.ts';
import { HALF, type RateParts } from './rate-parts.ts';
import { Recall, recalledUpTo } from './recall.ts';
import { memoryMsOf, RecentUse } from './recent-use.ts';
import { deniedMs, keptForOthers, leasable } from './share-size.ts';
import { leasableInTurns, Turns } from './turns.ts';

/** No sidecar waits for a turn while the bucket is fuller than this. */
const NEARLY_FULL = 0.9;

/** For an answer that denies no calls in advance. */
export const NOT_DENIED = { deniedUnits: 0, denyMs: 0 };

/** What a reserve request can expect from one bucket. */
export type AskedUnits = {
  /** Units that the request must leave for sidecars that have had less. */
  readonly kept: number;
  /** Until this time, other sidecars may return the units that are missing. */
  readonly comesByMs: number;
  /** The sidecars that must be notified now to return their shares. */
  readonly recalled: readonly string[];
};

/** The owner's account of one sidecar's share. */
export type Holder = {
  readonly id: string;
  readonly use: RecentUse;
  /** The sidecar's last report. */
  report: ShareReport;
  /** All units ever leased to the sidecar, and those that it may still spend. */
  leasedTotal: number;
  leased: number;
  /** Goes into the sidecar's next answer. */
  denied: typeof NOT_DENIED;
};

/** What the granter needs to know of its bucket. `BucketShares` keeps it up to date. */
export interface BucketStatus {
  readonly free: FreeUnits;
  readonly of: LimitShares;
  readonly holders: ReadonlyMap<string, Holder>;
  /** The allowances by use. */
  readonly parts: RateParts;
  /** Units that all sidecars together may still spend. */
  readonly leased: number;
  /** Units not known to be spent. Sidecars may hold more if the limit was lowered or calls have overrun it. */
  readonly left: number;
  /** The largest sum of allowances by use that missing sidecars can have. */
  readonly unheardByUse: number;
  /** The sidecar's equal allowance plus its allowance by use. */
  partOf(id: string): number;
  isSilent(id: string): boolean;
}

/** Times are whole monotonic milliseconds. */
export class LeaseGranter {
  readonly #bucket: BucketStatus;
  readonly #recall = new Recall();
  readonly #use = new RecentUse();
  readonly #parties: Parties;
  /** Undefined unless sidecars take turns. */
  #turns: Turns | undefined;

  constructor(bucket: BucketStatus, weightOf: PartySources['weightOf']) {
    this.#bucket = bucket;
    this.#parties = new Parties({ weightOf, hadBy: (id, atMs) => this.#hadBy(id, atMs) });
  }

  /**
   * Grants a lease: returns the units to add to the sidecar's share, which the caller must book. Returns 0 while calls
   * wait for the bucket, the sidecar is disconnected, or its turn has not come.
   */
  grantLease(holder: Holder, nowMs: number): number {
    const { id } = holder;
    if (this.#recall.isOn(this.#limit, nowMs) || this.#bucket.free.isAwaited || this.#bucket.isSilent(id))
      return 0;
    if ((this.#turns?.waitMs(id, nowMs) ?? 0) > 0) return 0;
    const spare = this.#bucket.free.level - this.#keptFrom(holder, holder.report.typical, nowMs);
    const units = Math.min(this.#shareOf(holder, nowMs) - holder.leased, spare);
    if (units <= 0) return 0;
    this.#turns?.took(id, units);
    return units;
  }

  /** The units that the sidecar should hold now; 0 while its share is recalled. */
  targetShare(holder: Holder, nowMs: number): number {
    const isRecalled =
      this.#recall.isOn(this.#limit, nowMs) && this.#recall.reaches(this.#parties.weightOf(holder.id));
    return isRecalled ? 0 : this.#shareOf(holder, nowMs);
  }

  /** Grows the sidecar's allowance by use as far as the rate is free, and returns it. */
  grow(holder: Holder, nowMs: number): number {
    if (this.#limit.isBudget || this.#bucket.of.lacksPart(holder.id)) return 0;
    return this.#bucket.parts.grow(holder.id, this.#wantedPart(holder, nowMs), this.#bucket.unheardByUse);
  }

  /** How long the sidecar must wait for its turn; 0 for no wait. Schedules its next turn if it has none. */
  turnMs(holder: Holder, nowMs: number): number {
    const { id, report, use } = holder;
    const waitMs = this.#turns?.waitMs(id, nowMs) ?? 0;
    if (this.#turns === undefined || waitMs > 0) return waitMs;
    const limit = this.#limit;
    const much = Math.max(
      1.5 * report.typical,
      this.#use.units(limit, nowMs) / this.#bucket.holders.size / 2,
    );
    const units = Math.ceil(Math.max(1, report.typical, this.#shareOf(holder, nowMs)));
    const level = this.#bucket.free.level - this.#keptFrom(holder, units, nowMs);
    const slowness = this.#parties.slownessOf(id, nowMs);
    const isBusy = use.units(limit, nowMs) >= much;
    return this.#turns.next(
      id,
      { units, isBusy, level, room: this.#bucket.free.room, slowness },
      limit,
      nowMs,
    );
  }

  /** What a reserve request for `units` can expect. Recalls shares if the bucket lacks the units. */
  asked(id: string, units: number, nowMs: number): AskedUnits {
    const holder = this.#bucket.holders.get(id);
    // The sidecar itself may hold units, if a lease crossed the request on the way.
    const kept = holder === undefined ? 0 : Math.max(0, this.#keptFrom(holder, units, nowMs) - holder.leased);
    const missing = units - this.#bucket.free.level;
    if (this.#turns !== undefined) {
      if (holder !== undefined && missing + kept > 0) this.#turns.lacked(id);
      return { kept, comesByMs: nowMs, recalled: [] };
    }
    // The rest of a budget may be enough even for a call that requests more.
    const helps = missing > 0 && this.#bucket.leased >= (this.#limit.isBudget ? 1 : missing);
    const comesByMs = helps ? this.#recall.comesByMs(id, this.#limit, nowMs) : nowMs;
    if (comesByMs !== undefined) return { kept, comesByMs, recalled: [] };
    const holding = [...this.#bucket.holders.values()]
      .filter((other) => other.leased > 0 && !this.#bucket.isSilent(other.id))
      .map((other) => ({ id: other.id, leased: other.leased, weight: this.#parties.weightOf(other.id) }));
    const upTo = recalledUpTo(this.#limit, holding, missing + kept);
    const recalled = holding
      .filter(({ weight }) => weight <= upTo)
      .slice(0, this.#limit.isSlow ? undefined : 4 * FEW_SIDECARS)
      .map((other) => other.id);
    return {
      kept,
      comesByMs: recalled.length === 0 ? nowMs : this.#recall.begin(id, this.#limit, upTo, nowMs),
      recalled,
    };
  }

  /** Recalls all shares. Returns false if no connected sidecar holds any units. */
  recallAll(nowMs: number): boolean {
    const isHeld = [...this.#bucket.holders.values()].some(
      ({ id, leased }) => leased > 0 && !this.#bucket.isSilent(id),
    );
    if (isHeld) this.#recall.begin('', this.#limit, Number.POSITIVE_INFINITY, nowMs);
    return isHeld;
  }

  /** Counts the units of a granted reserve request. */
  granted(id: string, units: number, nowMs: number): void {
    if (this.#bucket.holders.has(id)) this.#turns?.took(id, units);
    this.countUse(id, units, nowMs);
  }

  /** After a denial caused by this bucket, lets the sidecar deny such calls by itself until its share has refilled. */
  denied(id: string, units: number, nowMs: number): void {
    const holder = this.#bucket.holders.get(id);
    const limit = this.#limit;
    if (holder === undefined || limit.queues || limit.perMs === 0 || this.#turns !== undefined) return;
    const missing = units - Math.max(0, this.#bucket.free.level);
    if (units === 0 || missing + this.#keptFrom(holder, units, nowMs) <= 0) return;
    const part = Math.max(this.#bucket.partOf(id), this.#toPart(this.#hadBy(id, nowMs).units));
    const share = Math.max(units, this.#shareOf(holder, nowMs));
    holder.denied = { deniedUnits: units, denyMs: deniedMs(limit, { missing, share, part }) };
  }

  /** See `Parties.note`. */
  note(id: string, call: Call, isAsked: boolean): void {
    if (this.#bucket.holders.has(id)) this.#parties.note(id, call, isAsked);
  }

  /** Have recent calls used less than half of the rate, as far as this owner knows? */
  isLight(nowMs: number): boolean {
    const limit = this.#limit;
    return limit.isBudget || 2 * this.#use.units(limit, nowMs) < limit.perMs * memoryMsOf(limit);
  }

  /** Call this for each share report, before it is booked. */
  reported(id: string, nowMs: number): void {
    this.#beginOrEndTurns(nowMs);
    // The sidecar may have been given a long wait, behind others that no longer want anything.
    if (this.#bucket.free.level > NEARLY_FULL * (this.#bucket.free.level + this.#bucket.free.room))
      this.#turns?.forget(id);
  }

  /** Adds units to the recent use of the sidecar and of the bucket. */
  countUse(id: string, units: number, nowMs: number): void {
    this.#bucket.holders.get(id)?.use.add(units, this.#limit, nowMs);
    this.#use.add(units, this.#limit, nowMs);
  }

  /** Counts units that the sidecar has returned. */
  returned(id: string, units: number, nowMs: number): void {
    this.#turns?.took(id, -units);
    if (units > 0) this.#recall.cameBack(nowMs);
  }

  /** Forgets a sidecar whose share has ended. */
  forget(holder: Holder, nowMs: number): void {
    this.#parties.forget(holder.id);
    this.#turns?.forget(holder.id);
    this.#use.add(-holder.use.units(this.#limit, nowMs), this.#limit, nowMs);
  }

  /** Cancels all turns, because the limit has changed. */
  endTurns(): void {
    this.#turns = undefined;
  }

  get #limit(): SharedLimit {
    return this.#bucket.of.limit;
  }

  /** The units that a sidecar should hold: its fraction of the leasable units, or 0 if that is less than one call. */
  #shareOf(holder: Holder, nowMs: number): number {
    const part = this.#limit.isBudget
      ? HALF / this.#bucket.holders.size + this.#wantedPart(holder, nowMs)
      : this.#bucket.of.parts.partOf(holder.id) + this.grow(holder, nowMs);
    const share =
      part * (this.#turns ? leasableInTurns(this.#limit) : leasable(this.#limit, this.#bucket.left));
    return share >= Math.max(1, holder.report.typical) ? Math.floor(share) : 0;
  }

  #keptFrom(holder: Holder, units: number, nowMs: number): number {
    const takesTurns = this.#turns !== undefined;
    if (this.#bucket.holders.size < 2 || (this.#limit.queues && !takesTurns)) return 0;
    const usedPart = this.#toPart(this.#parties.countedUnits(holder.id, nowMs));
    const refilledMs = nowMs - this.#bucket.of.emptyAtMs;
    const othersHold = takesTurns ? 0 : this.#bucket.leased - holder.leased;
    const kept = keptForOthers(this.#limit, { units, usedPart, othersHold, refilledMs });
    // During turns, the busiest sidecars hold most of the bucket. So scale by the fraction that is not leased.
    return takesTurns ? Math.floor(kept * Math.max(0, 1 - this.#bucket.leased / this.#limit.burst)) : kept;
  }

  /** The allowance by use that the sidecar's recent use entitles it to. */
  #wantedPart({ use }: Holder, nowMs: number): number {
    const all = this.#use.units(this.#limit, nowMs);
    return (
      HALF * (all > 0 ? Math.min(1, use.units(this.#limit, nowMs) / all) : 1 / this.#bucket.holders.size)
    );
  }

  /**
   * Turns begin when a crowded bucket is more than half empty. They end when no sidecar has had to wait for a while.
   */
  #beginOrEndTurns(nowMs: number): void {
    const isCrowded =
      this.#bucket.of.isCrowded && this.#bucket.holders.size > FEW_SIDECARS && this.#limit.perMs > 0;
    if (isCrowded && this.#bucket.free.level < this.#bucket.free.room) this.#turns ??= new Turns(nowMs);
    else if (this.#turns?.isOver(nowMs)) this.#turns = undefined;
  }

  #hadBy(id: string, nowMs: number): Had {
    const { use, leased, report } = this.#bucket.holders.get(id) as Holder;
    return { units: use.units(this.#limit, nowMs) + leased, typical: report.typical };
  }

  /** Units as a fraction of what the limit refills in the time over which use is averaged. */
  #toPart(units: number): number {
    return Math.min(1, units / Math.max(1, this.#limit.perMs * memoryMsOf(this.#limit)));
  }
}
