// The decider's wall clock, which also expires overrides. Each process applies an expiry locally as a policy edit, so
// no connection is needed. If the clock is set back, expiry follows it, as budget periods do.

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

  /** Stores new policies, and returns them with expired overrides removed. */
  apply(written: PolicySet, wallMs: number): PolicySet {
    this.#written = written;
    this.#expiries = expiriesOf(written.rules);
    this.nextExpiryWallMs = this.#expiryAfter(wallMs);
    if (written.rules.every(({ overrides }) => overrides === undefined)) return written;
    return { ...written, rules: written.rules.map((rule) => unexpiredAt(rule, wallMs)) };
  }

  /** Returns the policies that should be active at `wallMs`, or undefined if they are already active. */
  changeAt(wallMs: number): PolicySet | undefined {
    if (this.#expiryAfter(wallMs) === this.nextExpiryWallMs) return undefined;
    return this.#written && this.apply(this.#written, wallMs);
  }

  #expiryAfter(wallMs: number): number {
    return this.#expiries.find((untilMs) => untilMs > wallMs) ?? Number.POSITIVE_INFINITY;
  }
}
