// An engine and its reference model: one reference bucket for each rule, which decides from the whole history.

import { allocateBucket } from '../../../core/bucket/bucket-lifecycle.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import type { CallCost } from '../../../core/call/cost.ts';
import { type Chain, createChain } from '../../../core/chain/chain.ts';
import { Engine, NOT_RESERVED, type ReservationId } from '../../../core/chain/engine.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { ReferenceBucket, type ReferenceCall } from '../bucket/reference-bucket.ts';
import { amounts, costOf } from '../sample-rules.ts';

/** One allowed call, as the test keeps it. `charges` has undefined for a Shadow rule that did not charge. */
export type AllowedEntry = {
  readonly id: ReservationId;
  readonly atMs: number;
  readonly rules: readonly number[];
  readonly reserved: number;
  readonly charges: readonly (ReferenceCall | undefined)[];
};

/** Rules that all count TotalTokens, so that a call needs the same amount from each. */
export class EngineWorld {
  readonly table = new BucketTable();
  readonly engine = new Engine(this.table);
  readonly rules: readonly LimitRule[];
  readonly slots: readonly number[];
  readonly references: readonly ReferenceBucket[];
  readonly open: AllowedEntry[] = [];
  nowMs = 0;

  constructor(rules: readonly LimitRule[]) {
    this.rules = rules;
    this.slots = rules.map(({ shape }) => allocateBucket(this.table, shape, shape.capacity, 0));
    this.references = rules.map(({ shape }) => new ReferenceBucket(shape, shape.capacity, 0));
  }

  /** The current level of each bucket. */
  levels(): number[] {
    return this.slots.map((slot) => {
      this.table.refill(slot, this.nowMs);
      return this.table.levelOf(slot);
    });
  }

  /** The expected level of each bucket. */
  trueLevels(): number[] {
    return this.references.map((reference) => reference.level(this.nowMs));
  }

  /** Returns the amount that a call with this cost needs from a rule. An estimate is clamped to the bucket size. */
  asked(at: number, amount: number): number {
    return Math.min(amount, this.rules[at]?.shape.capacity ?? 0);
  }

  /** True if the reference buckets would allow the call. */
  fits(rules: readonly number[], amount: number): boolean {
    return rules.every((at) => this.rules[at]?.shadow || this.#fitsAt(at, amount));
  }

  /** Reserves a call over these rules in the engine. An allowed call is charged to the reference buckets too. */
  reserve(rules: readonly number[], amount: number): AllowedEntry | undefined {
    const chain = createChain(
      rules.flatMap((at) => this.rules[at] ?? []),
      rules.map((at) => this.slots[at] ?? 0),
    );
    const id = this.#reserve(chain, costOf({ TotalTokens: amount }, {}));
    if (id === NOT_RESERVED) return undefined;
    const admitted: AllowedEntry = {
      id,
      atMs: this.nowMs,
      rules,
      reserved: amount,
      charges: rules.map((at) =>
        this.#fitsAt(at, amount)
          ? this.references[at]?.charge(this.asked(at, amount), this.nowMs)
          : undefined,
      ),
    };
    this.open.push(admitted);
    return admitted;
  }

  /** Like the decider, reserves in a single step where possible. */
  #reserve(chain: Chain, cost: CallCost): ReservationId {
    const atOnce = this.engine.tryReserve(chain, cost, this.nowMs);
    if (atOnce !== NOT_RESERVED) return atOnce;
    const result = this.engine.reserve(chain, cost, this.nowMs);
    return result.kind === 'allowed' ? result.reservation : NOT_RESERVED;
  }

  /** Settles one of the open calls. If `used` is undefined, the reserved amount is charged. */
  settle(which: number, used: number | undefined): AllowedEntry | undefined {
    const [one] = this.open.splice(which % Math.max(1, this.open.length), 1);
    if (one === undefined) return undefined;
    const actual = used === undefined ? undefined : amounts({ TotalTokens: used });
    if (!this.engine.settle(one.id, actual, this.nowMs)) throw new Error('an open call did not settle');
    one.charges.forEach((charge, i) => {
      if (charge === undefined || used === undefined) return;
      this.references[one.rules[i] ?? 0]?.settle(charge, used, this.nowMs);
    });
    return one;
  }

  /** Reports the usage so far of one open call. */
  reportProgress(which: number, used: number): void {
    const one = this.open[which % Math.max(1, this.open.length)];
    if (one === undefined) return;
    if (!this.engine.reportProgress(one.id, amounts({ TotalTokens: used }), this.nowMs)) {
      throw new Error('an open call was not topped up');
    }
    one.charges.forEach((charge, i) => {
      if (charge !== undefined) this.references[one.rules[i] ?? 0]?.reportProgress(charge, used, this.nowMs);
    });
  }

  #fitsAt(at: number, amount: number): boolean {
    const asked = this.asked(at, amount);
    return asked === 0 || (this.references[at]?.level(this.nowMs) ?? 0) >= asked;
  }
}
