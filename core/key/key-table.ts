// Which bucket a key has. Memory is bounded, and the bound can never be used to reset or to loosen a limit:
// only a full bucket that nothing can change any more is forgotten, and a key that found no room shares an overflow
// bucket, from which later buckets inherit the level. What callers make up and what is trusted (key.ts) have rooms of
// their own with nothing in common, so that a flood of the one leaves the other alone.

import { type BucketShape, isSameShape, type Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { regained, type SavedUse } from '../bucket/saved-use.ts';
import type { Call } from '../call/call.ts';
import type { LimitRule } from '../policy/plan.ts';
import { type BucketName, isRemembered, type UseRecord } from './durable-use.ts';
import { type Key, keyOf, TRUSTS, type Trust, toWholeKey } from './key.ts';
import { type BucketPlace, fromBucketName, toBucketName } from './key-name.ts';
import { type KeyEntry, KeyPool } from './key-pool.ts';

/** Bounds of the key table. */
export type KeyBounds = {
  /**
   * Buckets of all limits together whose keys callers make up, and as many again whose keys are trusted; the overflow
   * buckets not counted.
   */
  readonly maxBuckets: number;
  /**
   * Distinct keys that one agent may make up in one limit; the rest share an overflow bucket. There are at most as many
   * overflow buckets, never more than 1,000, and one more, in one limit and for each trust.
   */
  readonly maxKeysPerAgent: number;
  /** Buckets of other tables in this process, which count towards `maxBuckets`. */
  readonly bucketsElsewhere?: ((trust: Trust) => number) | undefined;
};

/** Distinct sessions, tools and models that one verified user may make up in one limit, where an agent may not have fewer. */
const MAX_KEYS_PER_USER = 100;

/** Keys that an agent may have in one limit however few buckets are free. */
const KEYS_FOR_ALL = 1_000;

/** Beyond them it has at most so many for each bucket that it leaves free for others. */
const KEYS_PER_FREE = 4;

/** Buckets of each trust that other tables cannot take from this one. */
const OWN_BUCKETS = 2_048;

/** Who else holds on to slots, so that forgetting a bucket does not pull it from under them. */
export type SlotUse = {
  /** A slot that must stay although its bucket is full: calls are held on it. */
  isPinned(slot: Slot): boolean;
  /** A bucket was made; `saved` is what is saved of it. */
  made(slot: Slot, name: BucketName, saved: SavedUse | undefined): void;
  /** The bucket is about to be looked at, and forgotten if it is full. */
  swept?(slot: Slot, rule: LimitRule, nowMs: number): void;
  /** The slot was given back and may soon belong to another key. */
  forget(slot: Slot): void;
  /** The bucket in this slot has other numbers now. */
  reshaped(slot: Slot): void;
};

/** What is known of the time before a table of keys was made. */
export type Past = {
  /** The use of slow buckets and budgets, as it was saved. */
  readonly saved?: readonly UseRecord[] | undefined;
  /** Other processes spend the budgets that are saved, too: `Decider.adoptUse`. */
  readonly isShared?: boolean;
  /** All other use, as far as it is known. It is saved nowhere any more. */
  readonly handedOver?: readonly UseRecord[] | undefined;
  /** Whatever refills and is not saved was empty at this time, which may be to come; undefined: it was full. */
  readonly emptyAtMs?: number | undefined;
};

/** Agents with an overflow bucket of their own in one limit, where `per` has the agent; so too verified users. */
const MAX_SHARERS = 1_000;

/** Keys are swept for room at most this often, so that a flood of new keys cannot buy a scan each. */
const SWEEP_INTERVAL_MS = 1_000;

/** Keys of one limit and trust that a sweep looks at: some two milliseconds. */
const SWEPT_AT_ONCE = 8_192;

/** Use of an earlier run, and what is saved of it. */
type Earlier = { readonly use: UseRecord; readonly saved?: SavedUse };

type RuleKeys = {
  rule: LimitRule;
  /** False once no policy has the rule any more: its buckets stay until they are full, so that a rule that comes back resumes. */
  live: boolean;
  readonly rooms: Readonly<Record<Trust, KeyPool>>;
};

/** The buckets of every rule by key. */
export class KeyTable {
  /** Rises whenever slots were given back: whoever caches slots must resolve them anew. */
  generation = 0;
  readonly #buckets: BucketTable;
  readonly #bounds: KeyBounds;
  readonly #use: SlotUse;
  readonly #rules = new Map<string, RuleKeys>();
  /** Use of an earlier run, by rule, until the rule is applied. */
  readonly #earlier = new Map<string, Earlier[]>();
  /** Keys with a bucket of their own, over all rules. */
  readonly #sizes: Record<Trust, number> = { trusted: 0, claimed: 0 };
  readonly #overflowSlots = new Set<Slot>();
  #lastSweepMs = Number.NEGATIVE_INFINITY;
  readonly #emptyAtMs: number | undefined;

  /** `past`: what is known of the time before; its buckets are there again as soon as their rules are. */
  constructor(
    buckets: BucketTable,
    bounds: KeyBounds,
    use: SlotUse,
    { saved = [], handedOver = [], emptyAtMs }: Past = {},
  ) {
    this.#buckets = buckets;
    this.#bounds = bounds;
    this.#use = use;
    this.#emptyAtMs = emptyAtMs;
    this.#remember([...saved.map((use) => ({ use, saved: use })), ...handedOver.map((use) => ({ use }))]);
  }

  /** All that is saved now, for rules that are applied from now on. */
  remember(saved: readonly UseRecord[]): void {
    this.#earlier.clear();
    this.#remember(saved.map((use) => ({ use, saved: use })));
  }

  /** Keys of this trust that have a bucket of their own. */
  sizeOf(trust: Trust): number {
    return this.#sizes[trust];
  }

  /** Overflow buckets in use for keys of this trust. */
  overflowSizeOf(trust: Trust): number {
    let count = 0;
    for (const { rooms } of this.#rules.values()) {
      const { sharers, lastResort } = rooms[trust];
      count += sharers + (lastResort === undefined ? 0 : 1);
    }
    return count;
  }

  /** Do several keys share this bucket because they found no room? */
  isOverflow(slot: Slot): boolean {
    return this.#overflowSlots.has(slot);
  }

  /** Takes over a new set of rules. Buckets of rules with the same id keep what was used. */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    for (const keys of this.#rules.values()) keys.live = false;
    for (const rule of rules) {
      const keys = this.#rules.get(rule.id);
      if (keys === undefined) this.#begin(rule, nowMs);
      else this.#renew(keys, rule, nowMs);
    }
    this.generation += 1;
  }

  /** The bucket of this call under this rule; makes one where there is none yet. */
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

  /** The keys that have a bucket of their own under this rule. */
  *namesOf(ruleId: string): Iterable<BucketName> {
    const keys = this.#rules.get(ruleId);
    if (keys === undefined) return;
    for (const trust of TRUSTS)
      for (const key of keys.rooms[trust].keys()) yield toBucketName(keys.rule, { kind: 'key', trust, key });
  }

  /** The bucket of this name; that of a key is made if there is room. */
  slotOfName(rule: LimitRule, name: BucketName, nowMs: number): Slot | undefined {
    const keys = this.#rules.get(rule.id);
    if (keys === undefined) return undefined;
    const place = fromBucketName(name);
    if (place.kind === 'key') return this.#own(keys, toWholeKey(rule, place.trust, place.key), nowMs);
    const room = keys.rooms[place.trust];
    return place.kind === 'overflow' ? room.overflow(place.sharer) : room.lastResort;
  }

  /** Undefined where there is no room for one. */
  #own(keys: RuleKeys, key: Key, nowMs: number): Slot | undefined {
    const room = keys.rooms[key.trust];
    const known = room.own(key);
    if (known !== undefined) return known;
    if (this.#isFull(room, key)) this.sweep(nowMs);
    if (this.#isFull(room, key)) return undefined;
    // Whether an agent is listed may have changed since an earlier run: it goes on with what it had used.
    const earlier = keys.rooms[key.trust === 'trusted' ? 'claimed' : 'trusted'].own(key);
    const slot = this.#allocate(keys, key, nowMs, earlier);
    this.#put(keys, slot, { kind: 'key', trust: key.trust, key });
    return slot;
  }

  /** Forgets buckets that may be forgotten, of many keys a part at a time; does nothing within a second of the last time. */
  sweep(nowMs: number): void {
    if (nowMs - this.#lastSweepMs < SWEEP_INTERVAL_MS) return;
    this.#lastSweepMs = nowMs;
    const before = this.#buckets.size;
    for (const [id, keys] of this.#rules) {
      const forget = (slot: Slot): boolean => this.#forget(slot, keys.rule, nowMs);
      for (const trust of TRUSTS) this.#sizes[trust] -= keys.rooms[trust].sweep(forget, SWEPT_AT_ONCE);
      if (!keys.live && TRUSTS.every((trust) => keys.rooms[trust].isEmpty)) this.#rules.delete(id);
    }
    if (this.#buckets.size < before) this.generation += 1;
  }

  /** Every bucket of a rule with its key values, for a person to look at. With `call`, those that it could use. Makes none. */
  *entriesOf(rule: LimitRule, call?: Call): Iterable<KeyEntry> {
    const rooms = this.#rules.get(rule.id)?.rooms;
    const only = call && keyOf(rule, call);
    if (rooms !== undefined) for (const trust of TRUSTS) yield* rooms[trust].entries(rule.per, only);
  }

  #remember(earlier: readonly Earlier[]): void {
    for (const each of earlier) {
      const known = this.#earlier.get(each.use.ruleId);
      if (known === undefined) this.#earlier.set(each.use.ruleId, [each]);
      else known.push(each);
    }
  }

  #isFull(room: KeyPool, { trust, payer, verifiedUser }: Key): boolean {
    const { maxBuckets, maxKeysPerAgent, bucketsElsewhere } = this.#bounds;
    const left = Math.max(OWN_BUCKETS, maxBuckets - (bucketsElsewhere?.(trust) ?? 0));
    const free = Math.min(maxBuckets, left) - this.#sizes[trust];
    if (free <= 0) return true;
    if (payer === undefined) return false;
    const most = verifiedUser === undefined ? maxKeysPerAgent : Math.min(maxKeysPerAgent, MAX_KEYS_PER_USER);
    return room.keysOf(payer) >= Math.min(most, Math.max(KEYS_FOR_ALL, KEYS_PER_FREE * free));
  }

  /**
   * A bucket for a key or for sharers, who may have spent from an overflow bucket before they got it. It therefore
   * starts no fuller than the overflow buckets they could have used, and than the bucket they had `earlier`.
   */
  #allocate({ rule, rooms }: RuleKeys, { trust, sharer }: Key, nowMs: number, earlier?: Slot): Slot {
    let level = rule.shape.capacity;
    for (const slot of [rooms[trust].overflow(sharer), rooms[trust].lastResort, earlier]) {
      if (slot === undefined) continue;
      this.#buckets.refill(slot, nowMs);
      level = Math.min(level, this.#buckets.levelOf(slot));
    }
    const earnsFromMs = isRemembered(rule.shape) ? nowMs : Math.max(nowMs, this.#emptyAtMs ?? nowMs);
    return this.#buckets.allocate(rule.shape, Math.min(level, this.#mostOf(rule.shape, nowMs)), earnsFromMs);
  }

  /** What a bucket can hold that nothing is known of. */
  #mostOf(shape: BucketShape, nowMs: number): number {
    if (this.#emptyAtMs === undefined || isRemembered(shape)) return shape.capacity;
    return regained({ wallMs: this.#emptyAtMs }, shape, nowMs).units;
  }

  /** An overflow bucket that exists is always used, so that no key can go from a spent one to a fuller one. */
  #overflow(keys: RuleKeys, key: Key, nowMs: number): Slot {
    const { trust, sharer } = key;
    const room = keys.rooms[trust];
    const known = room.overflow(sharer);
    if (known !== undefined) return known;
    const hasRoom = room.sharers < Math.min(this.#bounds.maxKeysPerAgent, MAX_SHARERS);
    if (!hasRoom && room.lastResort !== undefined) return room.lastResort;
    const slot = this.#allocate(keys, key, nowMs);
    this.#put(keys, slot, hasRoom ? { kind: 'overflow', trust, sharer } : { kind: 'last-resort', trust });
    return slot;
  }

  /** A rule without buckets: it resumes what an earlier run left of it. */
  #begin(rule: LimitRule, nowMs: number): void {
    const keys = createRuleKeys(rule);
    this.#rules.set(rule.id, keys);
    for (const { use, saved } of this.#earlier.get(rule.id) ?? []) {
      const slot = this.#buckets.allocate(rule.shape, rule.shape.capacity, nowMs);
      this.#buckets.resume(slot, use, nowMs);
      this.#put(keys, slot, fromBucketName(use), saved);
    }
    this.#earlier.delete(rule.id);
  }

  #put({ rule, rooms }: RuleKeys, slot: Slot, place: BucketPlace, saved?: SavedUse): void {
    const room = rooms[place.trust];
    if (place.kind === 'key') {
      room.add(place.key, slot);
      this.#sizes[place.trust] += 1;
    } else if (place.kind === 'overflow') room.share(place.sharer, slot);
    else room.lastResort = slot;
    if (place.kind !== 'key') this.#overflowSlots.add(slot);
    this.#use.made(slot, toBucketName(rule, place), saved);
  }

  #renew(keys: RuleKeys, rule: LimitRule, nowMs: number): void {
    const isReshaped = !isSameShape(keys.rule.shape, rule.shape);
    keys.rule = rule;
    keys.live = true;
    if (!isReshaped) return;
    for (const { slot } of this.entriesOf(rule)) {
      this.#buckets.reshape(slot, rule.shape, nowMs);
      this.#use.reshaped(slot);
    }
  }

  #forget(slot: Slot, rule: LimitRule, nowMs: number): boolean {
    this.#use.swept?.(slot, rule, nowMs);
    if (this.#use.isPinned(slot) || !this.#buckets.isForgettable(slot, nowMs)) return false;
    this.#use.forget(slot);
    this.#overflowSlots.delete(slot);
    this.#buckets.release(slot);
    return true;
  }
}

function createRuleKeys(rule: LimitRule): RuleKeys {
  return { rule, live: true, rooms: { trusted: new KeyPool('trusted'), claimed: new KeyPool('claimed') } };
}
