// Keeps this replica listed as a member, and acquires and releases its claims. The member entry and the claims are tied
// to an etcd lease. Each reconcile starts from the state in the store, so the next reconcile corrects any failed or
// late write.

import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { Store, StoreLease, WriteCondition } from '../store/store.ts';
import { type ClaimView, isAwaitingSidecars, planClaims } from './claim-plan.ts';
import {
  CLAIMS,
  CLUSTER_PREFIX,
  type Cluster,
  claimKey,
  memberKey,
  type ReplicaClaim,
  type ReplicaMember,
  readCluster,
} from './cluster-layout.ts';

/** How long the store keeps the claims of an unavailable replica. */
const LEASE_MS = 5_000;

/** The reconcile interval when nothing changes. */
const RECONCILE_MS = 1_000;

/** Stalls that add up to this much are reported as the cause of an expired lease. */
const NOTABLE_STALL_MS = 2_000;

/** Receives notifications when this replica acquires or loses a claim. */
export interface ClaimUser {
  /** Called when this replica acquires a claim. It holds the claim until `release` resolves or `lost` is called. */
  won(claim: ReplicaClaim, epoch: number): void;
  /** Stops using the claim gracefully. Never rejects; a second call does nothing. */
  release(claim: ReplicaClaim): Promise<void>;
  /** Called when the claim is lost. Another replica may already hold it. */
  lost(claim: ReplicaClaim): void;
  /** Called when the replicas or shard owners change. */
  clusterChanged(cluster: Cluster): void;
}

export type MembershipOptions = {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  /** The replica's name, which must be unique among the replicas. */
  readonly name: string;
  /** The HOST:PORT that sidecars connect to. */
  readonly address: string;
  readonly healthPort: number;
  readonly user: ClaimUser;
  /** How long the sidecars take to connect to a replica that has joined. */
  connectWindowMs(): number;
};

/**
 * After an etcd outage, other replicas get this long to rejoin and reacquire their shards. Only the previous owner has
 * the exact usage of a shard.
 */
const REJOIN_MS = 5_000;

