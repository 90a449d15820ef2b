// Keeps slots of a concurrency limit free for higher priorities. A queue can only decide who gets the next slot, which
// does not help a short call while long ones hold all of them. So a call must leave free:
//
//   min(what higher priorities have lately needed at once, their part of the limit by weight) - what they are using
//
// The part by weight is rounded down, so the lower priorities together always have at least one slot.
//
// Example: `max` is 4, and a Critical service has lately run one call at a time. A Background batch gets three slots. Half
// a minute after the service's last call, it gets all four.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { Chain } from '../chain/chain.ts';
import { type DecideRequest, weightOf } from '../chain/decide-request.ts';
import type { ReservationId } from '../chain/engine.ts';
import type { LimitRule } from '../policy/plan.ts';

/** How long slots stay kept after a priority has needed them. */
export const KEPT_MS = 30_000;

/** One bucket of a concurrency limit, and the weight of a call's priority under it. */
export type WeightedSlot = { readonly row: BucketIndex; readonly weight: number };

/** The calls of one priority in one bucket. */
class PriorityDemand {
  running = 0;
  /** Recent numbers of concurrent calls. Invariant: each is smaller than the one before it, and expires later. */
  readonly #peaks: { readonly slots: number; readonly untilMs: number }[] = [];

  record(slots: number, nowMs: number): void {
    while ((this.#peaks.at(-1)?.slots ?? Number.POSITIVE_INFINITY) <= slots) this.#peaks.pop();
    this.#peaks.push({ slots, untilMs: nowMs + KEPT_MS });
  }

  /** The slots that the priority has lately needed at once. */
  neededAt(nowMs: number): number {
    return Math.max(this.running, this.peakAt(nowMs)?.slots ?? 0);
  }

  /** The highest peak that has not expired. */
  peakAt(nowMs: number): { readonly slots: number; readonly untilMs: number } | undefined {
    while ((this.#peaks[0]?.untilMs ?? Number.POSITIVE_INFINITY) <= nowMs) this.#peaks.shift();
    return this.#peaks[0];
  }
}

/** The kept slots of all buckets. Only an owner has any, because all calls in one sidecar have the same priority. */
export class PrioritySlots {
  readonly #buckets: BucketTable;
  /** Keyed by bucket, and then by weight. */
  readonly #demands = new Map<BucketIndex, Map<number, PriorityDemand>>();
  readonly #running = new Map<ReservationId, readonly WeightedSlot[]>();

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  /** The slots that a call of this weight must leave free. */
  keptFrom({ row, weight }: WeightedSlot, nowMs: number): number {
    const all = [...(this.#demands.get(row) ?? [])].sort(([a], [b]) => b - a);
    const higher = all.filter(([each, demand]) => each > weight && demand.neededAt(nowMs) > 0);
    let [kept, needed, running, weights] = [0, 0, 0, 0];
    for (const [at, [each, demand]] of higher.entries()) {
      needed += demand.neededAt(nowMs);
      running += demand.running;
      weights += each;
      // What is kept from the next priority is kept from all below it too.
      const nextWeight = higher[at + 1]?.[0] ?? weight;
      const part = Math.floor((this.#buckets.capacityOf(row) * weights) / (weights + nextWeight));
      kept = Math.max(kept, Math.min(needed, part) - running);
    }
    // A priority without any slot would otherwise wait for the long calls of lower ones, beside idle slots.
    const highestRunning = all.find(([each, demand]) => each <= weight && demand.running > 0)?.[0] ?? weight;
    return highestRunning < weight ? Math.min(kept, 1) : kept;
  }

  /** Whether the bucket has free slots, and all of them are kept from a call of this weight. */
  isKeptFrom(slot: WeightedSlot, nowMs: number): boolean {
    if (!this.#demands.has(slot.row)) return false;
    const free = this.#buckets.levelOf(slot.row);
    return free > 0 && this.keptFrom(slot, nowMs) >= free;
  }

  /** When fewer slots may be kept from a call of this weight, even if no call ends; Infinity if none are kept. */
  nextExpiryMs({ row, weight }: WeightedSlot, nowMs: number): number {
    let atMs = Number.POSITIVE_INFINITY;
    for (const [higher, demand] of this.#demands.get(row) ?? [])
      if (higher > weight) atMs = Math.min(atMs, demand.peakAt(nowMs)?.untilMs ?? atMs);
    return atMs;
  }

  /** The free slots that a call must leave, by bucket. */
  keptFor(slots: readonly WeightedSlot[], nowMs: number): ReadonlyMap<BucketIndex, number> {
    const freeOf = (row: BucketIndex): number => Math.max(0, this.#buckets.levelOf(row));
    return new Map(slots.map((slot) => [slot.row, Math.min(this.keptFrom(slot, nowMs), freeOf(slot.row))]));
  }

  /** Records a new call, whether or not it gets a slot. `waiting` counts the held calls of its priority. */
  arrived(slot: WeightedSlot, waiting: number, nowMs: number): void {
    const demand = this.#demandOf(slot);
    demand.record(demand.running + waiting + 1, nowMs);
  }

  /** Records that a call has been allowed. */
  started(reservation: ReservationId, slots: readonly WeightedSlot[], nowMs: number): void {
    if (slots.length === 0) return;
    this.#running.set(reservation, slots);
    for (const slot of slots) this.addRunning(slot, 1, nowMs);
  }

  /** Records that a reservation has been settled. */
  ended(reservation: ReservationId, nowMs: number): void {
    const slots = this.#running.get(reservation);
    if (slots === undefined) return;
    this.#running.delete(reservation);
    for (const slot of slots) this.addRunning(slot, -1, nowMs);
  }

  /** Counts calls that have started, such as those on leased slots. `calls` is negative if they have ended. */
  addRunning(slot: WeightedSlot, calls: number, nowMs: number): void {
    const demand = this.#demandOf(slot);
    if (calls < 0) demand.record(demand.running, nowMs);
    demand.running += calls;
  }

  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void {
    this.#demands.delete(row);
  }

  #demandOf({ row, weight }: WeightedSlot): PriorityDemand {
    return this.#demands
      .getOrInsertComputed(row, () => new Map())
      .getOrInsertComputed(weight, () => new PriorityDemand());
  }
}

const NO_SLOTS: readonly WeightedSlot[] = [];

/** The slots that a call needs under enforced concurrency limits. Empty unless it is decided by an owner. */
export function slotsOf(request: DecideRequest, { rules, rows, chargeAt }: Chain): readonly WeightedSlot[] {
  if (request.weightUnder === undefined) return NO_SLOTS;
  const needsSlot = ({ shape, shadow }: LimitRule, at: number): boolean =>
    shape.windowMs === 0 && !shadow && (request.cost[chargeAt[at] as number] as number) > 0;
  return rules.flatMap((rule, at) =>
    needsSlot(rule, at) ? { row: rows[at] as BucketIndex, weight: weightOf(request, rule) } : [],
  );
}
