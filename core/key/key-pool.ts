// A pool contains one rule's per-key buckets and overflow buckets. Verified and unverified keys have separate pools.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { KeyPart } from '../call/call.ts';
import { keyText, type OwnKey, type Sharer, sharerText, type Trust } from './key.ts';
import type { BucketAddress } from './key-name.ts';

/** A bucket and its key. */
export type KeyEntry = {
  /** The key's `per` values. For an overflow bucket, values that differ between its keys are replaced by OVERFLOW. */
  readonly key: readonly string[];
  readonly row: BucketIndex;
  readonly trust: Trust;
  /** The verified user that this bucket belongs to, if any. */
  readonly verifiedUser: string | undefined;
  readonly isOverflow: boolean;
};

/** Placeholder for the values of all keys that share an overflow bucket. */
export const OVERFLOW = '(overflow)';

type OverflowBucket = { readonly sharer: Sharer; readonly row: BucketIndex };

/** Tries to evict a bucket, and returns true on success. */
type Forget = (row: BucketIndex) => boolean;

/** Stores buckets by key. key-table.ts decides which keys get a dedicated bucket. */
export class KeyPool {
  readonly #trust: Trust;
  readonly #own = new Map<string, { readonly key: OwnKey; readonly row: BucketIndex }>();
  readonly #keysOf = new Map<string, number>();
  readonly #overflow = new Map<string, OverflowBucket>();
  /** An iterator positioned where the last sweep stopped. */
  #swept = this.#own.values();
  /** The catch-all bucket. All new keys use it once no more overflow buckets may be created. */
  lastResort: BucketIndex | undefined;

  constructor(trust: Trust) {
    this.#trust = trust;
  }

  /** The number of keys with their own bucket. */
  get size(): number {
    return this.#own.size;
  }

  /** The number of overflow buckets, excluding the catch-all `lastResort` bucket. */
  get sharers(): number {
    return this.#overflow.size;
  }

  /** True if the pool has no buckets. */
  get isEmpty(): boolean {
    return this.#own.size === 0 && this.#overflow.size === 0 && this.lastResort === undefined;
  }

  /** The key's own bucket. */
  own(key: OwnKey): BucketIndex | undefined {
    return this.#own.get(keyText(key))?.row;
  }

  /** The overflow bucket of this group of keys. */
  overflow(sharer: Sharer): BucketIndex | undefined {
    return this.#overflow.get(sharerText(sharer))?.row;
  }

  /** The bucket with this address. */
  find(address: BucketAddress): BucketIndex | undefined {
    if (address.kind === 'key') return this.own(address.key);
    return address.kind === 'overflow' ? this.overflow(address.sharer) : this.lastResort;
  }

  /** Every bucket, with its address. */
  *addresses(): Iterable<readonly [BucketAddress, BucketIndex]> {
    const trust = this.#trust;
    for (const { key, row } of this.#own.values()) yield [{ kind: 'key', trust, key }, row];
    for (const { sharer, row } of this.#overflow.values()) yield [{ kind: 'overflow', trust, sharer }, row];
    if (this.lastResort !== undefined) yield [{ kind: 'last-resort', trust }, this.lastResort];
  }

  /** Returns how many keys with a dedicated bucket count against this identity's key quota. */
  keysOf(payer: string): number {
    return this.#keysOf.get(payer) ?? 0;
  }

  /** Assigns a dedicated bucket to the key. */
  add(key: OwnKey, row: BucketIndex): void {
    this.#own.set(keyText(key), { key, row });
    if (key.payer !== undefined) this.#keysOf.set(key.payer, this.keysOf(key.payer) + 1);
  }

  /** Assigns an overflow bucket to a group of keys. */
  share(sharer: Sharer, row: BucketIndex): void {
    this.#overflow.set(sharerText(sharer), { sharer, row });
  }

  /**
   * Offers buckets to `forget` and removes those that it evicts. Each sweep visits all overflow buckets, and the next
   * `most` keys in round-robin order. Returns the number of keys removed.
   */
  sweep(forget: Forget, most: number): number {
    const before = this.#own.size;
    for (let left = Math.min(most, before); left > 0; left--) {
      const { key, row } = this.#nextSwept();
      if (forget(row)) this.#remove(key);
    }
    for (const [text, { row }] of this.#overflow) if (forget(row)) this.#overflow.delete(text);
    if (this.lastResort !== undefined && forget(this.lastResort)) this.lastResort = undefined;
    return before - this.#own.size;
  }

  /**
   * Yields every bucket or, if `only` is given, just that key's bucket and the overflow buckets. `per` is the rule's
   * `per`.
   */
  *entries(per: readonly KeyPart[], only?: OwnKey): Iterable<KeyEntry> {
    const trust = this.#trust;
    const one = only && this.#own.get(keyText(only));
    const own = only === undefined ? this.#own.values() : one === undefined ? [] : [one];
    for (const { key, row } of own)
      yield { key: key.values, row, trust, verifiedUser: key.verifiedUser, isOverflow: false };
    for (const { sharer, row } of this.#overflow.values())
      yield {
        key: toOverflowValues(per, sharer),
        row,
        trust,
        verifiedUser: sharer.verifiedUser,
        isOverflow: true,
      };
    if (this.lastResort === undefined) return;
    const everybody = { agent: undefined, verifiedUser: undefined };
    const key = toOverflowValues(per, everybody);
    yield { key, row: this.lastResort, trust, verifiedUser: undefined, isOverflow: true };
  }

  /** Returns the next key to sweep. The pool must not be empty. */
  #nextSwept(): { readonly key: OwnKey; readonly row: BucketIndex } {
    const next = this.#swept.next();
    if (next.done !== true) return next.value;
    this.#swept = this.#own.values();
    return this.#swept.next().value as { readonly key: OwnKey; readonly row: BucketIndex };
  }

  #remove(key: OwnKey): void {
    this.#own.delete(keyText(key));
    if (key.payer === undefined) return;
    const left = this.keysOf(key.payer) - 1;
    if (left === 0) this.#keysOf.delete(key.payer);
    else this.#keysOf.set(key.payer, left);
  }
}

/** The values by which views and commands name the overflow bucket of these keys. */
export function toOverflowValues(per: readonly string[], { agent, verifiedUser }: Sharer): readonly string[] {
  return per.map(
    (part) => (part === 'agent' ? agent : part === 'user' ? verifiedUser : undefined) ?? OVERFLOW,
  );
}
