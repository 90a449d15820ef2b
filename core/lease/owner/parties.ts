// The sidecars that share a bucket, by the parties whose calls they decide. What a sidecar had counts as what its party had, divided by the
// weight of its priority: so more pods gain nothing.

import type { Call } from '../../call/call.ts';
import { agentPartyOf, partyOf } from '../../call/subject.ts';

/** Sums are so old at most. */
const SUM_MS = 20;
/** A sidecar counts as one of the busy ones of its party unless it had less by so many standard deviations. */
const CHANCE = 3;
/** A party that had 5 % less than the one with most counts as having had about half: thresholds and turns are too coarse to tell less. */
const STEEPNESS = 12;
/** Few sidecars wait less than this part of the usual time. */
const FREQUENT = 0.25;

/** What a sidecar had lately and holds, and what one of its calls costs. */
export type Had = { readonly units: number; readonly typical: number };

/** What the owner knows of sidecars. */
export type PartySources = {
  weightOf(id: string, namespace: string): number;
  hadBy(id: string, nowMs: number): Had;
};

/** Over the sidecars of a party. `squares / units` is what its busy ones had each. */
type Sums = { readonly weight: number; units: number; squares: number };

type Member = { readonly first: Call; party: string; sums: Sums | undefined; isAsked: boolean };

/** Of one bucket. Time is whole monotonic milliseconds. */
export class Parties {
  readonly #sources: PartySources;
  readonly #members = new Map<string, Member>();
  #summedMs = Number.NEGATIVE_INFINITY;
  /** Sidecars are all of one party, or all of one weight and each of its own. */
  #isEven = true;
  /** The most that a party had for each unit of its weight, and the most that one had. */
  #mostForWeight = 1;
  #mostUnits = 1;
  /** For each busy sidecar, on the mean. */
  #meanWeight = 1;

  constructor(sources: PartySources) {
    this.#sources = sources;
  }

  /**
   * A call of this sidecar. One that asks for several users counts as its agent from then on. A call that only names the bucket counts
   * until the first that asks: after a restart it is none that was made.
   */
  note(id: string, call: Call, isAsked = true): void {
    const member = this.#members.get(id);
    const party = partyOf(call);
    if (member?.isAsked !== true) this.#members.set(id, { first: call, party, sums: member?.sums, isAsked });
    else if (isAsked && member.party !== party) member.party = agentPartyOf(member.first);
  }

  forget(id: string): void {
    this.#members.delete(id);
  }

  /** Of its priority. */
  weightOf(id: string): number {
    return this.#sources.weightOf(id, this.#members.get(id)?.first.tenant ?? '');
  }

  /** The units that a sidecar counts as having had, where it is decided who gets what is left. */
  countedUnits(id: string, nowMs: number): number {
    const { units, typical } = this.#sources.hadBy(id, nowMs);
    const sums = this.#sumsOf(id, nowMs);
    if (sums === undefined) return units;
    const busy = sums.squares / sums.units;
    const own = Math.min(1, (units + CHANCE * Math.sqrt(busy * typical)) / busy);
    return this.#mostUnits * (own * this.#nearness(sums)) ** STEEPNESS;
  }

  /** How many times as long as others a sidecar waits for its turn. */
  slownessOf(id: string, nowMs: number): number {
    const sums = this.#sumsOf(id, nowMs);
    if (sums === undefined) return 1;
    const slowness = (this.#meanWeight * busyOf(sums)) / sums.weight;
    // Frequent turns lose more to the time that messages take, so who is behind catches up. If all did, turns would spare no reports.
    return slowness < FREQUENT ? slowness * this.#nearness(sums) ** STEEPNESS : slowness;
  }

  /** From 0 to 1, which is the party that had most for its weight. */
  #nearness({ units, weight }: Sums): number {
    return units / weight / this.#mostForWeight;
  }

  /** Undefined where the sidecar counts for itself. */
  #sumsOf(id: string, nowMs: number): Sums | undefined {
    if (nowMs >= this.#summedMs + SUM_MS + this.#members.size / 4) this.#sum(nowMs);
    const sums = this.#isEven ? undefined : this.#members.get(id)?.sums;
    return sums !== undefined && sums.squares > 0 ? sums : undefined;
  }

  #sum(nowMs: number): void {
    this.#summedMs = nowMs;
    const byParty = new Map<string, Sums>();
    for (const [id, member] of this.#members) {
      const weight = this.weightOf(id);
      const name = `${weight}\n${member.party}`;
      const { units } = this.#sources.hadBy(id, nowMs);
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
    // The weight of a party that wants less than its part counts as far as it is used.
    this.#meanWeight = sumOf(({ units }) => units) / this.#mostForWeight / sumOf(busyOf);
  }
}

/** How many busy sidecars a party has: those that had little count for little. */
function busyOf({ units, squares }: Sums): number {
  return units ** 2 / squares;
}
