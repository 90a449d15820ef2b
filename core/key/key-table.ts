// Maps keys to buckets, in bounded memory. Reaching the bound can never reset or loosen a limit:
//
// - A bucket is evicted only if it is full and nothing can change it any more.
// - If there is no room, a key shares an overflow bucket. If it gets its own bucket later, the new bucket inherits the
//   level.
// - Verified and unverified keys (key.ts) have separate pools, so a flood of one kind does not affect the other.
// - A key's bucket uses that key's limit, including overrides (overrides.ts). An overflow bucket uses the rule's lowest
//   nonzero limit.

import { allocateBucket, isForgettable, reshapeBucket } from '../bucket/bucket-lifecycle.ts';
import { type BucketIndex, type BucketShape, isSameShape } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { resumeUsage, usageOf, usedSince } from '../bucket/bucket-usage.ts';
import { fitUsage, regained, type SavedUsage } from '../bucket/saved-usage.ts';
import type { Call } from '../call/call.ts';
import type { LimitRule } from '../policy/plan.ts';
import { type BucketName, isRemembered, type UsageRecord } from './durable-usage.ts';
import { type Key, keyOf, TRUSTS, type Trust, toWholeKey } from './key.ts';
import { type BucketAddress, fromBucketName, toBucketName } from './key-name.ts';
import { type KeyEntry, KeyPool } from './key-pool.ts';
import { overrideAt, ruleAtAddress } from './overrides.ts';
import { ReplacedRates } from './replaced-rates.ts';
import { WithheldSlots } from './withheld-slots.ts';

/** How much work periodic sweeps do. A full table is always swept at the default pace. */
export type SweepPace = {
  /** A sweep visits at most this many keys in each pool. Defaults to KEYS_PER_SWEEP. */
  readonly sweptAtOnce?: number;
  /** The least time between sweeps. Defaults to SWEEP_INTERVAL_MS. */
  readonly sweepEveryMs?: number;
};

/** Bounds of the key table. */
export type KeyBounds = SweepPace & {
  /**
   * Maximum number of buckets for unverified keys, across all limits. Verified keys have a separate allowance of the
   * same size. Overflow buckets do not count.
   */
  readonly maxBuckets: number;
  /**
   * Maximum number of client-supplied keys per agent and limit. Further keys share an overflow bucket. This value also
   * caps the number of overflow buckets in each pool. That cap never exceeds 1,000, plus one catch-all bucket.
   */
  readonly maxKeysPerAgent: number;
  /** Buckets of other tables in this process, which count towards `maxBuckets`. */
  readonly bucketsElsewhere?: ((trust: Trust) => number) | undefined;
  /** Called when a key gets an overflow bucket, because there is no room for its own. */
  readonly onFull?: (() => void) | undefined;
};

/** The size of the table of a sidecar, and of all shards of a replica together. docs/reference/bounds.md lists its memory. */
export const KEY_BOUNDS = { maxBuckets: 163_840, maxKeysPerAgent: 131_072 } as const;

/**
 * The number of client-supplied keys (sessions, tools and models) that a verified user may have in one limit while any
 * bucket is free. Beyond that, the user must leave as many buckets free as they use, besides the reserve.
 */
export const KEYS_FOR_EACH_USER = 100;

/** The part of the table that is reserved for users with at most KEYS_FOR_EACH_USER keys. */
export const RESERVED_FRACTION = 1 / 4;

/** The number of keys that an agent may have in one limit, regardless of how few buckets are free. */
const KEYS_FOR_ALL = 1_000;

/**
 * Above KEYS_FOR_ALL, an agent's key count is capped at this multiple of the number of free buckets. This leaves room
 * for other agents.
 */
const KEYS_PER_FREE = 4;

/**
 * The number of buckets guaranteed to this table, regardless of other tables. It applies to verified and unverified
 * keys separately.
 */
const OWN_BUCKETS = 2_048;

