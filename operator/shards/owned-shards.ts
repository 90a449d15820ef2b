// The shards that this replica owns.

import type { Trust } from '../../core/key/key.ts';
import type { Death } from '../../core/lease/owner/bucket-shares.ts';
import type { Holder } from '../../core/lease/owner/shard-owner.ts';
import { planShard } from '../../core/lease/owner/shard-rules.ts';
import type { LeasedPart } from '../../core/lease/owner/shard-shares.ts';
import type { Report } from '../../core/lease/protocol/reserve-messages.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import { type LimitRule, toRules } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { LimitsSource } from '../../core/view/limit-view.ts';
import type { KeyStanding } from '../../core/view/standing.ts';
import { OwnedShard, type OwnedShardOptions } from './owned-shard.ts';

export type OwnedShardsOptions = Omit<OwnedShardOptions, 'shard' | 'epoch' | 'spreads' | 'bucketsElsewhere'>;

/** Policies as owners need them. */
type Planned = { readonly policies: readonly Policy[]; readonly revision: number };

/** By number. All of them together are read like the limits of one process. */
export class OwnedShards implements LimitsSource {
  readonly #options: OwnedShardsOptions;
  readonly #shards = new Map<number, OwnedShard>();
  #planned: Planned | undefined;

  constructor(options: OwnedShardsOptions) {
    this.#options = options;
  }

  /** Those that are owned, and how they do. */
  get states(): ReadonlyMap<number, OwnedShard['state']> {
    return new Map([...this.#shards].map(([shard, { state }]) => [shard, state]));
  }

  /** Of the policies in force; 0 before the first. */
  get revision(): number {
    return this.#planned?.revision ?? 0;
  }

  /** All that are active, whoever owns their limits. */
  get policies(): readonly Policy[] {
    return this.#planned?.policies ?? [];
  }

  get rules(): readonly LimitRule[] {
    return [...this.#shards.values()].flatMap(({ rules }) => rules);
  }

  /** The active budgets, whoever owns them. */
  get allBudgets(): readonly LimitRule[] {
    return (this.#planned?.policies ?? []).flatMap((policy) =>
      policy.limits.flatMap((limit) =>
        limit.bound.kind === 'budget' ? toRules(policy, limit, this.revision, false) : [],
      ),
    );
  }

  /** What each sidecar holds, shard by shard. */
  get holders(): readonly Holder[] {
    return [...this.#shards.values()].flatMap(({ holders }) => holders);
  }

  /** What each sidecar has been lent. */
  get leasedParts(): readonly LeasedPart[] {
    return [...this.#shards.values()].flatMap(({ leasedParts }) => leasedParts);
  }

  standingsByKey(rule: LimitRule): Iterable<KeyStanding> {
    return this.#shards.get(shardOf(rule))?.standingsByKey(rule) ?? [];
  }

  /** Activates the policies of this revision in every owned shard. */
  apply(policies: readonly Policy[], revision: number): void {
    this.#planned = { policies, revision };
    for (const [shard, owned] of this.#shards) owned.apply(planShard(policies, shard, revision));
  }

  /** Undefined where it is not owned here. */
  get(shard: number): OwnedShard | undefined {
    return this.#shards.get(shard);
  }

  /** `spreads`: it may give shares. */
  won(shard: number, epoch: number, spreads: boolean): void {
    const bucketsElsewhere = (trust: Trust): number => {
      let buckets = 0;
      for (const other of this.#shards.values()) if (other !== owned) buckets += other.bucketsOf(trust);
      return buckets;
    };
    const owned = new OwnedShard({ ...this.#options, shard, epoch, spreads, bucketsElsewhere });
    this.#shards.set(shard, owned);
    if (this.#planned !== undefined)
      owned.apply(planShard(this.#planned.policies, shard, this.#planned.revision));
  }

  /** Gives the shard up in order. Never rejects. */
  async release(shard: number): Promise<void> {
    const owned = this.#shards.get(shard);
    this.#shards.delete(shard);
    await owned?.release();
  }

  /** Somebody else may own it. */
  lost(shard: number): void {
    this.#shards.get(shard)?.abandon();
    this.#shards.delete(shard);
  }

  /** Takes a report to a shard. False when it is owned by nobody here. */
  take(sidecar: string, report: Report): boolean {
    const owned = this.#shards.get(report.shard);
    owned?.take(sidecar, report);
    return owned !== undefined;
  }

  /** The sidecar knows who owns what as of this revision, and never asked anything of other shards than these. */
  ownersTaken(sidecar: string, revision: number, asked: ReadonlySet<number>): void {
    for (const [shard, owned] of this.#shards)
      if (owned.epoch <= revision && !asked.has(shard)) owned.hasNothing(sidecar);
  }

  /** The sidecar is known to be dead. */
  gone(sidecar: string, death?: Death): void {
    for (const owned of this.#shards.values()) owned.gone(sidecar, death);
  }
}
