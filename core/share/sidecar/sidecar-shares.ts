// The shares that this sidecar has of limits: whether a call may be decided here, or must be asked for.

import type { BucketTable, Slot } from '../../engine/bucket-table.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { shardOf } from '../../quota/shard.ts';
import type { Standings } from '../../standing.ts';
import { isSpreadable, partOfShape } from '../spreadable.ts';
import { type AskedBucket, type SharedLimit, ShareHolder } from './share-holder.ts';

/** A share that is known here. */
type Known = { rule: LimitRule; readonly holder: ShareHolder };

/** Who gives shares under a rule; without a limit nobody does. */
type Lent = { readonly holder: ShareHolder; readonly limit: SharedLimit | undefined };

/** Of all shards. */
export class SidecarShares {
  readonly #buckets: BucketTable;
  readonly #standings: Standings;
  readonly #holders = new Map<number, ShareHolder>();
  readonly #known = new Map<Slot, Known>();
  /** By rule in force: calls look it up. */
  readonly #lent = new Map<LimitRule, Lent>();
  /** Of the buckets of a call that ends. */
  readonly #levels: number[] = [];

  constructor(buckets: BucketTable, standings: Standings) {
    this.#buckets = buckets;
    this.#standings = standings;
  }

  /** What the owner of this shard leases. */
  of(shard: number): ShareHolder {
    const known = this.#holders.get(shard);
    if (known !== undefined) return known;
    const buckets = this.#buckets;
    const created = new ShareHolder({
      levelOf: (slot, nowMs) => {
        if (!buckets.isBorrowed(slot)) return 0;
        buckets.refill(slot, nowMs);
        return buckets.levelOf(slot);
      },
      add: (slot, units) => {
        if (units !== 0) buckets.chargeMore(slot, -units);
      },
      reshape: (slot, part, nowMs) => {
        buckets.borrow(slot, part, nowMs);
        this.#standings.tellElsewhere(slot, 0);
      },
      tellElsewhere: (slot, units) => this.#standings.tellElsewhere(slot, units),
      expect: (slot, expected) => buckets.expect(slot, expected),
      end: (slot) => this.#end(slot),
    });
    this.#holders.set(shard, created);
    return created;
  }

  /** Other rules are in force. */
  apply(rules: readonly LimitRule[]): void {
    this.#lent.clear();
    const byId = new Map(rules.map((rule) => [rule.id, rule]));
    for (const [slot, known] of this.#known) {
      const rule = byId.get(known.rule.id);
      known.rule = rule ?? known.rule;
      known.holder.reshape(slot, rule && isSpreadable(rule) ? limitOf(rule) : undefined);
    }
  }

  /** Is this bucket decided here? `isNew`: the call has just come. */
  isHere(asked: AskedBucket, isNew: boolean, nowMs: number): boolean {
    const { rule, slot } = asked;
    const lent = this.#lentUnder(rule);
    if (!lent.holder.isOn || lent.limit === undefined) return false;
    if (!this.#known.has(slot)) this.#known.set(slot, { rule, holder: lent.holder });
    return lent.holder.isHere(asked, lent.limit, isNew, nowMs);
  }

  /** A call has ended that was admitted at `sinceMs`: `end` gives back to its buckets what it did not use. */
  settle(slots: Int32Array, sinceMs: number, nowMs: number, end: () => void): void {
    if (this.#known.size === 0) {
      end();
      return;
    }
    for (const [at, slot] of slots.entries()) {
      this.#buckets.refill(slot, nowMs);
      this.#levels[at] = this.#buckets.levelOf(slot);
    }
    end();
    for (const [at, slot] of slots.entries()) {
      const unused = this.#buckets.levelOf(slot) - (this.#levels[at] as number);
      if (unused > 0 && this.#buckets.isBorrowed(slot))
        this.#known.get(slot)?.holder.refund(slot, unused, sinceMs);
    }
  }

  /** Looks at these buckets as if this process had all that is left of them. */
  lookAtAll<T>(slots: Iterable<Slot>, look: () => T): T {
    const shares = [...slots].filter((slot) => this.#buckets.isBorrowed(slot));
    for (const slot of shares) this.#buckets.chargeMore(slot, -this.#standings.elsewhereOf(slot));
    const seen = look();
    for (const slot of shares) this.#buckets.chargeMore(slot, this.#standings.elsewhereOf(slot));
    return seen;
  }

  /** Does this process have a share of the bucket, or want one? */
  isWatched(slot: Slot): boolean {
    return this.#known.get(slot)?.holder.isWatched(slot) === true;
  }

  /** The slot belongs to another bucket from now on. */
  forget(slot: Slot): void {
    this.#known.delete(slot);
  }

  #lentUnder(rule: LimitRule): Lent {
    const known = this.#lent.get(rule);
    if (known !== undefined) return known;
    const lent = {
      holder: this.of(shardOf(rule)),
      limit: isSpreadable(rule) ? limitOf(rule) : undefined,
    };
    this.#lent.set(rule, lent);
    return lent;
  }

  #end(slot: Slot): void {
    const rule = this.#known.get(slot)?.rule;
    if (rule !== undefined) this.#buckets.endBorrowing(slot, rule.shape);
    this.#standings.tellElsewhere(slot, undefined);
  }
}

function limitOf({ shape, failureMode }: LimitRule): SharedLimit {
  return { part: partOfShape(shape), isBudget: shape.calendar !== undefined, failureMode };
}
