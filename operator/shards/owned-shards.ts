// The shards that this replica owns.

import type { Trust } from '../../core/key/key.ts';
import type { SidecarAtOwner } from '../../core/lease/owner/shard-owner.ts';
import { planShard, policiesOfShard } from '../../core/lease/owner/shard-rules.ts';
import type { LeasedShare } from '../../core/lease/owner/shard-shares.ts';
import type { SidecarDeath } from '../../core/lease/owner/share-record.ts';
import type { SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import { type LimitRule, toRules } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { KeyStatus } from '../../core/view/limit-status.ts';
import type { LimitsSource } from '../../core/view/limit-view.ts';
import type { Timer } from '../../lib/runtime/clock.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { claimKey } from '../membership/cluster-layout.ts';
import type { LastReports } from './last-reports.ts';
import { type LedgerState, OwnedShard, type OwnedShardOptions } from './owned-shard.ts';
import { Ownership } from './ownership.ts';
import type { ExactState } from './shard-store.ts';

export type OwnedShardsOptions = Omit<OwnedShardOptions, 'ownership' | 'bucketsElsewhere' | 'unsaved'> & {
  readonly lastReports: Pick<LastReports, 'keep'>;
};

/**
 * How long a lost shard stays in memory, so that its exact usage can be saved if it is reacquired. After that it is
 * assumed to belong to another replica. `OwnedShard.resume` alone decides whether the shard can also be resumed.
 */
const KEEP_UNSAVED_MS = 60_000;

/** How long a shutdown waits for the store, and how often it checks. A drain can evict etcd and a replica together. */
export const STORE_WAIT_MS = 12_000;
const STORE_POLL_MS = 200;

/** The active policies, parsed. */
type Planned = {
  readonly policies: readonly Policy[];
  readonly revision: number;
  readonly isPartial: boolean;
};

/** The owned shards by number. Views read them together, like the limits of one process. */
export class OwnedShards implements LimitsSource {
  readonly #options: OwnedShardsOptions;
  readonly #shards = new Map<number, OwnedShard>();
  /** Recently lost shards, which this replica may win back. */
  readonly #paused = new Map<number, { readonly owned: OwnedShard; readonly expiry: Timer }>();
  #planned: Planned | undefined;

  constructor(options: OwnedShardsOptions) {
    this.#options = options;
  }

  /** The state of each owned shard. */
  get states(): ReadonlyMap<number, OwnedShard['state']> {
    return new Map([...this.#shards].map(([shard, { state }]) => [shard, state]));
  }

  /** The revision of the active policies; 0 before the first. */
  get revision(): number {
    return this.#planned?.revision ?? 0;
  }

  /** All active policies, including those whose limits other replicas own. */
  get policies(): readonly Policy[] {
    return this.#planned?.policies ?? [];
  }

  get rules(): readonly LimitRule[] {
    return [...this.#shards.values()].flatMap(({ rules }) => rules);
  }

  /** All active budgets, including those that other replicas own. */
  get allBudgets(): readonly LimitRule[] {
    return (this.#planned?.policies ?? []).flatMap((policy) =>
      policy.limits.flatMap((limit) =>
        limit.bound.kind === 'budget' ? toRules(policy, limit, this.revision, false) : [],
      ),
    );
  }

  /** The calls that each sidecar has running or waiting, across all owned shards. */
  get holders(): readonly SidecarAtOwner[] {
    return [...this.#shards.values()].flatMap(({ holders }) => holders);
  }

  /** The shares leased to each sidecar. */
  get leasedShares(): readonly LeasedShare[] {
    return [...this.#shards.values()].flatMap(({ leasedShares }) => leasedShares);
  }

  /** The spend of each cluster, per shard. Only a hub has any. */
  get ledgers(): readonly LedgerState[] {
    return [...this.#shards.values()].flatMap(({ ledger }) => ledger ?? []);
  }

  statusesByKey(rule: LimitRule): Iterable<KeyStatus> {
    return this.#shards.get(shardOf(rule))?.statusesByKey(rule) ?? [];
  }

  /** Activates the policies of this revision in every owned shard. `isPartial`: some could not be read. */
  apply(policies: readonly Policy[], revision: number, isPartial = false): void {
    this.#planned = { policies, revision, isPartial };
    const { clusters, hubLink, log } = this.#options;
    const unserved = (clusters ?? hubLink) ? [] : this.allBudgets.filter((rule) => rule.spansClusters);
    for (const { id } of unserved)
      log.warn('calls under a budget with scope AllClusters are denied: set --hub', { limit: id });
    for (const owned of this.#inMemory) this.#applyTo(owned);
  }

  /** Returns the shard, or undefined if this replica does not own it. */
  get(shard: number): OwnedShard | undefined {
    return this.#shards.get(shard);
  }

  /** Starts to serve a shard, on the claim with this revision. */
  won(shard: number, claimRevision: number): void {
    const { owned, expiry } = this.#paused.get(shard) ?? {};
    this.#paused.delete(shard);
    expiry?.cancel();
    const start = (idle: ReadonlyMap<string, number> = new Map()): void => {
      const started = this.#start(new Ownership(shard, claimRevision), owned?.abandon());
      for (const [sidecar, revision] of idle) started.markUnused(sidecar, revision);
    };
    if (owned?.resume(claimRevision, start)) this.#shards.set(shard, owned);
    else start();
  }

  #start(ownership: Ownership, unsaved: ExactState | undefined): OwnedShard {
    const bucketsElsewhere = (trust: Trust): number => {
      let buckets = 0;
      for (const other of this.#shards.values()) if (other !== owned) buckets += other.bucketsOf(trust);
      return buckets;
    };
    const owned = new OwnedShard({ ...this.#options, ownership, bucketsElsewhere, unsaved });
    this.#shards.set(ownership.shard, owned);
    this.#applyTo(owned);
    return owned;
  }

  /** The owned and the paused shards. */
  get #inMemory(): readonly OwnedShard[] {
    return [...this.#shards.values(), ...Array.from(this.#paused.values(), ({ owned }) => owned)];
  }

  #applyTo(owned: OwnedShard): void {
    if (this.#planned === undefined) return;
    const { policies, revision, isPartial } = this.#planned;
    const { shard } = owned.ownership;
    const policySet = { ...planShard(policies, shard, revision), isPartial };
    owned.apply({ policySet, policies: policiesOfShard(policies, shard) });
  }

  /**
   * Resolves once the exact usage of the owned budgets can be saved, or after STORE_WAIT_MS. Without it, the next owner
   * would write off what was saved ahead. Never rejects.
   */
  async untilSavable(): Promise<void> {
    const { store, clock, log, safeUntilMs } = this.#options;
    const untilMs = clock.nowMs() + STORE_WAIT_MS;
    const isStoreUp = (): Promise<boolean> =>
      store.read(claimKey(0)).then(
        () => clock.nowMs() < safeUntilMs(),
        () => false,
      );
    // If the lease has expired, the usage is saved when the shards are won back.
    const isSavable = async (): Promise<boolean> =>
      (await isStoreUp()) && !this.#inMemory.some(({ hasUnsaved }) => hasUnsaved);
    const hasBudgets = this.allBudgets.some(
      (rule) => this.#shards.has(shardOf(rule)) || this.#paused.has(shardOf(rule)),
    );
    if (!hasBudgets || (await isSavable())) return;
    log.warn('waiting for etcd, to save the exact usage of budgets before shutting down');
    while (clock.nowMs() < untilMs && !(await isSavable())) await sleep(clock, STORE_POLL_MS);
  }

  /** Releases the shard gracefully. Never rejects. */
  async release(shard: number): Promise<void> {
    const owned = this.#shards.get(shard);
    this.#shards.delete(shard);
    await owned?.release();
  }

  /** Stops serving the shard immediately, because another replica may own it. */
  lost(shard: number): void {
    const owned = this.#shards.get(shard);
    this.#shards.delete(shard);
    owned?.pause();
    if (!owned?.hasUnsaved) return;
    const expiry = this.#options.clock.after(KEEP_UNSAVED_MS, () => this.#paused.delete(shard)).unref();
    this.#paused.set(shard, { owned, expiry });
  }

  /** Passes a report to its shard. Returns false if the sidecar must send it to another replica. */
  handleReport(sidecar: string, report: SidecarReport): boolean {
    const owned = this.#shards.get(report.shard);
    if (!report.leaving) owned?.handleReport(sidecar, report);
    else if ((owned ?? this.#paused.get(report.shard)?.owned)?.handleLastReport(sidecar, report) !== true)
      this.#options.lastReports.keep(sidecar, report);
    return report.leaving || owned !== undefined;
  }

  /**
   * Records that the sidecar knows the shard owners as of this revision, and has sent reserve requests only to the
   * shards in `requestedShards`.
   */
  ownersAcknowledged(sidecar: string, revision: number, requestedShards: ReadonlySet<number>): void {
    for (const [shard, owned] of this.#shards)
      if (!requestedShards.has(shard)) owned.markUnused(sidecar, revision);
  }

  /** Called when the sidecar is known to be dead. `successor` is the process that has replaced it, if any. */
  removeSidecar(sidecar: string, death?: SidecarDeath, successor?: string): void {
    for (const owned of this.#inMemory) owned.removeSidecar(sidecar, death, successor);
  }
}
