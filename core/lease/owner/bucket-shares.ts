// One bucket that sidecars share, at its owner: what each of them holds. So a limit spreads out while it is loose, and gathers here as it
// gets tight.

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

/** A call gives something back for at least so long after it was allowed. */
const REFUND_MS = 60_000;

/** A sidecar spends a budget unreported only 2 s after it counts as silent, less what clocks differ. */
const BUDGET_MARGIN_MS = 1_900;

/** Nobody waits for a turn at a bucket that is so full. */
const NEARLY_FULL = 0.9;

const NOT_DENIED = { deniedUnits: 0, denyMs: 0 };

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

/** process: another one may start in its place, with what it has kept. for good: its pod or machine is gone. */
export type Death = 'process' | 'for good';

type Holder = {
  readonly id: string;
  readonly use: RecentUse;
  /** Its last one. */
  report: ShareReport;
  /** All that was leased to it, ever, and what of that it may still spend. */
  leasedTotal: number;
  leased: number;
  /** For its next answer. */
  denied: typeof NOT_DENIED;
};

/** Sidecars are named as the owner likes. Time is whole monotonic milliseconds. */
export class BucketShares {
  readonly free: FreeUnits;
  readonly of: LimitShares;
  readonly #holders = new Map<string, Holder>();
  /** Those that go by use. Of a budget all are 0, and say only who is silent. */
  readonly #parts = new RateParts();
  readonly #leases = new OldLeases();
  readonly #recall = new Recall();
  readonly #use = new RecentUse();
  readonly #parties: Parties;
  /** Undefined unless sidecars take turns. */
  #turns: Turns | undefined;
  #headroom: Headroom;
  /** What all sidecars may still spend. */
  #leased = 0;
  readonly #begunMs: number;
  readonly #inheritance: Inheritance;
  /** The parts by use that sidecars had of earlier owners. */
  #heardPart = 0;
  /** All parts on which sidecars may be living, as they were set aside last. */
  #asidePart = 0;
  /** Of a budget. */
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

  /** Is less than half of it in use? */
  isCalm(nowMs: number): boolean {
    this.free.refill(nowMs);
    return this.isLight(nowMs) && 2 * this.#left > this.#limit.burst;
  }

  /** Have calls lately used less than half of its rate, as far as this owner has seen? */
  isLight(nowMs: number): boolean {
    const limit = this.#limit;
    return limit.isBudget || 2 * this.#use.units(limit, nowMs) < limit.perMs * memoryMsOf(limit);
  }