/** Callbacks for other components that refer to bucket rows, so that no bucket is evicted while it is in use. */
export type RowHooks = {
  /** True if the bucket must not be evicted even when full, for example because it has held calls. */
  isPinned(row: BucketIndex): boolean;
  /** True if the bucket should not be evicted as long as half of the table is free. */
  isWorthKeeping?(row: BucketIndex, nowMs: number): boolean;
  /** Called when a bucket is created. `saved` is its saved usage. */
  made(row: BucketIndex, name: BucketName, saved: SavedUsage | undefined): void;
  /** Called before a sweep checks whether the bucket is full and can be evicted. */
  swept?(row: BucketIndex, rule: LimitRule, nowMs: number): void;
  /** Called when the bucket is evicted. Its row may then be reused for another key. */
  forget(row: BucketIndex): void;
  /** Called when the bucket's limit has changed. */
  reshaped(row: BucketIndex): void;
};

/** State inherited from before the key table was created. */
export type InheritedState = {
  /** The usage of slow buckets and budgets, as it was saved. */
  readonly saved?: readonly UsageRecord[] | undefined;
  /** The usage of other buckets, if a predecessor handed it over. It is not persisted. */
  readonly handedOver?: readonly UsageRecord[] | undefined;
  /**
   * Refilling buckets without saved usage start as if they were empty at this time, which may be in the future. If it
   * is undefined, they start full.
   */
  readonly emptyAtMs?: number | undefined;
};

/**
 * Maximum number of overflow buckets in one pool. There can be one per verified user, and one per agent if `per`
 * includes the agent.
 */
export const MAX_SHARERS = 1_000;

/** The minimum time between sweeps, so that a flood of new keys cannot cause a scan for each key. */
const SWEEP_INTERVAL_MS = 1_000;

/** The number of keys that a sweep visits in each pool. This takes about two milliseconds. */
const KEYS_PER_SWEEP = 8_192;

/** A bucket's usage in an earlier run, and its saved usage. */
type EarlierUsage = { readonly use: UsageRecord; readonly saved?: SavedUsage };

type RuleKeys = {
  rule: LimitRule;
  /**
   * Whether any policy still contains the rule. A removed rule's buckets are retained until they are full, so re-adding
   * the rule preserves its usage.
   */
  live: boolean;
  readonly pools: Readonly<Record<Trust, KeyPool>>;
};

/** The buckets of every rule by key. */
export class KeyTable {
  /** Incremented whenever buckets are evicted or rules are applied. Cached rows must then be resolved again. */
  generation = 0;
  readonly #buckets: BucketTable;
  readonly #bounds: KeyBounds;
  readonly #hooks: RowHooks;
  readonly #rules = new Map<string, RuleKeys>();
  /** Usage from an earlier run, keyed by rule id. An entry is kept until its rule is applied. */
  readonly #earlier = new Map<string, EarlierUsage[]>();
  /** The number of keys with a dedicated bucket, across all rules. */
  readonly #sizes: Record<Trust, number> = { trusted: 0, claimed: 0 };
  readonly #overflowRows = new Set<BucketIndex>();
  /** For each bucket with an override: the index of that override in its rule. */
  readonly #overrides = new Map<BucketIndex, number>();
  readonly #withheld: WithheldSlots;
  #lastSweepMs = Number.NEGATIVE_INFINITY;
  readonly #emptyAtMs: number | undefined;

  /** Inherited buckets are restored as soon as their rules are applied. */
  constructor(
    buckets: BucketTable,
    bounds: KeyBounds,
    hooks: RowHooks,
    { saved = [], handedOver = [], emptyAtMs }: InheritedState = {},
  ) {
    this.#buckets = buckets;
    this.#bounds = bounds;
    this.#hooks = hooks;
    this.#withheld = new WithheldSlots(buckets);
    this.#emptyAtMs = emptyAtMs;
    const earlier = [...saved.map((use) => ({ use, saved: use })), ...handedOver.map((use) => ({ use }))];
    for (const each of earlier) this.#earlier.getOrInsert(each.use.ruleId, []).push(each);
  }

  /** The number of verified or unverified keys that have their own bucket. */
  sizeOf(trust: Trust): number {
    return this.#sizes[trust];
  }

  /** The number of overflow buckets for verified or unverified keys. */
  overflowSizeOf(trust: Trust): number {
    let count = 0;
    for (const { pools } of this.#rules.values()) {
      const { sharers, lastResort } = pools[trust];
      count += sharers + (lastResort === undefined ? 0 : 1);
    }
    return count;
  }

