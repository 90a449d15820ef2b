// The owner's accounts of one shared bucket: what each sidecar holds, has spent and has returned.
//
// While the bucket is nearly full, sidecars hold most of it. As it empties, the units gather at the owner.

import type { Call } from '../../call/call.ts';
import type { BucketPart } from '../protocol/old-lease-messages.ts';
import { type ShareAnswer, type ShareReport, spentOf, UNREPORTED_PART } from '../protocol/share-messages.ts';
import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import { FallbackParts, NO_FALLBACK_PARTS } from './fallback-parts.ts';
import { type FreeUnits, NOTHING_ELSEWHERE } from './free-units.ts';
import { Headroom } from './headroom.ts';
import { Inheritance } from './inheritance.ts';
import { FEW_SIDECARS, type LimitShares } from './limit-shares.ts';
import { OldLeases } from './old-leases.ts';
import { type Had, Parties, type PartySources } from './parties.ts';
import { HALF, RateParts } from './rate-parts.ts';
import { Recall, recalledUpTo } from './recall.ts';
import { memoryMsOf, RecentUse } from './recent-use.ts';
import { deniedMs, heldBeside, keptForOthers, leasable } from './share-size.ts';
import { leasableInTurns, Turns } from './turns.ts';

/** A call can get a refund for at least this long after it was allowed. */
const REFUND_MS = 60_000;

/**
 * A sidecar spends a budget without reporting only 2 s after it counts as disconnected. This is that, less clock drift.
 */
const BUDGET_MARGIN_MS = 1_900;

/** No sidecar waits for a turn while the bucket is fuller than this. */
const NEARLY_FULL = 0.9;

const NOT_DENIED = { deniedUnits: 0, denyMs: 0 };

/** What a reserve request can expect from one bucket. */
export type AskedUnits = {
  /** Units that the request must leave for sidecars that have had less. */
  readonly kept: number;
  /** Until this time, other sidecars may return the units that are missing. */
  readonly comesByMs: number;
  /** The sidecars that must be notified now to return their shares. */
  readonly recalled: readonly string[];
};

/** What one sidecar may use of the bucket without the owner, and the demand of its calls. */
export type Holding = { readonly part: BucketPart; readonly demandMilliPerS: number };

/** `process`: a new process may resume the sidecar's saved state. `for good`: its pod or machine is gone. */
export type Death = 'process' | 'for good';

