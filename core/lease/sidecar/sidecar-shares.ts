// All shares of this sidecar. The decider uses them to check whether a call is decided locally or at the owner.
// Invariant: a bucket has at most one share, and is pinned for as long as it has one.

import type { Slot } from '../../bucket/bucket-shape.ts';
import type { LimitTables, SharedBuckets, SharedDemand } from '../../decide/shared-buckets.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { shardOf } from '../protocol/shard.ts';
import { hasLeasableSlots, isLeasable } from '../protocol/shared-limit.ts';
import { type HolderTables, ShareHolder, unitsOf } from './share-holder.ts';
import { SIDECAR_TUNING, type SidecarTuning } from './tuning.ts';

/** The shares of all shards. */
export class SidecarShares implements SharedBuckets {
  readonly #tables: HolderTables & LimitTables;
  readonly #tuning: SidecarTuning;
  readonly #holders = new Map<number, ShareHolder>();
  /** Keyed by the id of each active rule that can be leased. */
  readonly #byRule = new Map<string, ShareHolder>();
  /** The levels of a call's buckets before it is settled. */
  readonly #levels: number[] = [];

  constructor(tables: LimitTables, tuning: SidecarTuning = SIDECAR_TUNING) {
    this.#tuning = tuning;
    this.#tables = { ...tables, shares: [], slotShares: new Map() };
  }

  /** The holder of the shares in this shard. */
  of(shard: number): ShareHolder {
    const holder = this.#holders.get(shard) ?? new ShareHolder(this.#tables, this.#tuning);
    this.#holders.set(shard, holder);
    return holder;
  }

  apply(rules: readonly LimitRule[], nowMs: number): void {
    const own = rules.filter((rule) => rule.shared && rule.isDelegated !== true);
    const leasable = own.filter((rule) => isLeasable(rule) || hasLeasableSlots(rule));
    this.#byRule.clear();
    for (const rule of leasable) this.#byRule.set(rule.id, this.of(shardOf(rule)));
    for (const holder of this.#holders.values()) {
      const ofShard = leasable.filter((rule) => this.#byRule.get(rule.id) === holder);
      holder.apply(ofShard.filter(isLeasable), nowMs);
      holder.slots.apply(ofShard.filter(hasLeasableSlots));
    }
  }

  /** Opens a share of the bucket if there is none yet. */
  isLocal(rule: LimitRule, slot: Slot, { call, cost, isNew }: SharedDemand, nowMs: number): boolean {
    if (rule.shape.windowMs === 0) {
      // Keys that share an overflow bucket here may have their own buckets at the owner.
      const holder = this.#tables.keys.isOverflow(slot) ? undefined : this.#byRule.get(rule.id);
      return holder?.slots.isLocal({ rule, slot, call }, unitsOf(rule, cost), nowMs) === true;
    }
    const share =
      this.#tables.shares[slot] ?? this.#byRule.get(rule.id)?.open({ rule, slot, call }, false, nowMs);
    if (share === undefined) return false;
    const units = unitsOf(rule, cost);
    if (isNew) share.count(units, nowMs);
    return share.isLocal(units, nowMs);
  }

  takeOver(slot: Slot, nowMs: number): void {
    this.#tables.shares[slot]?.takeOver(nowMs);
    this.#tables.slotShares.get(slot)?.close();
  }

  beforeSettling(slots: Int32Array, nowMs: number): void {
    for (let at = 0; at < slots.length; at++)
      this.#levels[at] = this.#tables.shares[slots[at] as Slot]?.levelAt(nowMs) ?? 0;
  }

  afterSettling(slots: Int32Array, sinceMs: number, nowMs: number): void {
    for (let at = 0; at < slots.length; at++) {
      const share = this.#tables.shares[slots[at] as Slot];
      const unused = (share?.levelAt(nowMs) ?? 0) - (this.#levels[at] as number);
      if (unused > 0) share?.refund(unused, sinceMs);
      this.#tables.slotShares.get(slots[at] as Slot)?.returnExcess();
    }
  }

  lookAtAll<T>(slots: Iterable<Slot>, look: () => T): T {
    const { buckets, standings } = this.#tables;
    const shares = [...slots].filter((slot) => buckets.shares.has(slot));
    for (const slot of shares) buckets.chargeMore(slot, -standings.elsewhereOf(slot));
    const seen = look();
    for (const slot of shares) buckets.chargeMore(slot, standings.elsewhereOf(slot));
    return seen;
  }

  /** Whether this process has or has requested a share of the bucket. */
  isPinned(slot: Slot): boolean {
    return this.#tables.shares[slot] !== undefined || this.#tables.slotShares.has(slot);
  }
}
