// `budget.resetAfterIdle`: a key that had no call for long starts at 0 again, and so its bucket can be forgotten.
//
// The time at which that happens is set ahead, like the use itself: most calls need no write, and no restart makes it earlier.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { IdleEnd } from '../bucket/saved-use.ts';
import { isMap } from '../common/plain-value.ts';
import type { DurableUse } from '../key/durable-use.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Chain } from './chain.ts';

/** The share of the idle time by which a key may be forgotten later. */
const AHEAD_SHARE = 1 / 16;

/** Is this JSON data one? */
export function isIdleEnd(data: unknown): data is IdleEnd {
  return isMap(data) && Number.isFinite(data.afterMs) && Number.isFinite(data.atMs);
}

/** Time is whole monotonic milliseconds. */
export class IdleBudgets {
  /** Does any active rule have the field? Otherwise nobody need tell of calls. */
  isOn = false;
  /** Calls may have been made that are not known here yet: nothing is forgotten. */
  isInDoubt = false;
  readonly #buckets: BucketTable;
  readonly #durable: DurableUse | undefined;
  readonly #isInUse: (slot: Slot) => boolean;
  /** Since the last `catchUp`, with their idle times. */
  readonly #called = new Map<Slot, number>();

  /** `isInUse`: calls wait for the bucket, or others have a part of it. */
  constructor(buckets: BucketTable, durable: DurableUse | undefined, isInUse: (slot: Slot) => boolean) {
    this.#buckets = buckets;
    this.#durable = durable;
    this.#isInUse = isInUse;
  }

  /** A call is about to be decided. It counts whatever becomes of it. */
  called({ rules, slots }: Chain, nowMs: number): void {
    for (let at = 0; at < slots.length; at++) {
      const slot = slots[at] as Slot;
      const { idleMs } = rules[at] as LimitRule;
      if (idleMs === undefined || !this.#buckets.isBudget(slot)) continue;
      if (this.#isOver(slot, idleMs, nowMs)) this.#restart(slot, nowMs);
      this.#keep(slot, idleMs, nowMs);
      this.#called.set(slot, idleMs);
    }
  }

  /** The wall clock was just told. It may have jumped before the last calls, as it does when a machine wakes: they count as made now. */
  catchUp(nowMs: number): void {
    for (const [slot, idleMs] of this.#called)
      if (this.#buckets.isBudget(slot)) this.#keep(slot, idleMs, nowMs);
    this.#called.clear();
  }

  /** Makes the bucket as new if its time has come. That begins again when the field is edited. */
  sweep(slot: Slot, { idleMs }: LimitRule, nowMs: number): void {
    if (!this.#buckets.isBudget(slot)) return;
    const end = this.#buckets.idleEndOf(slot);
    if (idleMs === undefined) {
      if (end !== undefined) this.#set(slot, undefined);
    } else if (this.#isOver(slot, idleMs, nowMs)) this.#restart(slot, nowMs);
    else if (this.#isBusy(slot) || (end?.afterMs !== idleMs && !this.#buckets.isForgettable(slot, nowMs)))
      this.#keep(slot, idleMs, nowMs);
  }

  /** The slot was given back. */
  forget(slot: Slot): void {
    this.#called.delete(slot);
  }

  #isOver(slot: Slot, idleMs: number, nowMs: number): boolean {
    const end = this.#buckets.idleEndOf(slot);
    if (end?.afterMs !== idleMs || this.#buckets.wallMs(nowMs) < end.atMs) return false;
    const isKnown = !this.isInDoubt && this.#durable?.isUpToDate(slot) !== false;
    return isKnown && !this.#called.has(slot) && !this.#isBusy(slot);
  }

  #isBusy(slot: Slot): boolean {
    return this.#buckets.isOpen(slot) || this.#buckets.isSpending(slot) || this.#isInUse(slot);
  }

  #keep(slot: Slot, afterMs: number, nowMs: number): void {
    const end = this.#buckets.idleEndOf(slot);
    const leastMs = this.#buckets.wallMs(nowMs) + afterMs;
    if (end?.afterMs === afterMs && end.atMs >= leastMs) return;
    this.#set(slot, { afterMs, atMs: Math.ceil(leastMs + AHEAD_SHARE * afterMs) });
  }

  #set(slot: Slot, end: IdleEnd | undefined): void {
    this.#buckets.setIdleEnd(slot, end);
    this.#durable?.touch([slot]);
  }

  #restart(slot: Slot, nowMs: number): void {
    this.#buckets.restart(slot, nowMs);
    this.#durable?.touch([slot]);
  }
}
