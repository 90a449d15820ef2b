// The buckets of an owner, as far as sidecars hold parts of them.

import type { Call } from '../call.ts';
import type { BucketTable, Slot } from '../engine/bucket-table.ts';
import type { ChainCache } from '../engine/chain-cache.ts';
import type { KeyTable } from '../engine/key-table.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { FreeUnits } from '../share/owner/share-book.ts';
import type { Standings } from '../standing.ts';
import type { BucketPart } from './messages.ts';

/** What a decider keeps its limits in. */
export type DeciderTables = {
  readonly buckets: BucketTable;
  readonly keys: KeyTable;
  readonly chains: ChainCache;
  readonly standings: Standings;
  /** Do calls wait for this bucket? */
  isAwaited(slot: Slot): boolean;
  /** It was charged: see DurableUse. */
  touch(slot: Slot): void;
  isUnsaved(slot: Slot): boolean;
};

/** A bucket, and the rule that it is of. */
export type OwnerBucket = { readonly rule: LimitRule; readonly slot: Slot };

/** `chargeAt`: where a cost says what a call is charged there. */
type FoundBucket = OwnerBucket & { readonly chargeAt: number };

/** See above. Time is whole monotonic milliseconds. */
export class OwnerBuckets {
  readonly #tables: DeciderTables;
  readonly #lent = new Set<Slot>();

  constructor(tables: DeciderTables) {
    this.#tables = tables;
  }

  /** The bucket of this call under a rule of this owner; undefined where there is no such rule. */
  find(ruleId: string, call: Call, nowMs: number): FoundBucket | undefined {
    const { rules, slots, chargeAt } = this.#tables.chains.chainOfRules([ruleId], call, nowMs);
    return rules[0] && { rule: rules[0], slot: slots[0] as number, chargeAt: chargeAt[0] as number };
  }

  /** The values of `rule.per`, by bucket. */
  keysOf(rule: LimitRule): ReadonlyMap<Slot, readonly string[]> {
    return new Map(Array.from(this.#tables.keys.entriesOf(rule), ({ slot, key }) => [slot, key]));
  }

  /** Others hold this part of a bucket now, and `left` units in it, until more is said. It stays in its slot until `keep`. */
  lend({ rule, slot }: OwnerBucket, part: BucketPart, left: number, nowMs: number): void {
    this.#lent.add(slot);
    // What is held of a budget is charged to it.
    if (!this.#tables.buckets.isBudget(slot)) this.#tables.buckets.lend(slot, rule.shape, part, nowMs);
    this.#tables.standings.tellElsewhere(slot, left);
  }

  /** Nobody holds anything of this bucket any more. */
  keep(slot: Slot): void {
    this.#lent.delete(slot);
    this.#tables.standings.tellElsewhere(slot, undefined);
  }

  /** Between `lend` and `keep`. */
  isLent(slot: Slot): boolean {
    return this.#lent.has(slot);
  }

  /** What is left of a bucket while sidecars hold shares of it. Its rule may change. */
  freeUnitsOf(bucket: OwnerBucket): FreeUnits {
    const { buckets } = this.#tables;
    const { slot } = bucket;
    return {
      refill: (nowMs) => {
        buckets.refill(slot, nowMs);
        const periodEndMs = buckets.periodEndMs(slot);
        return { level: buckets.levelOf(slot), room: buckets.missingOf(slot), periodEndMs };
      },
      isUnsaved: () => this.#tables.isUnsaved(slot),
      isAwaited: () => this.#tables.isAwaited(slot),
      take: (units) => {
        buckets.chargeMore(slot, units);
        this.#tables.touch(slot);
      },
      giveBack: (units) => {
        buckets.giveBack(slot, units);
        this.#tables.touch(slot);
      },
      lend: (part, left, nowMs) => this.lend(bucket, part, left, nowMs),
    };
  }

  /** Decides as if these buckets had so much less. */
  keeping<T>(kept: ReadonlyMap<Slot, number>, decide: () => T): T {
    for (const [slot, units] of kept) this.#tables.buckets.chargeMore(slot, units);
    const decided = decide();
    for (const [slot, units] of kept) this.#tables.buckets.chargeMore(slot, -units);
    return decided;
  }

  /** Calls have used so much of a bucket, here or by what was lent: see `KeyStanding`. */
  countUse(slot: Slot, units: number, nowMs: number): void {
    this.#tables.standings.countUse(slot, units, nowMs);
  }
}