/** The membership of one replica. The constructor starts joining. */
export class Membership {
  readonly #options: MembershipOptions;
  readonly #stopWatching: () => void;
  readonly #timer: Timer;
  #lease: StoreLease | undefined;
  #cluster: Cluster | undefined;
  /** When each replica was first seen. */
  #known = new Map<string, number>();
  /** Claims of this replica with their epochs. */
  readonly #own = new Map<ReplicaClaim, number>();
  /** Epochs of released claims. A stale read may still show them. */
  readonly #released = new Set<number>();
  #policies = '';
  /** The running tasks, at most one of each name. */
  readonly #tasks = new Map<ReplicaClaim | 'lease' | 'member', Promise<void>>();
  #isLeaving = false;
  /** The last time at which this replica had no valid lease. */
  #cutOffMs = Number.NEGATIVE_INFINITY;
  /** See `ClaimView.vacantSinceMs`. */
  #vacantSinceMs: number | undefined;
  #tickedMs: number;
  /** How late the reconcile timer has fired in total, since the lease was last seen to be valid. */
  #stalledMs = 0;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#tickedMs = options.clock.nowMs();
    this.#stopWatching = options.store.watch(CLUSTER_PREFIX, (reading) => {
      this.#cluster = readCluster(reading);
      this.#reconcile();
      options.user.clusterChanged(this.#cluster);
    });
    this.#timer = options.clock.every(RECONCILE_MS, () => this.#tick());
    this.#reconcile();
  }

  /** The monotonic time until which no other replica can hold these claims. Check it before each use of a claim. */
  get safeUntilMs(): number {
    return this.#lease?.safeUntilMs ?? 0;
  }

  /** True if the other replicas see this one as a member. */
  get isListed(): boolean {
    return this.#entry !== undefined;
  }

  /** True while a large fleet connects to this new replica, and other replicas own the shards. */
  get isAwaitingSidecars(): boolean {
    const cluster = this.#cluster;
    return cluster !== undefined && isAwaitingSidecars(this.#viewOf(cluster), this.#options.clock.nowMs());
  }

  /** Announces the digest of this replica's policy source to the others. */
  setPolicies(digest: string): void {
    this.#policies = digest;
    this.#reconcile();
  }

  get #entry(): ReplicaMember | undefined {
    const entry = this.#cluster?.members.get(this.#options.name);
    return entry !== undefined && entry.lease === this.#lease?.id ? entry : undefined;
  }

  /**
   * Releases all claims gracefully. Other replicas can acquire them once this resolves.
   *
   * @throws If the store does not confirm the release.
   */
  async leave(): Promise<void> {
    const { store, name, user } = this.#options;
    this.#isLeaving = true;
    this.#timer.cancel();
    await Promise.all(this.#tasks.values());
    try {
      // Deregister first, so that the others can compute the next owner of each shard.
      if (this.isListed) await store.write([], [{ kind: 'delete', key: memberKey(name) }]);
    } catch (error) {
      // Nothing can be handed over, but the shards must still stop, or their timers would keep the process alive.
      for (const claim of this.#own.keys()) this.#lose(claim);
      throw error;
    }
    await Promise.all([...this.#own.keys()].map((claim) => user.release(claim)));
    this.#stopWatching();
    await this.#lease?.revoke();
  }

  #tick(): void {
    const nowMs = this.#options.clock.nowMs();
    const lateMs = Math.max(0, nowMs - this.#tickedMs - RECONCILE_MS);
    this.#stalledMs = lateMs + (nowMs < this.safeUntilMs ? 0 : this.#stalledMs);
    this.#tickedMs = nowMs;
    this.#reconcile();
  }

  /** Compares the actual state with the desired one, and starts the missing writes. */
  #reconcile(): void {
    if (this.#isLeaving) return;
    const nowMs = this.#options.clock.nowMs();
    if (nowMs >= this.safeUntilMs) this.#cutOffMs = nowMs;
    const [lease, cluster] = [this.#lease, this.#cluster];
    if (lease === undefined) {
      this.#start('lease', () => this.#enter());
      return;
    }
    if (cluster === undefined) return;
    this.#recognise(cluster, lease);
    const entry = this.#entry;
    if (entry?.policies !== this.#policies) this.#start('member', () => this.#list(lease, entry));
    if (entry === undefined) return;
    const isAllHeld = CLAIMS.every((claim) => cluster.holders.has(claim));
    this.#vacantSinceMs = isAllHeld ? undefined : (this.#vacantSinceMs ?? nowMs);
    const { take, give } = planClaims(this.#viewOf(cluster), nowMs);
    for (const claim of take) this.#start(claim, () => this.#acquire(claim, lease));
    for (const claim of give) this.#start(claim, () => this.#release(claim));
  }

  #viewOf({ holders }: Cluster): ClaimView {
    const others = [...holders].filter(([, holder]) => holder.lease !== this.#lease?.id);
    const own = new Set(this.#own.keys());
    return {
      self: this.#options.name,
      members: this.#known,
      owners: new Set([...holders].flatMap(([claim, { replica }]) => (claim === 'publisher' ? [] : replica))),
      held: new Set([...others.map(([claim]) => claim), ...own]),
      own,
      connectWindowMs: this.#options.connectWindowMs(),
      vacantSinceMs: this.#vacantSinceMs,
    };
  }

  /**
   * Syncs this replica's claims with the store: a timed-out write may have acquired one, and another writer may have
   * removed one.
   */
  #recognise({ revision, holders, members }: Cluster, lease: StoreLease): void {
    for (const [claim, holder] of holders) if (holder.lease === lease.id) this.#win(claim, holder.epoch);
    for (const [claim, epoch] of this.#own) {
      if (revision >= epoch && holders.get(claim)?.epoch !== epoch) this.#lose(claim);
    }
    const nowMs = this.#options.clock.nowMs();
    const awaited = nowMs < this.#cutOffMs + REJOIN_MS ? this.#known : [];
    const listed = [...members.keys()].map((name) => [name, this.#known.get(name) ?? nowMs] as const);
    this.#known = new Map([...awaited, ...listed]);
  }

  /** Runs one task of each name at a time. The next reconcile retries a failed task. */
  #start(name: ReplicaClaim | 'lease' | 'member', run: () => Promise<void>): void {
    if (this.#tasks.has(name)) return;
    const task = run()
      .catch((error: unknown) => this.#options.log.debug('failed to write membership to etcd', { error }))
      .finally(() => this.#tasks.delete(name));
    this.#tasks.set(name, task);
  }

  async #enter(): Promise<void> {
    let isLost = false;
    const lease = await this.#options.store.lease(LEASE_MS, () => {
      isLost = true;
      if (this.#lease === lease) this.#leaseLost();
    });
    if (isLost) return;
    this.#lease = lease;
    this.#released.clear();
    this.#reconcile();
  }

  /**
   * Writes the member entry. This fails while the name is taken, either by another replica or by a killed process whose
   * lease has not expired yet.
   */
  async #list(lease: StoreLease, entry: ReplicaMember | undefined): Promise<void> {
    const { store, name, address, healthPort } = this.#options;
    const key = memberKey(name);
    const value = JSON.stringify({
      address,
      healthPort,
      policies: this.#policies,
      lease: lease.id,
      // A replica of 0.7 leases no shares while any member lacks this.
      spreads: true,
    });
    const isOurs: WriteCondition =
      entry === undefined ? { kind: 'absent', key } : { kind: 'unchanged', key, modRevision: entry.revision };
    await store.write([isOurs], [{ kind: 'put', key, value, lease }]);
  }

  async #acquire(claim: ReplicaClaim, lease: StoreLease): Promise<void> {
    const key = claimKey(claim);
    const value = JSON.stringify({ replica: this.#options.name, lease: lease.id });
    const written = await this.#options.store.write(
      [{ kind: 'absent', key }],
      [{ kind: 'put', key, value, lease }],
    );
    if (written.kind === 'written' && this.#lease === lease) this.#win(claim, written.revision);
  }

  async #release(claim: ReplicaClaim): Promise<void> {
    const epoch = this.#own.get(claim);
    if (epoch === undefined) return;
    await this.#options.user.release(claim);
    const key = claimKey(claim);
    const tryDelete = (): Promise<boolean> =>
      this.#options.store
        .write([{ kind: 'unchanged', key, modRevision: epoch }], [{ kind: 'delete', key }])
        .then(
          () => true,
          () => false,
        );
    // The claim is unused now, so it must be deleted even if the plan changes meanwhile.
    while (!(await tryDelete())) {
      if (this.#own.get(claim) !== epoch || this.#isLeaving) return;
      await sleep(this.#options.clock, RECONCILE_MS, { ref: false });
    }
    this.#released.add(epoch);
    this.#own.delete(claim);
  }

  #win(claim: ReplicaClaim, epoch: number): void {
    if (this.#own.has(claim) || this.#released.has(epoch)) return;
    this.#own.set(claim, epoch);
    this.#options.user.won(claim, epoch);
  }

  #lose(claim: ReplicaClaim): void {
    this.#own.delete(claim);
    this.#options.user.lost(claim);
  }

  #leaseLost(): void {
    const [{ log }, count] = [this.#options, this.#own.size];
    if (this.#stalledMs < NOTABLE_STALL_MS)
      log.warn("this replica's etcd lease expired: rejoining", { count });
    else
      log.warn(
        "this replica's etcd lease expired while the replica was frozen or short of CPU: rejoining; check its CPU request and limit, and the load of its node",
        { count, durationMs: this.#stalledMs },
      );
    this.#lease = undefined;
    for (const claim of this.#own.keys()) this.#lose(claim);
    this.#reconcile();
  }
}