  /** What a sidecar holds, and what it uses; undefined for one that is not known. */
  holdingOf(id: string, nowMs: number): Holding | undefined {
    const holder = this.#holders.get(id);
    if (holder === undefined) return undefined;
    const limit = this.#limit;
    const part = { milliPerS: Math.floor(1e6 * this.#partOf(id) * limit.perMs), burst: holder.leased };
    return { part, demandMilliPerS: Math.round((1e6 * holder.use.units(limit, nowMs)) / memoryMsOf(limit)) };
  }

  /** The limit may have other numbers. */
  reshape(nowMs: number): void {
    this.#headroom = this.#createHeadroom(nowMs);
    this.#turns = undefined;
    this.#update(0, nowMs);
  }

  /** Returns the units that calls have used there since the last report. */
  report(id: string, report: ShareReport, nowMs: number): number {
    const number = this.#holders.get(id)?.report.bucket ?? report.bucket;
    // The end of a share was overtaken by the next one.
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
    // One that had much may have been told to wait for long, behind others that want nothing any more.
    if (this.free.level > NEARLY_FULL * (this.free.level + this.free.room)) this.#turns?.forget(id);
    return this.#count(holder, report, nowMs);
  }

  /** See `Parties.note`. */
  note(id: string, call: Call, isAsked: boolean): void {
    if (this.#holders.has(id)) this.#parties.note(id, call, isAsked);
  }

  /** Leases to the sidecar what it should hold, as far as it is there and no call waits for it. Nothing to one that is silent. */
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

  /** What the sidecar is to hold; undefined for one that is not known. */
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

  /** A call of this sidecar is about to ask for units of the owner's bucket. */
  asked(id: string, units: number, nowMs: number): AskedUnits {
    this.#refill(nowMs);
    this.of.countReport(nowMs);
    const holder = this.#holders.get(id);
    // Its own sidecar holds something where a lease and the question have crossed.
    const kept = holder === undefined ? 0 : Math.max(0, this.#keptFrom(holder, units, nowMs) - holder.leased);
    const missing = units - this.free.level;
    if (this.#turns !== undefined) {
      if (holder !== undefined && missing + kept > 0) this.#turns.lacked(id);
      return { kept, comesByMs: nowMs, recalled: [] };
    }
    // The end of a budget may be enough for a call that asks for more.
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

  /** All that sidecars hold is called back. False where none that can hear it holds anything. */
  recallAll(nowMs: number): boolean {
    const isHeld = [...this.#holders.values()].some(({ id, leased }) => leased > 0 && !this.#isSilent(id));
    if (isHeld) this.#recall.begin('', this.#limit, Number.POSITIVE_INFINITY, nowMs);
    return isHeld;
  }

  /** The sidecars that have a share. */
  get holders(): Iterable<string> {
    return this.#holders.keys();
  }

  /** It was granted so many. */
  granted(id: string, units: number, nowMs: number): void {
    if (this.#holders.has(id)) this.#turns?.took(id, units);
    this.#countUse(id, units, nowMs);
  }

  /** It was denied. Where this bucket is the reason, it need not ask again until its share has come in. */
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

  /** A sidecar of an earlier version uses this part of the bucket, which an earlier owner leased to it. */
  keep(id: string, part: BucketPart, nowMs: number): void {
    this.#leases.keep(id, part, nowMs);
    this.#update(0, nowMs);
  }

  /** So many units may have been spent of it that nobody will report. */
  charge(units: number, nowMs: number): void {
    this.free.refill(nowMs);
    this.free.take(units);
  }

  /** A sidecar that is silent may live on its part, and the others do without it. To be called several times a second. */
  sweep(nowMs: number): void {
    this.#parts.sweep(nowMs);
    if (this.#leases.sweep(nowMs)) this.#update(0, nowMs);
    // There are thousands of buckets, and of nearly all there is nothing new.
    const isTurn = this.#limit.isBudget && this.free.periodEndMs !== this.#period.endMs;
    if (isTurn || this.#silentPart !== this.#asidePart || (this.#asidePart > 0 && this.free.isAwaited))
      this.#refill(nowMs);
  }

  /** Ends the book where a new one would be the same, and returns whether it has. */
  close(nowMs: number): boolean {
    if (this.#holders.size > 0 || !this.#leases.isEmpty) return false;
    this.#refill(nowMs);
    if (this.#asidePart > 0 && this.free.room > 0) return false;
    this.free.update(NOTHING_ELSEWHERE, 0, nowMs);
    return true;
  }

  /** The sidecar is dead for certain. */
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
    // A bucket that refills does so by itself.
    const returned =
      this.#limit.isBudget && !mayBeCutOff && !mayGoOn ? Math.max(0, holder.leased - unsaid) : 0;
    this.#remove(holder, nowMs);
    this.#update(returned, nowMs);
  }

  get #limit(): SharedLimit {
    return this.of.limit;
  }

  /** All that is not known to be spent. Sidecars may hold more: of a limit that was lowered, or that calls have overrun. */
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
      // What sidecars hold of a budget may be spent in its new period.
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

  /** What a silent sidecar holds and what it refills are in one bucket, which has the size of its part. */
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

  /** The first report of a share to this owner. It may have something of an earlier one. */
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
    // What an earlier owner leased in this period is saved as used.
    else if (report.periodEndMs !== this.#period.endMs) this.free.take(held + spentUnknown);
    if (held + spentUnknown > 0 && this.#inheritance.roomLeft === 0) this.free.roundDown();
    return holder;
  }

  #count(holder: Holder, report: ShareReport, nowMs: number): number {
    const { id, report: before } = holder;
    // What was on its way to an earlier session is void.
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

  /** They begin where the owner hears too much of a bucket that is nearly empty, and end when nobody waits any more. */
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

  /** What a sidecar has refilled by itself. A bucket that began empty has paid for all before. */
  #chargeable(id: string, units: number, nowMs: number): number {
    const ms = nowMs - this.of.emptyAtMs;
    return ms >= this.#limit.fillMs
      ? units
      : Math.min(units, Math.ceil(this.#partOf(id) * refilledIn(this.#limit, ms)));
  }

  /** What the limit would still have of units that a call had set aside. */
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

  /** Of all that the limit gives in the time over which use is averaged. */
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
    // In turns those hold most of the bucket who had much: a part of the rest is kept.
    return takesTurns ? Math.floor(kept * Math.max(0, 1 - this.#leased / this.#limit.burst)) : kept;
  }

  /** What it would have of the half that goes by use. */
  #wantedPart({ use }: Holder, nowMs: number): number {
    const all = this.#use.units(this.#limit, nowMs);
    return HALF * (all > 0 ? Math.min(1, use.units(this.#limit, nowMs) / all) : 1 / this.#holders.size);
  }

  /** What it can have of that. */
  #grow(holder: Holder, nowMs: number): number {
    if (this.#limit.isBudget || this.of.lacksPart(holder.id)) return 0;
    return this.#parts.grow(
      holder.id,
      this.#wantedPart(holder, nowMs),
      this.of.unheardByUse(this.#heardPart),
    );
  }

  /** What a sidecar should hold: its part of what is left, if that is enough for a call. */
  #shareOf(holder: Holder, nowMs: number): number {
    const part = this.#limit.isBudget
      ? HALF / this.#holders.size + this.#wantedPart(holder, nowMs)
      : this.of.parts.partOf(holder.id) + this.#grow(holder, nowMs);
    const share = part * (this.#turns ? leasableInTurns(this.#limit) : leasable(this.#limit, this.#left));
    return share >= Math.max(1, holder.report.typical) ? Math.floor(share) : 0;
  }

  /** Below 0 it has spent more than it had: the bucket pays for that. */
  #setLeased(holder: Holder, leased: number): void {
    holder.leasedTotal += Math.max(0, -leased);
    this.free.take(-leased);
    this.#leased += Math.max(0, leased) - holder.leased;
    holder.leased = Math.max(0, leased);
  }
}
