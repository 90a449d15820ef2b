// Maps keys to buckets, in bounded memory. Reaching the bound can never reset or loosen a limit:
//
// - A bucket is evicted only if it is full and nothing can change it any more.
// - If there is no room, a key shares an overflow bucket. If it gets its own bucket later, the new bucket inherits the
//   level.
// - Verified and unverified keys (key.ts) have separate pools, so a flood of one kind does not affect the other.
// - A bucket has the amount of its key (overrides.ts). An overflow bucket has the lowest amount above 0.

import { allocateBucket, isForgettable, reshapeBucket } from '../bucket/bucket-lifecycle.ts';
import { type BucketShape, isSameShape, type Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { resumeUsage, usedSince, useOf } from '../bucket/bucket-usage.ts';
import { regained, type SavedUse } from '../bucket/saved-use.ts';
import type { Call } from '../call/call.ts';
import type { LimitRule } from '../policy/plan.ts';
import { type BucketName, isRemembered, type UseRecord } from './durable-use.ts';
import { type Key, keyOf, TRUSTS, type Trust, toWholeKey } from './key.ts';
import { type BucketAddress, fromBucketName, toBucketName } from './key-name.ts';
import { type KeyEntry, KeyPool } from './key-pool.ts';
import { overrideAt, ruleAtAddress } from './overrides.ts';
import { WithheldSlots } from './withheld-slots.ts';

/** Bounds of the key table. */
export type KeyBounds = {
  /**
   * Maximum number of buckets for unverified keys, over all limits. Verified keys may have as many again. Overflow
   * buckets do not count.
   */
  readonly maxBuckets: number;
  /**
   * Maximum number of client-supplied keys per agent and limit. Further keys share an overflow bucket. It also caps the
   * overflow buckets in each pool of a limit, at no more than 1,000 plus one catch-all bucket.
   */
  readonly maxKeysPerAgent: number;
  /** Buckets of other tables in this process, which count towards `maxBuckets`. */
  readonly bucketsElsewhere?: ((trust: Trust) => number) | undefined;
  /** Maximum number of keys of one pool that a periodic sweep visits. Default: SWEPT_AT_ONCE. */
  readonly sweptAtOnce?: number;
};

/**
 * Maximum number of client-supplied sessions, tools and models of one verified user in one limit, unless
 * `maxKeysPerAgent` is lower.
 */
const MAX_KEYS_PER_USER = 100;

/** The number of keys that an agent may have in one limit, regardless of how few buckets are free. */
const KEYS_FOR_ALL = 1_000;

/** Above KEYS_FOR_ALL, an agent may have at most this many keys per bucket that remains free for other agents. */
const KEYS_PER_FREE = 4;

/**
 * The number of buckets guaranteed to this table, regardless of other tables. It applies to verified and unverified
 * keys separately.
 */
const OWN_BUCKETS = 2_048;

/** Callbacks for other components that refer to bucket rows, so that no bucket is evicted while it is in use. */
export type SlotUse = {
  /** True if the bucket must not be evicted even when full, for example because it has held calls. */
  isPinned(slot: Slot): boolean;
  /** Called when a bucket is created. `saved` is its saved usage. */
  made(slot: Slot, name: BucketName, saved: SavedUse | undefined): void;
  /** Called before a sweep checks whether the bucket is full and can be evicted. */
  swept?(slot: Slot, rule: LimitRule, nowMs: number): void;
  /** Called when the bucket is evicted. Its row may then be reused for another key. */
  forget(slot: Slot): void;
  /** Called when the bucket's limit has changed. */
  reshaped(slot: Slot): void;
};

/** State inherited from before the key table was created. */
export type Past = {
  /** The usage of slow buckets and budgets, as it was saved. */
  readonly saved?: readonly UseRecord[] | undefined;
  /** True if the saved budgets are shared with other processes. See `Decider.adoptUse`. */
  readonly isShared?: boolean;
  /** The usage of other buckets, if a predecessor handed it over. It is not persisted. */
  readonly handedOver?: readonly UseRecord[] | undefined;
  /**
   * The time at which unsaved refilling buckets count as empty, possibly in the future. If undefined, they start full.
   */
  readonly emptyAtMs?: number | undefined;
};

/**
 * Maximum number of overflow buckets in one pool. Each verified user may have one, and each agent if `per` has the
 * agent.
 */
const MAX_SHARERS = 1_000;

/** The minimum time between sweeps, so that a flood of new keys cannot cause a scan for each key. */
const SWEEP_INTERVAL_MS = 1_000;

/** The keys of one pool that a sweep visits: about two milliseconds of work. */
const SWEPT_AT_ONCE = 8_192;

/** A bucket's usage in an earlier run, and its saved usage. */
type EarlierUse = { readonly use: UseRecord; readonly saved?: SavedUse };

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
  readonly #use: SlotUse;
  readonly #rules = new Map<string, RuleKeys>();
  /** Usage of an earlier run, by rule, until the rule is applied. */
  readonly #earlier = new Map<string, EarlierUse[]>();
  /** Keys with their own bucket, over all rules. */
  readonly #sizes: Record<Trust, number> = { trusted: 0, claimed: 0 };
  readonly #overflowSlots = new Set<Slot>();
  /** For each bucket with an override: the index of that override in its rule. */
  readonly #overrides = new Map<Slot, number>();
  readonly #withheld: WithheldSlots;
  #lastSweepMs = Number.NEGATIVE_INFINITY;
  readonly #emptyAtMs: number | undefined;

  /** The buckets in `past` are restored as soon as their rules are applied. */
  constructor(
    buckets: BucketTable,
    bounds: KeyBounds,
    use: SlotUse,
    { saved = [], handedOver = [], emptyAtMs }: Past = {},
  ) {
    this.#buckets = buckets;
    this.#bounds = bounds;
    this.#use = use;
    this.#withheld = new WithheldSlots(buckets);
    this.#emptyAtMs = emptyAtMs;
    this.#remember([...saved.map((use) => ({ use, saved: use })), ...handedOver.map((use) => ({ use }))]);
  }

  /** Replaces the earlier usage with `saved`, for rules that are applied from now on. */
  remember(saved: readonly UseRecord[]): void {
    this.#earlier.clear();
    this.#remember(saved.map((use) => ({ use, saved: use })));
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
  isOverflow(slot: Slot): boolean {
    return this.#overflowSlots.has(slot);
  }

  /**
   * Activates a new set of rules. A rule with an unchanged id keeps its buckets and their usage. A rate whose window was
   * edited, now or since the earlier run, takes over the usage under the old window.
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
  slotOf(rule: LimitRule, call: Call, nowMs: number): Slot {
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

  /** Returns the variant of the active `rule` that has this bucket's limit. */
  ruleAt(rule: LimitRule, slot: Slot): LimitRule {
    if (rule.overrides === undefined) return rule;
    // A view may still read a rule that an edit has replaced.
    const { overrides } = this.#rules.get(rule.id)?.rule ?? rule;
    return overrides?.[this.#overrides.get(slot) ?? -1]?.rule ?? rule;
  }

  /** The keys that have their own bucket under this rule. */
  *namesOf(ruleId: string): Iterable<BucketName> {
    const keys = this.#rules.get(ruleId);
    if (keys === undefined) return;
    for (const trust of TRUSTS)
      for (const key of keys.pools[trust].keys()) yield toBucketName(keys.rule, { kind: 'key', trust, key });
  }

  /** The bucket with this name. A key's own bucket is created if there is room. */
  slotOfName(rule: LimitRule, name: BucketName, nowMs: number): Slot | undefined {
    const keys = this.#rules.get(rule.id);
    if (keys === undefined) return undefined;
    const address = fromBucketName(name);
    if (address.kind === 'key') return this.#own(keys, toWholeKey(rule, address.trust, address.key), nowMs);
    return keys.pools[address.trust].find(address);
  }

  /** The overflow bucket of a key that has no room for its own. Returns undefined unless `name` identifies a key. */
  overflowOfName(rule: LimitRule, name: BucketName, nowMs: number): Slot | undefined {
    const [keys, address] = [this.#rules.get(rule.id), fromBucketName(name)];
    if (keys === undefined || address.kind !== 'key') return undefined;
    return this.#overflow(keys, toWholeKey(rule, address.trust, address.key), nowMs);
  }

  /** The key's own bucket, created if necessary; undefined if there is no room. */
  #own(keys: RuleKeys, key: Key, nowMs: number): Slot | undefined {
    const pool = keys.pools[key.trust];
    const known = pool.own(key);
    if (known !== undefined) return known;
    if (this.#isFull(pool, key)) this.sweep(nowMs, SWEPT_AT_ONCE);
    if (this.#isFull(pool, key)) return undefined;
    // The agent may have been added to or removed from the listed agents since an earlier run, which moves its key to
    // the other pool. Carry its usage over, except for gauges: their usage may be idle slots leased under the old key,
    // which would be unavailable to the new key until that lease ends.
    const other = keys.pools[key.trust === 'trusted' ? 'claimed' : 'trusted'];
    const earlier = keys.rule.shape.windowMs === 0 ? undefined : other.own(key);
    const from = [pool.overflow(key.sharer), pool.lastResort, earlier];
    const address = { kind: 'key', trust: key.trust, key } as const;
    const slot = this.#allocate(keys, ruleAtAddress(keys.rule, address).shape, from, nowMs);
    this.#put(keys, slot, address);
    return slot;
  }

  /** Evicts unused buckets, a batch at a time. Does nothing within a second of the last sweep. */
  sweep(nowMs: number, sweptAtOnce = this.#bounds.sweptAtOnce ?? SWEPT_AT_ONCE): void {
    if (nowMs - this.#lastSweepMs < SWEEP_INTERVAL_MS) return;
    this.#lastSweepMs = nowMs;
    this.#withheld.release();
    const before = this.#buckets.size;
    for (const [id, keys] of this.#rules) {
      const forget = (slot: Slot): boolean => this.#forget(slot, keys.rule, nowMs);
      for (const trust of TRUSTS) this.#sizes[trust] -= keys.pools[trust].sweep(forget, sweptAtOnce);
      if (!keys.live && TRUSTS.every((trust) => keys.pools[trust].isEmpty)) this.#rules.delete(id);
    }
    if (this.#buckets.size < before) this.generation += 1;
  }

  /** Every bucket of a rule with its key values, or only those that `call` could use. For views: creates no bucket. */
  *entriesOf(rule: LimitRule, call?: Call): Iterable<KeyEntry> {
    const pools = this.#rules.get(rule.id)?.pools;
    const only = call && keyOf(rule, call);
    if (pools !== undefined) for (const trust of TRUSTS) yield* pools[trust].entries(rule.per, only);
  }

  #remember(earlier: readonly EarlierUse[]): void {
    for (const each of earlier) this.#earlier.getOrInsert(each.use.ruleId, []).push(each);
  }

  #isFull(pool: KeyPool, { trust, payer, verifiedUser }: Key): boolean {
    const { maxBuckets, maxKeysPerAgent, bucketsElsewhere } = this.#bounds;
    const left = Math.max(OWN_BUCKETS, maxBuckets - (bucketsElsewhere?.(trust) ?? 0));
    const free = Math.min(maxBuckets, left) - this.#sizes[trust];
    if (free <= 0) return true;
    if (payer === undefined) return false;
    const most = verifiedUser === undefined ? maxKeysPerAgent : Math.min(maxKeysPerAgent, MAX_KEYS_PER_USER);
    return pool.keysOf(payer) >= Math.min(most, Math.max(KEYS_FOR_ALL, KEYS_PER_FREE * free));
  }

  /**
   * Creates a bucket for keys that may previously have spent from an overflow bucket. It starts with the highest usage
   * among the `earlier` buckets that they could have used.
   */
  #allocate(
    { rule }: RuleKeys,
    shape: BucketShape,
    earlier: readonly (Slot | undefined)[],
    nowMs: number,
  ): Slot {
    let level = shape.capacity;
    const from = earlier.filter((at) => at !== undefined);
    for (const slot of from) {
      this.#buckets.refill(slot, nowMs);
      const more = Math.max(0, shape.capacity - this.ruleAt(rule, slot).shape.capacity);
      level = Math.min(level, this.#buckets.levelOf(slot) + more);
    }
    const refillsFromMs = isRemembered(shape) ? nowMs : Math.max(nowMs, this.#emptyAtMs ?? nowMs);
    const slot = allocateBucket(
      this.#buckets,
      shape,
      Math.min(level, this.#mostOf(shape, nowMs)),
      refillsFromMs,
    );
    // The level of a shared limit comes from its owner.
    if (shape.windowMs === 0 && !rule.shared) this.#withheld.add(slot, from);
    return slot;
  }

  /** The highest level that a bucket with unknown history can have. */
  #mostOf(shape: BucketShape, nowMs: number): number {
    if (this.#emptyAtMs === undefined || isRemembered(shape)) return shape.capacity;
    return regained({ wallMs: this.#emptyAtMs }, shape, nowMs).units;
  }

  /**
   * An existing overflow bucket always takes precedence, so that a key cannot escape an exhausted bucket by moving to a
   * fuller one.
   */
  #overflow(keys: RuleKeys, key: Key, nowMs: number): Slot {
    const { trust, sharer } = key;
    const pool = keys.pools[trust];
    const known = pool.overflow(sharer);
    if (known !== undefined) return known;
    const hasRoom = pool.sharers < Math.min(this.#bounds.maxKeysPerAgent, MAX_SHARERS);
    if (!hasRoom && pool.lastResort !== undefined) return pool.lastResort;
    const address: BucketAddress = hasRoom
      ? { kind: 'overflow', trust, sharer }
      : { kind: 'last-resort', trust };
    const slot = this.#allocate(keys, ruleAtAddress(keys.rule, address).shape, [pool.lastResort], nowMs);
    this.#put(keys, slot, address);
    return slot;
  }

  /** Adds a new rule, and restores its buckets from an earlier run. */
  #begin(rule: LimitRule, nowMs: number): void {
    const keys = createRuleKeys(rule);
    this.#rules.set(rule.id, keys);
    for (const { use, saved } of this.#earlier.get(rule.id) ?? []) {
      const address = fromBucketName(use);
      const shape = ruleAtAddress(rule, address).shape;
      const slot = allocateBucket(this.#buckets, shape, shape.capacity, nowMs);
      resumeUsage(this.#buckets, slot, use, nowMs);
      this.#put(keys, slot, address, saved);
    }
    this.#earlier.delete(rule.id);
  }

  /** `added`: the ids of the new rules, each with the time of its own saved usage. */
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
        const slot = this.#inherit(keys, address, useOf(buckets, from, nowMs), nowMs);
        buckets.sessionsOf(slot)?.adopt(buckets.sessionsOf(from));
      }
  }

  /** Raises the bucket's usage to `use`. The bucket already has usage if a policy edit was reverted. */
  #inherit(keys: RuleKeys, address: BucketAddress, use: SavedUse, nowMs: number): Slot {
    const buckets = this.#buckets;
    const shape = ruleAtAddress(keys.rule, address).shape;
    const known = keys.pools[address.trust].find(address);
    const slot = known ?? allocateBucket(buckets, shape, shape.capacity, nowMs);
    if (known === undefined) this.#put(keys, slot, address);
    if (buckets.shares.has(slot)) return slot;
    buckets.refill(slot, nowMs);
    const level = shape.capacity - usedSince(buckets, slot, fitUse(use, shape.capacity), nowMs);
    buckets.chargeMore(slot, Math.max(0, buckets.levelOf(slot) - level));
    this.#use.reshaped(slot);
    return slot;
  }

  #put({ rule, pools }: RuleKeys, slot: Slot, address: BucketAddress, saved?: SavedUse): void {
    const pool = pools[address.trust];
    if (address.kind === 'key') {
      pool.add(address.key, slot);
      this.#sizes[address.trust] += 1;
    } else if (address.kind === 'overflow') pool.share(address.sharer, slot);
    else pool.lastResort = slot;
    if (address.kind !== 'key') this.#overflowSlots.add(slot);
    this.#setOverride(slot, overrideAt(rule, address));
    this.#use.made(slot, toBucketName(rule, address), saved);
  }

  #renew(keys: RuleKeys, rule: LimitRule, nowMs: number): void {
    const before = keys.rule;
    keys.rule = rule;
    keys.live = true;
    if (hasSameAmounts(before, rule)) return;
    for (const trust of TRUSTS)
      for (const [address, slot] of keys.pools[trust].addresses()) {
        const old = before.overrides?.[this.#overrides.get(slot) ?? -1]?.rule ?? before;
        this.#setOverride(slot, overrideAt(rule, address));
        const { shape } = this.ruleAt(rule, slot);
        if (isSameShape(old.shape, shape)) continue;
        reshapeBucket(this.#buckets, slot, shape, nowMs);
        this.#use.reshaped(slot);
      }
  }

  #setOverride(slot: Slot, position: number): void {
    if (position < 0) this.#overrides.delete(slot);
    else this.#overrides.set(slot, position);
  }

  #forget(slot: Slot, rule: LimitRule, nowMs: number): boolean {
    this.#use.swept?.(slot, rule, nowMs);
    if (this.#use.isPinned(slot) || !isForgettable(this.#buckets, slot, nowMs)) return false;
    this.#use.forget(slot);
    this.#overflowSlots.delete(slot);
    this.#overrides.delete(slot);
    this.#buckets.release(slot);
    return true;
  }
}

/** True if every key has the same amount under both revisions of a rule. */
function hasSameAmounts(a: LimitRule, b: LimitRule): boolean {
  const textOf = ({ overrides = [] }: LimitRule): string =>
    JSON.stringify(overrides.map(({ key, rule }) => [key, rule.shape]));
  return isSameShape(a.shape, b.shape) && textOf(a) === textOf(b);
}

/** When the newest of these records was saved; -Infinity if there is none. */
function newestOf(earlier: readonly EarlierUse[]): number {
  return earlier.reduce((newest, { use }) => Math.max(newest, use.wallMs), Number.NEGATIVE_INFINITY);
}

function createRuleKeys(rule: LimitRule): RuleKeys {
  return { rule, live: true, pools: { trusted: new KeyPool('trusted'), claimed: new KeyPool('claimed') } };
}

const RATE_ID = /^(?<limit>.*)\/(?<windowMs>[1-9]\d*)$/;

// Finds the rate that was replaced when a window was edited.
//
// The window is the last part of a rule's id, because one limit may have several rates. Editing the window therefore
// creates a new rule, which must inherit the old rule's usage.

/** The ids of rates that were removed from the policies. */
class ReplacedRates {
  readonly #byLimit = new Map<string, { readonly id: string; readonly windowMs: number }[]>();

  /** Ids of budgets and gauges are ignored. */
  constructor(ids: Iterable<string>) {
    for (const id of ids) {
      const { limit, windowMs } = RATE_ID.exec(id)?.groups ?? {};
      if (limit === undefined) continue;
      this.#byLimit.getOrInsert(limit, []).push({ id, windowMs: Number(windowMs) });
    }
  }

  /** The replaced rates of the same limit as rate `id`, closest window first. */
  of(id: string): string[] {
    if (this.#byLimit.size === 0) return [];
    const { limit = '', windowMs } = RATE_ID.exec(id)?.groups ?? {};
    const distanceOf = (other: number): number => Math.abs(Math.log(other / Number(windowMs)));
    return (this.#byLimit.get(limit) ?? [])
      .toSorted((a, b) => distanceOf(a.windowMs) - distanceOf(b.windowMs))
      .map((rate) => rate.id);
  }
}

/** The usage that a bucket of this capacity takes over. As with a lowered limit, the edit adds no debt. */
function fitUse(use: SavedUse, capacity: number): SavedUse {
  return { ...use, used: Math.min(use.used, capacity + Math.max(0, use.used - use.mostAllowed)) };
}
