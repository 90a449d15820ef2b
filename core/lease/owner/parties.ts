// Groups a bucket's sidecars by party (the verified user or agent whose calls they decide), for fairness. Invariant: a
// sidecar is treated as having its party's usage, divided by its priority weight, so adding pods gains no extra
// capacity.

import type { Call } from '../../call/call.ts';
import { agentPartyOf, partyOf } from '../../call/subject.ts';
import type { OwnerTuning } from './tuning.ts';

/** `units` is a sidecar's recent usage plus the units that it holds. `typical` is the usual cost of its calls. */
export type RecentUnits = { readonly units: number; readonly typical: number };

/** The owner's sources of information about sidecars. */
type PartySources = {
  readonly tuning: OwnerTuning['parties'];
  weightOf(id: string, namespace: string): number;
  recentUnitsOf(id: string, nowMs: number): RecentUnits;
};

/** Sums over the sidecars of a party. `squares / units` is the usage of each busy sidecar. */
type Sums = { readonly weight: number; units: number; squares: number };

type Member = { readonly first: Call; party: string; sums: Sums | undefined; isRequested: boolean };

/** The parties of one bucket. */
export class Parties {
  readonly #sources: PartySources;
  readonly #members = new Map<string, Member>();
  #summedMs = Number.NEGATIVE_INFINITY;
  /**
   * True if no fairness adjustment is needed: either all sidecars belong to one party, or every sidecar is a separate
   * party and all weights are equal.
   */
  #isEven = true;
  /** The highest usage of any party: per unit of weight, and in total. */
  #mostForWeight = 1;
  #mostUnits = 1;
  /** The mean weight per busy sidecar. */
  #meanWeight = 1;

  constructor(sources: PartySources) {
    this.#sources = sources;
  }

  /**
   * Assigns the sidecar to the party of this call. A sidecar that reserves for several users is assigned to its agent
   * instead. If `isRequested` is false, the call only identifies a bucket and may be synthetic after a restart, so it
   * is used only until the sidecar's first reserve request.
   */
  note(id: string, call: Call, isRequested = true): void {
    const member = this.#members.get(id);
    const party = partyOf(call);
    if (member?.isRequested !== true)
      this.#members.set(id, { first: call, party, sums: member?.sums, isRequested });
    else if (isRequested && member.party !== party) member.party = agentPartyOf(member.first);
  }

  forget(id: string): void {
    this.#members.delete(id);
  }

  /** The weight of the sidecar's priority. */
  weightOf(id: string): number {
    return this.#sources.weightOf(id, this.#members.get(id)?.first.tenant ?? '');
  }

  /** The usage that counts against a sidecar when the remaining units are divided. */
  countedUnits(id: string, nowMs: number): number {
    const { units, typical } = this.#sources.recentUnitsOf(id, nowMs);
    const sums = this.#sumsOf(id, nowMs);
    if (sums === undefined) return units;
    const { deviations, steepness } = this.#sources.tuning;
    const busy = sums.squares / sums.units;
    const own = Math.min(1, (units + deviations * Math.sqrt(busy * typical)) / busy);
    return this.#mostUnits * (own * this.#nearness(sums)) ** steepness;
  }

  /** How many times longer than other sidecars this sidecar waits for its round. */
  slownessOf(id: string, nowMs: number): number {
    const sums = this.#sumsOf(id, nowMs);
    if (sums === undefined) return 1;
    const { frequent, steepness } = this.#sources.tuning;
    const slowness = (this.#meanWeight * busyOf(sums)) / sums.weight;
    // A party with frequent rounds loses more throughput to latency, so let it catch up if it lags. Other parties may
    // not catch up, because rounds would then no longer reduce the number of reports.
    return slowness < frequent ? slowness * this.#nearness(sums) ** steepness : slowness;
  }

  /** The party's usage per unit of weight, as a fraction (0 to 1) of the highest such value among all parties. */
  #nearness({ units, weight }: Sums): number {
    return units / weight / this.#mostForWeight;
  }

  /** Returns the totals for the sidecar's party, or undefined if only the sidecar's own usage counts. */
  #sumsOf(id: string, nowMs: number): Sums | undefined {
    if (nowMs >= this.#summedMs + this.#sources.tuning.cacheMs + this.#members.size / 4) this.#sum(nowMs);
    const sums = this.#isEven ? undefined : this.#members.get(id)?.sums;
    return sums !== undefined && sums.squares > 0 ? sums : undefined;
  }

  #sum(nowMs: number): void {
    this.#summedMs = nowMs;
    const byParty = new Map<string, Sums>();
    for (const [id, member] of this.#members) {
      const weight = this.weightOf(id);
      const name = `${weight}\n${member.party}`;
      const { units } = this.#sources.recentUnitsOf(id, nowMs);
      member.sums = byParty.get(name) ?? { weight, units: 0, squares: 0 };
      member.sums.units += units;
      member.sums.squares += units ** 2;
      byParty.set(name, member.sums);
    }
    const active = [...byParty.values()].filter(({ squares }) => squares > 0);
    const weights = new Set(active.map(({ weight }) => weight));
    const sumOf = (of: (sums: Sums) => number): number => active.reduce((sum, sums) => sum + of(sums), 0);
    this.#isEven = active.length <= 1 || (byParty.size === this.#members.size && weights.size === 1);
    this.#mostForWeight = active.reduce((most, { units, weight }) => Math.max(most, units / weight), 0);
    this.#mostUnits = active.reduce((most, { units }) => Math.max(most, units), 0);
    // If a party wants less than its fair share, only the used portion of its weight counts.
    this.#meanWeight = sumOf(({ units }) => units) / this.#mostForWeight / sumOf(busyOf);
  }
}

/** The effective number of busy sidecars in a party. Sidecars with low usage contribute little to it. */
function busyOf({ units, squares }: Sums): number {
  return units ** 2 / squares;
}
