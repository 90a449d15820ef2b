// All shares of this sidecar. The decider uses them to check whether a call is decided locally or at the owner.
// Invariant: a bucket has at most one share, and is pinned for as long as it has one.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { LimitTables, SharedBuckets, SharedDemand } from '../../decide/shared-buckets.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { shardOf } from '../protocol/shard.ts';
import { hasLeasableSlots, isLeasable } from '../protocol/shared-limit.ts';
import { needOf, unitsOf } from './call-need.ts';
import { type HolderTables, ShareHolder } from './share-holder.ts';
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
  holderOf(shard: number): ShareHolder {
    const holder = this.#holders.get(shard) ?? new ShareHolder(this.#tables, this.#tuning);
    this.#holders.set(shard, holder);
    return holder;
  }

  apply(rules: readonly LimitRule[], nowMs: number): void {
    const own = rules.filter((rule) => rule.shared && rule.isDelegated !== true);
    const leasable = own.filter((rule) => isLeasable(rule) || hasLeasableSlots(rule));
    this.#byRule.clear();
    for (const rule of leasable) this.#byRule.set(rule.id, this.holderOf(shardOf(rule)));
    const enforced = Map.groupBy(
      own.filter(({ shadow }) => !shadow),
      (rule) => this.holderOf(shardOf(rule)),
    );
    for (const holder of this.#holders.values()) {
      const limits = enforced.get(holder) ?? [];
      holder.failsOpen = limits.some(({ failureMode }) => failureMode === 'Open');
      holder.hasClusterLimits = limits.some(({ namespace }) => namespace === undefined);
      const shardRules = leasable.filter((rule) => this.#byRule.get(rule.id) === holder);
      holder.apply(shardRules.filter(isLeasable), nowMs);
      holder.slots.apply(shardRules.filter(hasLeasableSlots));
    }
  }

  /** Opens a share of the bucket if there is none yet. */
  isLocal(rule: LimitRule, row: BucketIndex, { call, cost, isNew }: SharedDemand, nowMs: number): boolean {
    if (rule.shape.windowMs === 0) {
      // Keys that share an overflow bucket here may have their own buckets at the owner.
      const holder = this.#tables.keys.isOverflow(row) ? undefined : this.#byRule.get(rule.id);
      return holder?.slots.isLocal({ rule, row, call }, unitsOf(rule, cost), nowMs) === true;
    }
    const share =
      this.#tables.shares[row] ?? this.#byRule.get(rule.id)?.open({ rule, row, call }, false, nowMs);
    if (share === undefined) return false;
    const need = needOf(this.#tables.buckets.margins, { rule, row }, cost);
    if (isNew) share.count(need, nowMs);
    const isLocal = share.isLocal(need, nowMs);
    if (isNew && !isLocal) share.countMiss(need, nowMs);
    return isLocal;
  }

  takeOver(row: BucketIndex, nowMs: number): void {
    this.#tables.shares[row]?.fallback.takeOver(nowMs);
    this.#tables.slotShares.get(row)?.close();
  }

  beforeSettling(rows: Int32Array, nowMs: number): void {
    for (let at = 0; at < rows.length; at++)
      this.#levels[at] = this.#tables.shares[rows[at] as BucketIndex]?.bucket.levelAt(nowMs) ?? 0;
  }

  afterSettling(rows: Int32Array, sinceMs: number, nowMs: number): void {
    for (let at = 0; at < rows.length; at++) {
      const share = this.#tables.shares[rows[at] as BucketIndex];
      const unused = (share?.bucket.levelAt(nowMs) ?? 0) - (this.#levels[at] as number);
      if (unused > 0) share?.refund(unused, sinceMs);
      this.#tables.slotShares.get(rows[at] as BucketIndex)?.returnExcess();
    }
  }

  withRemoteUnits<T>(rows: Iterable<BucketIndex>, look: () => T): T {
    const { buckets, statuses } = this.#tables;
    const shares = [...rows].filter((row) => buckets.shares.has(row));
    for (const row of shares) buckets.chargeMore(row, -statuses.elsewhereOf(row));
    const seen = look();
    for (const row of shares) buckets.chargeMore(row, statuses.elsewhereOf(row));
    return seen;
  }

  /** Whether this process has or has requested a share of the bucket. */
  isPinned(row: BucketIndex): boolean {
    return this.#tables.shares[row] !== undefined || this.#tables.slotShares.has(row);
  }
}