  /** Whether this is an overflow bucket, shared by the keys for which the table had no room. */
  isOverflow(row: BucketIndex): boolean {
    return this.#overflowRows.has(row);
  }

  /**
   * Activates a new set of rules. A rule with an unchanged id keeps its buckets and their usage. If a rate's window was
   * edited, the new rate inherits the usage recorded under the old window. This includes edits made since the previous
   * run.
   */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    const before = [...this.#rules.values()].filter(({ live }) => live);
    const added = rules.filter(({ id }) => this.ruleOf(id) === undefined);
    const savedAtMs = new Map(added.map(({ id }) => [id, newestOf(this.#earlier.get(id) ?? [])]));
    for (const keys of before) keys.live = false;
    for (const rule of rules) {
      const keys = this.#rules.get(rule.id);
      if (keys === undefined) this.#begin(rule, nowMs);
      else this.#renew(keys, rule, nowMs);
    }
    const removed = before.filter(({ live }) => !live).map(({ rule }) => rule.id);
    if (added.length > 0) this.#inheritAll(savedAtMs, new ReplacedRates(removed), nowMs);
    this.generation += 1;
  }

  /** The bucket of this call under this rule. Creates it if necessary. */
  rowOf(rule: LimitRule, call: Call, nowMs: number): BucketIndex {
    const keys = this.#rules.get(rule.id);
    if (keys === undefined) throw new Error(`rule ${rule.id} was never applied`);
    const key = keyOf(rule, call);
    return this.#own(keys, key, nowMs) ?? this.#overflow(keys, key, nowMs);
  }

  /** The active rule with this id. */
  ruleOf(id: string): LimitRule | undefined {
    const keys = this.#rules.get(id);
    return keys?.live ? keys.rule : undefined;
  }

  /** Returns the variant of the active `rule` that applies to this bucket, taking overrides into account. */
  ruleAt(rule: LimitRule, row: BucketIndex): LimitRule {
    if (rule.overrides === undefined) return rule;
    // A view may still read a rule that an edit has replaced.
    const { overrides } = this.#rules.get(rule.id)?.rule ?? rule;
    return overrides?.[this.#overrides.get(row) ?? -1]?.rule ?? rule;
  }

  /** Every bucket of this rule, with its name. */
  *bucketsOf(ruleId: string): Iterable<readonly [BucketIndex, BucketName]> {
    const keys = this.#rules.get(ruleId);
    if (keys === undefined) return;
    for (const trust of TRUSTS)
      for (const [address, row] of keys.pools[trust].addresses())
        yield [row, toBucketName(keys.rule, address)];
  }

  /**
   * Creates a bucket that has been saved, regardless of the bounds. It starts with the usage `saved`, or else full.
   * Returns undefined if the bucket exists or its rule is not active.
   */
  restore(name: BucketName, saved: SavedUsage | undefined, nowMs: number): BucketIndex | undefined {
    const [keys, address] = [this.#rules.get(name.ruleId), fromBucketName(name)];
    if (keys?.live !== true || keys.pools[address.trust].find(address) !== undefined) return undefined;
    const row = this.#resume(keys, address, saved, nowMs);
    this.#put(keys, row, address, saved);
    return row;
  }

  /** The bucket with this name. A key's own bucket is created if there is room. */
  rowOfName(rule: LimitRule, name: BucketName, nowMs: number): BucketIndex | undefined {
    const keys = this.#rules.get(rule.id);
    if (keys === undefined) return undefined;
    const address = fromBucketName(name);
    if (address.kind === 'key') return this.#own(keys, toWholeKey(rule, address.trust, address.key), nowMs);
    return keys.pools[address.trust].find(address);
  }

  /**
   * Returns the overflow bucket that a key uses when there is no room for a dedicated bucket. Returns undefined unless
   * `name` identifies a key.
   */
  overflowOfName(rule: LimitRule, name: BucketName, nowMs: number): BucketIndex | undefined {
    const [keys, address] = [this.#rules.get(rule.id), fromBucketName(name)];
    if (keys === undefined || address.kind !== 'key') return undefined;
    return this.#overflow(keys, toWholeKey(rule, address.trust, address.key), nowMs);
  }

  /** The key's own bucket, created if necessary; undefined if there is no room. */
  #own(keys: RuleKeys, key: Key, nowMs: number): BucketIndex | undefined {
    const pool = keys.pools[key.trust];
    const known = pool.own(key);
    if (known !== undefined) return known;
    if (this.#isFull(pool, key)) this.sweep(nowMs, {});
    if (this.#isFull(pool, key)) return undefined;
    // If the agent was added to or removed from the listed agents since an earlier run, its key has moved to the other
    // pool. Carry its usage over. Gauges are excluded, because their usage may be idle slots leased under the old key.
    // The new key could not use those slots until that lease ends.
    const other = keys.pools[key.trust === 'trusted' ? 'claimed' : 'trusted'];
    const earlier = keys.rule.shape.windowMs === 0 ? undefined : other.own(key);
    const from = [pool.overflow(key.sharer), pool.lastResort, earlier];
    const address = { kind: 'key', trust: key.trust, key } as const;
    const row = this.#allocate(keys, ruleAtAddress(keys.rule, address).shape, from, nowMs);
    this.#put(keys, row, address);
    return row;
  }

  /** Evicts unused buckets, a batch at a time. Does nothing if the last sweep is too recent. */
  sweep(nowMs: number, pace: SweepPace = this.#bounds): void {
    const { sweptAtOnce = KEYS_PER_SWEEP, sweepEveryMs = SWEEP_INTERVAL_MS } = pace;
    if (nowMs - this.#lastSweepMs < sweepEveryMs) return;
    this.#lastSweepMs = nowMs;
    this.#withheld.release();
    const before = this.#buckets.size;
    for (const [id, keys] of this.#rules) {
      for (const trust of TRUSTS) {
        const hasRoom = this.#freeOf(trust) >= this.#bounds.maxBuckets / 2;
        const forget = (row: BucketIndex): boolean => this.#forget(row, keys.rule, hasRoom, nowMs);
        this.#sizes[trust] -= keys.pools[trust].sweep(forget, sweptAtOnce);
      }
      if (!keys.live && TRUSTS.every((trust) => keys.pools[trust].isEmpty)) this.#rules.delete(id);
    }
    if (this.#buckets.size < before) this.generation += 1;
  }

  /**
   * Yields each of a rule's buckets with its key values. If `call` is given, only the buckets that it could use are
   * included. This is meant for views, so it never creates a bucket.
   */
  *entriesOf(rule: LimitRule, call?: Call): Iterable<KeyEntry> {
    const pools = this.#rules.get(rule.id)?.pools;
    const only = call && keyOf(rule, call);
    if (pools !== undefined) for (const trust of TRUSTS) yield* pools[trust].entries(rule.per, only);
  }

  #freeOf(trust: Trust): number {
    const { maxBuckets, bucketsElsewhere } = this.#bounds;
    const left = Math.max(OWN_BUCKETS, maxBuckets - (bucketsElsewhere?.(trust) ?? 0));
    return Math.min(maxBuckets, left) - this.#sizes[trust];
  }

  #isFull(pool: KeyPool, { trust, payer, verifiedUser }: Key): boolean {
    const { maxBuckets, maxKeysPerAgent } = this.#bounds;
    const free = this.#freeOf(trust);
    if (free <= 0) return true;
    if (payer === undefined) return false;
    const share =
      verifiedUser === undefined
        ? Math.max(KEYS_FOR_ALL, KEYS_PER_FREE * free)
        : Math.max(KEYS_FOR_EACH_USER, free - RESERVED_FRACTION * maxBuckets);
    return pool.keysOf(payer) >= Math.min(maxKeysPerAgent, share);
  }

  /**
   * Creates a bucket for keys that may previously have spent from an overflow bucket. It starts with the highest usage
   * among the `earlier` buckets that they could have used.
   */
  #allocate(
    { rule }: RuleKeys,
    shape: BucketShape,
    earlier: readonly (BucketIndex | undefined)[],
    nowMs: number,
  ): BucketIndex {
    let level = shape.capacity;
    const from = earlier.filter((at) => at !== undefined);
    for (const row of from) {
      this.#buckets.refill(row, nowMs);
      const more = Math.max(0, shape.capacity - this.ruleAt(rule, row).shape.capacity);
      level = Math.min(level, this.#buckets.levelOf(row) + more);
    }
    const refillsFromMs = isRemembered(shape) ? nowMs : Math.max(nowMs, this.#emptyAtMs ?? nowMs);
    const row = allocateBucket(
      this.#buckets,
      shape,
      Math.min(level, this.#mostOf(shape, nowMs)),
      refillsFromMs,
    );
    // The level of a shared limit comes from its owner.
    if (shape.windowMs === 0 && !rule.shared) this.#withheld.add(row, from);
    return row;
  }

  /** Returns the highest level that a bucket may start at when its earlier usage is unknown. */
  #mostOf(shape: BucketShape, nowMs: number): number {
    if (this.#emptyAtMs === undefined || isRemembered(shape)) return shape.capacity;
    return regained({ wallMs: this.#emptyAtMs }, shape, nowMs).units;
  }

  /**
   * An existing overflow bucket always takes precedence, so that a key cannot escape an exhausted bucket by moving to a
   * fuller one.
   */
  #overflow(keys: RuleKeys, key: Key, nowMs: number): BucketIndex {
    this.#bounds.onFull?.();
    const { trust, sharer } = key;
    const pool = keys.pools[trust];
    const known = pool.overflow(sharer);
    if (known !== undefined) return known;
    const hasRoom = pool.sharers < Math.min(this.#bounds.maxKeysPerAgent, MAX_SHARERS);
    if (!hasRoom && pool.lastResort !== undefined) return pool.lastResort;
    const address: BucketAddress = hasRoom
      ? { kind: 'overflow', trust, sharer }
      : { kind: 'last-resort', trust };
    const row = this.#allocate(keys, ruleAtAddress(keys.rule, address).shape, [pool.lastResort], nowMs);
    this.#put(keys, row, address);
    return row;
  }

  /** Adds a new rule, and restores its buckets from an earlier run. */
  #begin(rule: LimitRule, nowMs: number): void {
    const keys = createRuleKeys(rule);
    this.#rules.set(rule.id, keys);
    for (const { use, saved } of this.#earlier.get(rule.id) ?? []) {
      const address = fromBucketName(use);
      this.#put(keys, this.#resume(keys, address, use, nowMs), address, saved);
    }
    this.#earlier.delete(rule.id);
  }

  #resume(
    { rule }: RuleKeys,
    address: BucketAddress,
    use: SavedUsage | undefined,
    nowMs: number,
  ): BucketIndex {
    const { shape } = ruleAtAddress(rule, address);
    const row = allocateBucket(this.#buckets, shape, shape.capacity, nowMs);
    if (use !== undefined) resumeUsage(this.#buckets, row, use, nowMs);
    return row;
  }

  /** `added` maps the id of each new rule to the time at which that rule's usage was saved. */
  #inheritAll(added: ReadonlyMap<string, number>, removed: ReplacedRates, nowMs: number): void {
    const unclaimed = new ReplacedRates(this.#earlier.keys());
    // The cast is safe because only the sweep deletes rules.
    const keysOf = (id: string): RuleKeys => this.#rules.get(id) as RuleKeys;
    for (const [id, savedAtMs] of added) {
      const [replaced] = removed.of(id);
      if (replaced !== undefined) {
        this.#inheritBuckets(keysOf(id), keysOf(replaced), nowMs);
        continue;
      }
      const saved = unclaimed.of(id).flatMap((other) => this.#earlier.get(other) ?? []);
      // Skip older records, which the rule's own saved usage already includes.
      for (const { use } of saved.filter((each) => each.use.wallMs > savedAtMs))
        this.#inherit(keysOf(id), fromBucketName(use), use, nowMs);
    }
  }

  #inheritBuckets(keys: RuleKeys, replaced: RuleKeys, nowMs: number): void {
    const buckets = this.#buckets;
    for (const trust of TRUSTS)
      for (const [address, from] of replaced.pools[trust].addresses()) {
        // Skip leased shares: the owner carries over the usage of shared buckets.
        if (buckets.shares.has(from) || isForgettable(buckets, from, nowMs)) continue;
        buckets.refill(from, nowMs);
        const row = this.#inherit(keys, address, usageOf(buckets, from, nowMs), nowMs);
        buckets.sessionsOf(row)?.adopt(buckets.sessionsOf(from));
      }
  }

  /** Raises the bucket's usage to `use`. The bucket already has usage if a policy edit was reverted. */
  #inherit(keys: RuleKeys, address: BucketAddress, use: SavedUsage, nowMs: number): BucketIndex {
    const buckets = this.#buckets;
    const shape = ruleAtAddress(keys.rule, address).shape;
    const known = keys.pools[address.trust].find(address);
    const row = known ?? allocateBucket(buckets, shape, shape.capacity, nowMs);
    if (known === undefined) this.#put(keys, row, address);
    if (buckets.shares.has(row)) return row;
    buckets.refill(row, nowMs);
    const level = shape.capacity - usedSince(buckets, row, fitUsage(use, shape.capacity), nowMs);
    buckets.chargeMore(row, Math.max(0, buckets.levelOf(row) - level));
    this.#hooks.reshaped(row);
    return row;
  }

  #put({ rule, pools }: RuleKeys, row: BucketIndex, address: BucketAddress, saved?: SavedUsage): void {
    const pool = pools[address.trust];
    if (address.kind === 'key') {
      pool.add(address.key, row);
      this.#sizes[address.trust] += 1;
    } else if (address.kind === 'overflow') pool.share(address.sharer, row);
    else pool.lastResort = row;
    if (address.kind !== 'key') this.#overflowRows.add(row);
    this.#setOverride(row, overrideAt(rule, address));
    this.#hooks.made(row, toBucketName(rule, address), saved);
  }

  #renew(keys: RuleKeys, rule: LimitRule, nowMs: number): void {
    const before = keys.rule;
    keys.rule = rule;
    keys.live = true;
    if (hasSameAmounts(before, rule)) return;
    for (const trust of TRUSTS)
      for (const [address, row] of keys.pools[trust].addresses()) {
        const old = before.overrides?.[this.#overrides.get(row) ?? -1]?.rule ?? before;
        this.#setOverride(row, overrideAt(rule, address));
        const { shape } = this.ruleAt(rule, row);
        if (isSameShape(old.shape, shape)) continue;
        reshapeBucket(this.#buckets, row, shape, nowMs);
        this.#hooks.reshaped(row);
      }
  }

  #setOverride(row: BucketIndex, position: number): void {
    if (position < 0) this.#overrides.delete(row);
    else this.#overrides.set(row, position);
  }

  #forget(row: BucketIndex, rule: LimitRule, hasRoom: boolean, nowMs: number): boolean {
    this.#hooks.swept?.(row, rule, nowMs);
    if (this.#hooks.isPinned(row) || !isForgettable(this.#buckets, row, nowMs)) return false;
    if (hasRoom && this.#hooks.isWorthKeeping?.(row, nowMs)) return false;
    this.#hooks.forget(row);
    this.#overflowRows.delete(row);
    this.#overrides.delete(row);
    this.#buckets.release(row);
    return true;
  }
}

/** True if the two revisions of a rule give every key the same limit. */
function hasSameAmounts(a: LimitRule, b: LimitRule): boolean {
  const textOf = ({ overrides = [] }: LimitRule): string =>
    JSON.stringify(overrides.map(({ key, rule }) => [key, rule.shape]));
  return isSameShape(a.shape, b.shape) && textOf(a) === textOf(b);
}

/** When the newest of these records was saved; -Infinity if there is none. */
function newestOf(earlier: readonly EarlierUsage[]): number {
  return earlier.reduce((newest, { use }) => Math.max(newest, use.wallMs), Number.NEGATIVE_INFINITY);
}

function createRuleKeys(rule: LimitRule): RuleKeys {
  return { rule, live: true, pools: { trusted: new KeyPool('trusted'), claimed: new KeyPool('claimed') } };
}