type Holder = {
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

/** Sidecar ids are any strings that the owner chooses. Times are whole monotonic milliseconds. */
export class BucketShares {
  readonly free: FreeUnits;
  readonly of: LimitShares;
  readonly #holders = new Map<string, Holder>();
  /** The allowances by use. For a budget all are 0, and only show which sidecars are disconnected. */
  readonly #parts = new RateParts();
  readonly #leases = new OldLeases();
  readonly #recall = new Recall();
  readonly #use = new RecentUse();
  readonly #parties: Parties;
  /** Undefined unless sidecars take turns. */
  #turns: Turns | undefined;
  #headroom: Headroom;
  /** Units that all sidecars together may still spend. */
  #leased = 0;
  readonly #begunMs: number;
  readonly #inheritance: Inheritance;
  /** The sum of the allowances by use that sidecars have reported from earlier owners. */
  #heardPart = 0;
  /** The sum of the allowances that may be in use, as last set aside. */
  #asidePart = 0;
  /** The current period of a budget. */
  #period: { readonly endMs: number; readonly sinceMs: number };

  constructor(of: LimitShares, free: FreeUnits, weightOf: PartySources['weightOf'], nowMs: number) {
    this.#parties = new Parties({ weightOf, hadBy: (id, atMs) => this.#hadBy(id, atMs) });
    this.of = of;
    this.free = free;
    this.#begunMs = nowMs;
    this.#period = { endMs: free.periodEndMs, sinceMs: Number.NEGATIVE_INFINITY };
    this.#headroom = this.#createHeadroom(nowMs);
    free.refill(nowMs);
    this.#inheritance = new Inheritance(Math.max(0, free.room - of.lostUnits(nowMs)));
    free.take(Math.min(of.lostUnits(nowMs) - free.room, free.level));
    this.#update(0, nowMs);
  }

  /** Is less than half of the limit in use, both of its rate and of its burst? */
  isCalm(nowMs: number): boolean {
    this.free.refill(nowMs);
    return this.isLight(nowMs) && 2 * this.#left > this.#limit.burst;
  }

  /** Have recent calls used less than half of the rate, as far as this owner knows? */
  isLight(nowMs: number): boolean {
    const limit = this.#limit;
    return limit.isBudget || 2 * this.#use.units(limit, nowMs) < limit.perMs * memoryMsOf(limit);
  }

  /** What a sidecar holds and uses; undefined if it has no share. */
  holdingOf(id: string, nowMs: number): Holding | undefined {
    const holder = this.#holders.get(id);
    if (holder === undefined) return undefined;
    const limit = this.#limit;
    const part = { milliPerS: Math.floor(1e6 * this.#partOf(id) * limit.perMs), burst: holder.leased };
    return { part, demandMilliPerS: Math.round((1e6 * holder.use.units(limit, nowMs)) / memoryMsOf(limit)) };
  }

  /** Call this after the limit's numbers have changed. */
  reshape(nowMs: number): void {
    this.#headroom = this.#createHeadroom(nowMs);
    this.#turns = undefined;
    this.#update(0, nowMs);
  }

  /** Applies a sidecar's report. Returns the units that its calls have used since the last one. */
  report(id: string, report: ShareReport, nowMs: number): number {
    const number = this.#holders.get(id)?.report.bucket ?? report.bucket;
    // The last report of a closed share has arrived after the first report of the next share.
    if (report.bucket < number) {
      this.charge(report.refilled - report.refilledKnown - report.level, nowMs);
      return 0;
    }
    if (report.bucket > number) this.gone(id, 'for good', nowMs);
    this.#refill(nowMs);
    const holder = this.#holders.get(id) ?? this.#join(id, report, nowMs);
    if (report.session < holder.report.session) return 0;
    this.of.countReport(nowMs);
    this.#beginOrEndTurns(nowMs);
    // The sidecar may have been given a long wait, behind others that no longer want anything.
    if (this.free.level > NEARLY_FULL * (this.free.level + this.free.room)) this.#turns?.forget(id);
    return this.#count(holder, report, nowMs);
  }

  /** See `Parties.note`. */
  note(id: string, call: Call, isAsked: boolean): void {
    if (this.#holders.has(id)) this.#parties.note(id, call, isAsked);
  }

  /** Tops up the sidecar's share with the units that `LeaseGranter` grants. */
  lease(id: string, nowMs: number): void {
    const holder = this.#holders.get(id);
    if (holder === undefined) return;
    this.#refill(nowMs);
    if (this.#recall.isOn(this.#limit, nowMs) || this.free.isAwaited || this.#isSilent(id)) return;
    if ((this.#turns?.waitMs(id, nowMs) ?? 0) > 0) return;
    const spare = this.free.level - this.#keptFrom(holder, holder.report.typical, nowMs);
    const units = Math.min(this.#shareOf(holder, nowMs) - holder.leased, spare);
    if (units <= 0) return;
    this.free.take(units);
    this.#turns?.took(id, units);
    holder.leasedTotal += units;
    this.#setLeased(holder, holder.leased + units);
    this.#update(0, nowMs);
  }

  /** Builds the next answer to the sidecar; undefined if it has no share. */
  answer(id: string, nowMs: number): ShareAnswer | undefined {
    const holder = this.#holders.get(id);
    if (holder === undefined) return undefined;
    this.#refill(nowMs);
    const { report, denied } = holder;
    holder.denied = NOT_DENIED;
    const isRecalled =
      this.#recall.isOn(this.#limit, nowMs) && this.#recall.reaches(this.#parties.weightOf(id));
    const goodMs = this.of.goodMs(report.isIdle);
    const { session, number, part } = this.#parts.answer(id, this.#grow(holder, nowMs), goodMs, nowMs);
    return {
      bucket: report.bucket,
      session,
      number,
      part,
      goodMs,
      asOf: report.seq,
      leasedTotal: holder.leasedTotal,
      share: isRecalled ? 0 : this.#shareOf(holder, nowMs),
      isCalm: this.isCalm(nowMs),
      periodEndMs: this.#period.endMs,
      elsewhere: Math.max(0, this.#left - holder.leased),
      deniedUnits: denied.deniedUnits,
      denyMs: denied.denyMs,
      turnMs: this.#turnMs(holder, nowMs),
    };
  }

  /** Call this before a reserve request of the sidecar is decided. Recalls shares if the bucket lacks the units. */
  asked(id: string, units: number, nowMs: number): AskedUnits {
    this.#refill(nowMs);
    this.of.countReport(nowMs);
    const holder = this.#holders.get(id);
    // The sidecar itself may hold units, if a lease crossed the request on the way.
    const kept = holder === undefined ? 0 : Math.max(0, this.#keptFrom(holder, units, nowMs) - holder.leased);
    const missing = units - this.free.level;
    if (this.#turns !== undefined) {
      if (holder !== undefined && missing + kept > 0) this.#turns.lacked(id);
      return { kept, comesByMs: nowMs, recalled: [] };
    }
    // The rest of a budget may be enough even for a call that requests more.
    const helps = missing > 0 && this.#leased >= (this.#limit.isBudget ? 1 : missing);
    const comesByMs = helps ? this.#recall.comesByMs(id, this.#limit, nowMs) : nowMs;
    if (comesByMs !== undefined) return { kept, comesByMs, recalled: [] };
    const holding = [...this.#holders.values()]
      .filter((other) => other.leased > 0 && !this.#isSilent(other.id))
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
    const isHeld = [...this.#holders.values()].some(({ id, leased }) => leased > 0 && !this.#isSilent(id));
    if (isHeld) this.#recall.begin('', this.#limit, Number.POSITIVE_INFINITY, nowMs);
    return isHeld;
  }

  /** The sidecars that have a share. */
  get holders(): Iterable<string> {
    return this.#holders.keys();
  }

  /** Counts the units of a granted reserve request. */
  granted(id: string, units: number, nowMs: number): void {
    if (this.#holders.has(id)) this.#turns?.took(id, units);
    this.#countUse(id, units, nowMs);
  }

  /** After a denial caused by this bucket, lets the sidecar deny such calls by itself until its share has refilled. */
  denied(id: string, units: number, nowMs: number): void {
    const holder = this.#holders.get(id);
    const limit = this.#limit;
    if (holder === undefined || limit.queues || limit.perMs === 0 || this.#turns !== undefined) return;
    const missing = units - Math.max(0, this.free.level);
    if (units === 0 || missing + this.#keptFrom(holder, units, nowMs) <= 0) return;
    const part = Math.max(this.#partOf(id), this.#toPart(this.#hadBy(id, nowMs).units));
    const share = Math.max(units, this.#shareOf(holder, nowMs));
    holder.denied = { deniedUnits: units, denyMs: deniedMs(limit, { missing, share, part }) };
  }

  /** Counts a timed lease that a sidecar of an earlier version still has from an earlier owner. */
  keep(id: string, part: BucketPart, nowMs: number): void {
    this.#leases.keep(id, part, nowMs);
    this.#update(0, nowMs);
  }

  /** Charges units that may have been spent and will never be reported. */
  charge(units: number, nowMs: number): void {
    this.free.refill(nowMs);
    this.free.take(units);
  }

  /** Sets aside the allowances of sidecars that are now disconnected. Call it several times a second. */
  sweep(nowMs: number): void {
    this.#parts.sweep(nowMs);
    if (this.#leases.sweep(nowMs)) this.#update(0, nowMs);
    // There are thousands of buckets, and nearly all of them are unchanged.
    const isTurn = this.#limit.isBudget && this.free.periodEndMs !== this.#period.endMs;
    if (isTurn || this.#silentPart !== this.#asidePart || (this.#asidePart > 0 && this.free.isAwaited))
      this.#refill(nowMs);
  }

  /** Closes these accounts if they hold nothing that new ones would lack. Returns whether it did. */
  close(nowMs: number): boolean {
    if (this.#holders.size > 0 || !this.#leases.isEmpty) return false;
    this.#refill(nowMs);
    if (this.#asidePart > 0 && this.free.room > 0) return false;
    this.free.update(NOTHING_ELSEWHERE, 0, nowMs);
    return true;
  }

  /** Settles the share of a sidecar that is certainly dead. */
  gone(id: string, death: Death, nowMs: number): void {
    const holder = this.#holders.get(id);
    if (holder === undefined) return;
    this.#refill(nowMs);
    const silent = this.#parts.silentPartOf(id);
    if (silent !== undefined)
      this.free.take(Math.round(silent.part * refilledIn(this.#limit, nowMs - silent.sinceMs)));
    const unsaid = Math.ceil(Math.max(holder.report.largest, holder.leased * UNREPORTED_PART));
    const mayBeCutOff =
      silent !== undefined && (holder.report.acked === 0 || nowMs >= silent.sinceMs + BUDGET_MARGIN_MS);
    const mayGoOn = holder.report.persists && death !== 'for good';
    // Only a budget gets units back. A rate refills by itself.
    const returned =
      this.#limit.isBudget && !mayBeCutOff && !mayGoOn ? Math.max(0, holder.leased - unsaid) : 0;
    this.#remove(holder, nowMs);
    this.#update(returned, nowMs);
  }

  get #limit(): SharedLimit {
    return this.of.limit;
  }

  /** Units not known to be spent. Sidecars may hold more if the limit was lowered or calls have overrun it. */
  get #left(): number {
    return Math.max(0, Math.min(this.#limit.burst, this.free.level + this.free.aside + this.#leased));
  }

  get #unheardPart(): number {
    return this.of.unheardEqual + this.of.unheardByUse(this.#heardPart);
  }

  get #silentPart(): number {
    return this.of.parts.silent.part + this.#parts.silent.part + this.#unheardPart;
  }

  #partOf(id: string): number {
    return this.of.parts.partOf(id) + this.#parts.partOf(id);
  }

  #isSilent(id: string): boolean {
    return this.#parts.silentPartOf(id) !== undefined;
  }

  #createHeadroom(nowMs: number): Headroom {
    return new Headroom(Math.max(REFUND_MS, memoryMsOf(this.#limit)), nowMs);
  }

  #refill(nowMs: number): void {
    this.of.parts.sweep(nowMs);
    this.#parts.sweep(nowMs);
    this.free.refill(nowMs);
    if (this.#asidePart + this.#silentPart > 0) this.#update(0, nowMs);
    if (this.free.periodEndMs !== this.#period.endMs) {
      // Sidecars may spend their shares of a budget in the new period, so charge them again.
      this.#period = { endMs: this.free.periodEndMs, sinceMs: nowMs };
      this.free.take(this.#leased);
    }
    this.#headroom.note(this.free.room, nowMs);
  }

  #update(returned: number, nowMs: number): void {
    const part = this.#unheardPart;
    const sinceMs = this.of.unheardSinceMs(nowMs);
    const unheard = part === 0 ? NO_FALLBACK_PARTS : new FallbackParts([{ part, sinceMs }]);
    const heldAt = (atMs: number): number => Math.floor(part * heldBeside(this.#limit, atMs - sinceMs));
    this.#asidePart = this.#silentPart;
    const elsewhere = {
      leased: this.#leased - this.#countedTwice(nowMs),
      silent: [this.of.parts.silent, this.#parts.silent, unheard],
      unheard: {
        held: heldAt(nowMs),
        surplus: Math.max(0, heldAt(this.#begunMs) - this.#inheritance.roomLeft),
      },
      leases: this.#leases.sum,
    };
    this.free.update(elsewhere, returned, nowMs);
  }

  /**
   * Units counted both as leased and as refilled. A disconnected sidecar keeps both in one bucket, sized by its
   * allowance.
   */
  #countedTwice(nowMs: number): number {
    let units = 0;
    if (this.#parts.silentIds.size > FEW_SIDECARS) return units;
    for (const id of this.#parts.silentIds.keys()) {
      const silent = new FallbackParts(
        [this.#parts.silentPartOf(id) ?? [], this.of.parts.silentPartOf(id) ?? []].flat(),
      );
      const refilled = silent.refilled(this.#limit, nowMs);
      const room = this.#partOf(id) * this.#limit.burst - (this.#holders.get(id)?.leased ?? 0);
      units += Math.max(0, refilled - Math.max(0, room));
    }
    return Math.floor(units);
  }

  /** Handles the first report of a share to this owner. The share may hold units from an earlier owner. */
  #join(id: string, report: ShareReport, nowMs: number): Holder {
    const { leasedTotal, refilledKnown, spentUnknown } = report;
    const held = Math.max(0, report.level);
    const holder = {
      id,
      use: new RecentUse(),
      report: { ...report, refilled: refilledKnown },
      leasedTotal,
      leased: 0,
      denied: NOT_DENIED,
    };
    this.#holders.set(id, holder);
    const sinceMs = this.of.parts.silentPartOf(id)?.sinceMs ?? this.of.unheardSinceMs(nowMs);
    this.#parts.report(id, report, report.part + held > 0 ? sinceMs : undefined, nowMs);
    this.#heardPart += report.part;
    this.#setLeased(holder, held);
    if (!this.#limit.isBudget) this.free.take(this.#inheritance.join(id, held + spentUnknown));
    // Units that an earlier owner leased in this period are already saved as used.
    else if (report.periodEndMs !== this.#period.endMs) this.free.take(held + spentUnknown);
    if (held + spentUnknown > 0 && this.#inheritance.roomLeft === 0) this.free.roundDown();
    return holder;
  }

  #count(holder: Holder, report: ShareReport, nowMs: number): number {
    const { id, report: before } = holder;
    // A lease that was in flight to an earlier session never takes effect.
    const isVoid = report.session > before.session || report.isOver;
    const unreceived = isVoid ? holder.leasedTotal - report.leasedTotal : 0;
    holder.leasedTotal -= unreceived;
    const refunded = this.#refundable(report.refunded - before.refunded, report, nowMs);
    const back = Math.max(0, report.returned - before.returned + refunded + unreceived);
    const refilled = this.#chargeable(id, report.refilled - before.refilled, nowMs);
    if (refilled > 0 || report.acked > 0)
      this.free.take(this.#inheritance.settle(id, refilled, Math.ceil(this.#partOf(id) * this.#limit.burst)));
    this.#parts.report(id, report, nowMs, nowMs);
    const spent = Math.max(0, spentOf(report) - spentOf(before));
    this.#countUse(id, spent, nowMs);
    this.#turns?.took(id, -back);
    holder.report = report;
    this.#setLeased(holder, holder.leasedTotal - report.leasedTotal + report.level);
    if (report.isOver) this.#remove(holder, nowMs);
    this.#update(back, nowMs);
    if (back > 0) this.#recall.cameBack(nowMs);
    return spent;
  }

  #countUse(id: string, units: number, nowMs: number): void {
    this.#holders.get(id)?.use.add(units, this.#limit, nowMs);
    this.#use.add(units, this.#limit, nowMs);
  }

  /**
   * Turns begin when a crowded bucket is more than half empty. They end when no sidecar has had to wait for a while.
   */
  #beginOrEndTurns(nowMs: number): void {
    const isCrowded = this.of.isCrowded && this.#holders.size > FEW_SIDECARS && this.#limit.perMs > 0;
    if (isCrowded && this.free.level < this.free.room) this.#turns ??= new Turns(nowMs);
    else if (this.#turns?.isOver(nowMs)) this.#turns = undefined;
  }

  #turnMs(holder: Holder, nowMs: number): number {
    const { id, report, use } = holder;
    const waitMs = this.#turns?.waitMs(id, nowMs) ?? 0;
    if (this.#turns === undefined || waitMs > 0) return waitMs;
    const limit = this.#limit;
    const much = Math.max(1.5 * report.typical, this.#use.units(limit, nowMs) / this.#holders.size / 2);
    const units = Math.ceil(Math.max(1, report.typical, this.#shareOf(holder, nowMs)));
    const level = this.free.level - this.#keptFrom(holder, units, nowMs);
    const slowness = this.#parties.slownessOf(id, nowMs);
    const isBusy = use.units(limit, nowMs) >= much;
    return this.#turns.next(id, { units, isBusy, level, room: this.free.room, slowness }, limit, nowMs);
  }

  #remove(holder: Holder, nowMs: number): void {
    this.#inheritance.leave(holder.id, holder.leased);
    this.#setLeased(holder, 0);
    this.#parts.remove(holder.id);
    this.#parties.forget(holder.id);
    this.#turns?.forget(holder.id);
    this.#use.add(-holder.use.units(this.#limit, nowMs), this.#limit, nowMs);
    this.#holders.delete(holder.id);
  }

  /** How many of a sidecar's refilled units to charge. A bucket that started empty has paid for all earlier ones. */
  #chargeable(id: string, units: number, nowMs: number): number {
    const ms = nowMs - this.of.emptyAtMs;
    return ms >= this.#limit.fillMs
      ? units
      : Math.min(units, Math.ceil(this.#partOf(id) * refilledIn(this.#limit, ms)));
  }

  /** How many refunded units the bucket would still have if the call had never reserved them. */
  #refundable(units: number, { refundAgeMs }: ShareReport, nowMs: number): number {
    const sinceMs = nowMs - refundAgeMs;
    if (units <= 0) return 0;
    if (this.#limit.isBudget) return sinceMs >= this.#period.sinceMs ? units : 0;
    return Math.floor(this.#headroom.refund(units, sinceMs));
  }

  #hadBy(id: string, nowMs: number): Had {
    const { use, leased, report } = this.#holders.get(id) as Holder;
    return { units: use.units(this.#limit, nowMs) + leased, typical: report.typical };
  }

  /** Units as a fraction of what the limit refills in the time over which use is averaged. */
  #toPart(units: number): number {
    return Math.min(1, units / Math.max(1, this.#limit.perMs * memoryMsOf(this.#limit)));
  }

  #keptFrom(holder: Holder, units: number, nowMs: number): number {
    const takesTurns = this.#turns !== undefined;
    if (this.#holders.size < 2 || (this.#limit.queues && !takesTurns)) return 0;
    const usedPart = this.#toPart(this.#parties.countedUnits(holder.id, nowMs));
    const refilledMs = nowMs - this.of.emptyAtMs;
    const othersHold = takesTurns ? 0 : this.#leased - holder.leased;
    const kept = keptForOthers(this.#limit, { units, usedPart, othersHold, refilledMs });
    // During turns, the busiest sidecars hold most of the bucket. So scale by the fraction that is not leased.
    return takesTurns ? Math.floor(kept * Math.max(0, 1 - this.#leased / this.#limit.burst)) : kept;
  }

  /** The allowance by use that the sidecar's recent use entitles it to. */
  #wantedPart({ use }: Holder, nowMs: number): number {
    const all = this.#use.units(this.#limit, nowMs);
    return HALF * (all > 0 ? Math.min(1, use.units(this.#limit, nowMs) / all) : 1 / this.#holders.size);
  }

  /** Grows the sidecar's allowance by use as far as the rate is free, and returns it. */
  #grow(holder: Holder, nowMs: number): number {
    if (this.#limit.isBudget || this.of.lacksPart(holder.id)) return 0;
    return this.#parts.grow(
      holder.id,
      this.#wantedPart(holder, nowMs),
      this.of.unheardByUse(this.#heardPart),
    );
  }

  /** The units that a sidecar should hold: its fraction of the leasable units, or 0 if that is less than one call. */
  #shareOf(holder: Holder, nowMs: number): number {
    const part = this.#limit.isBudget
      ? HALF / this.#holders.size + this.#wantedPart(holder, nowMs)
      : this.of.parts.partOf(holder.id) + this.#grow(holder, nowMs);
    const share = part * (this.#turns ? leasableInTurns(this.#limit) : leasable(this.#limit, this.#left));
    return share >= Math.max(1, holder.report.typical) ? Math.floor(share) : 0;
  }

  /** A negative `leased` means that the sidecar overspent. The owner's bucket pays the debt. */
  #setLeased(holder: Holder, leased: number): void {
    holder.leasedTotal += Math.max(0, -leased);
    this.free.take(-leased);
    this.#leased += Math.max(0, leased) - holder.leased;
    holder.leased = Math.max(0, leased);
  }
}
