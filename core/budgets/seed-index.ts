// Looks up the usage that a seed (seed.ts) gives to a bucket.

import { mayBeClientSupplied, toCanonicalValues } from '../key/key.ts';
import { type BucketName, fromBucketName, toBucketName } from '../key/key-name.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Seed } from './seed.ts';

/** A seed, and its usage by key. */
export class SeedIndex {
  readonly seed: Seed;
  readonly #rule: LimitRule;
  readonly #used = new Map<string, number>();

  constructor(seed: Seed, rule: LimitRule) {
    this.seed = seed;
    this.#rule = rule;
    for (const { values, used } of seed.usage) {
      this.#add(values, used);
      // All unverified users of a session share its key.
      if (values.length > rule.per.length) this.#add(values.slice(0, rule.per.length), used);
    }
  }

  /** The seeded keys, if they are known to be verified. Otherwise only a call can tell which key its values have. */
  get certainNames(): BucketName[] {
    if (this.#rule.per.some(mayBeClientSupplied)) return [];
    return this.seed.usage.map(({ values }) => {
      const key = { values, verifiedUser: undefined, payer: undefined };
      return toBucketName(this.#rule, { kind: 'key', trust: 'trusted', key });
    });
  }

  /** The usage that this bucket starts with. It is 0 for an overflow bucket, which belongs to no single key. */
  usedBy(name: BucketName): number {
    const address = fromBucketName(name);
    if (address.kind !== 'key') return 0;
    const { values, verifiedUser } = address.key;
    const isSplit = verifiedUser !== undefined && !this.#rule.per.includes('user');
    return this.#used.get((isSplit ? [...values, verifiedUser] : values).join('\n')) ?? 0;
  }

  #add(values: readonly string[], used: number): void {
    const text = toCanonicalValues(this.#rule.per, values).join('\n');
    this.#used.set(text, (this.#used.get(text) ?? 0) + used);
  }
}
