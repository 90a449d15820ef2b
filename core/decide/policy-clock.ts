// The wall clock of a decider, and the overrides that have expired by it. An expiry is an edit of the policies that
// each process makes by itself, so it needs no connection. Like periods, it follows a clock that is set back.

import type { BucketTable } from '../bucket/bucket-table.ts';
import { expiriesOf, unexpiredAt } from '../key/overrides.ts';
import type { PolicySet } from '../policy/plan.ts';

export class PolicyClock {
  /** When the next override expires; Infinity if none does. */
  nextExpiryWallMs = Number.POSITIVE_INFINITY;
  readonly #buckets: BucketTable;
  #written: PolicySet | undefined;
  #expiries: readonly number[] = [];

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  /** The wall clock at a monotonic time. */
  wallMs(nowMs: number): number {
    return this.#buckets.wallMs(nowMs);
  }

  /** No budget resets and no override expires before this time. */
  get nextResetWallMs(): number {
    return Math.min(this.#buckets.nextResetWallMs, this.nextExpiryWallMs);
  }

  /** Takes new policies. Returns them without the overrides that have expired. */
  take(written: PolicySet, wallMs: number): PolicySet {
    this.#written = written;
    this.#expiries = expiriesOf(written.rules);
    this.nextExpiryWallMs = this.#expiryAfter(wallMs);
    if (written.rules.every(({ overrides }) => overrides === undefined)) return written;
    return { ...written, rules: written.rules.map((rule) => unexpiredAt(rule, wallMs)) };
  }

  /** The policies to activate at this time; undefined if they are the active ones. */
  changeAt(wallMs: number): PolicySet | undefined {
    if (this.#expiryAfter(wallMs) === this.nextExpiryWallMs) return undefined;
    return this.#written && this.take(this.#written, wallMs);
  }

  #expiryAfter(wallMs: number): number {
    return this.#expiries.find((untilMs) => untilMs > wallMs) ?? Number.POSITIVE_INFINITY;
  }
}
