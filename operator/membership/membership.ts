// One replica among the others: it is listed as long as its lease lives, and has claims that go with the lease. What it does is
// always planned anew from what the store shows, so whatever fails or is answered late is put right with the next look.

import { setTimeout as pause } from 'node:timers/promises';
import type { Clock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import type { Condition, Store, StoreLease } from '../store/store.ts';
import { planClaims } from './claim-plan.ts';
import {
  CLUSTER_PREFIX,
  type Claim,
  type Cluster,
  claimKey,
  isSpreading,
  type Member,
  memberKey,
  readCluster,
} from './cluster-layout.ts';

/** How long the store keeps the claims of a replica that is silent. */
const LEASE_MS = 5_000;

/** How often plans are made when nothing happens. */
const LOOK_MS = 1_000;

/** What is done with claims. */
export interface ClaimUser {
  /** The claim is this replica's, until `release` has resolved, or `lost`. `spreads`: as `isSpreading`. */
  won(claim: Claim, epoch: number, spreads: boolean): void;
  /** Stops using it, in order. Never rejects; a second time it has nothing to do. */
  release(claim: Claim): Promise<void>;
  /** It may be somebody else's already. */
  lost(claim: Claim): void;
  /** Replicas or owners have changed. */
  clusterChanged(cluster: Cluster): void;
}

export type MembershipOptions = {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  /** Unlike that of every other replica. */
  readonly name: string;
  /** Where sidecars reach it, HOST:PORT. */
  readonly address: string;
  readonly healthPort: number;
  readonly user: ClaimUser;
};

/** Begins at once. */
export class Membership {
  readonly #options: MembershipOptions;
  readonly #stopFollowing: () => void;
  readonly #looker: NodeJS.Timeout;
  #lease: StoreLease | undefined;
  #cluster: Cluster | undefined;
  /** Since when replicas are known. */
  #known = new Map<string, number>();
  /** Claims of this replica with their epochs. */
  readonly #own = new Map<Claim, number>();
  /** Those that were won when not every replica knew shares. */
  readonly #unspread = new Set<Claim>();
  /** Epochs that were given up: a late reading may still show them. */
  readonly #given = new Set<number>();
  #policies = '';
  /** What is under way, each once. */
  readonly #tasks = new Map<Claim | 'lease' | 'member', Promise<void>>();
  #isLeaving = false;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#stopFollowing = options.store.follow(CLUSTER_PREFIX, (reading) => {
      this.#cluster = readCluster(reading);
      this.#look();
      options.user.clusterChanged(this.#cluster);
    });
    this.#looker = setInterval(() => this.#look(), LOOK_MS);
    this.#look();
  }

  /** Until when nobody else can have the claims, in monotonic milliseconds. To be asked whenever something is done by them. */
  get safeUntilMs(): number {
    return this.#lease?.safeUntilMs ?? 0;
  }

  /** Do the others see this replica? */
  get isListed(): boolean {
    return this.#entry !== undefined;
  }

  /** Tells the others which policies are in the directory of this replica, by their digest. */
  setPolicies(digest: string): void {
    this.#policies = digest;
    this.#look();
  }

  get #entry(): Member | undefined {
    const entry = this.#cluster?.members.get(this.#options.name);
    return entry !== undefined && entry.lease === this.#lease?.id ? entry : undefined;
  }

  /** Gives everything up in order. Others can have it once this resolves; rejects when the store does not hear of it. */
  async leave(): Promise<void> {
    const { store, name, user } = this.#options;
    this.#isLeaving = true;
    clearInterval(this.#looker);
    await Promise.all(this.#tasks.values());
    // First, so that the others know whose shards these will be.
    if (this.isListed) await store.write([], [{ kind: 'delete', key: memberKey(name) }]);
    await Promise.all([...this.#own.keys()].map((claim) => user.release(claim)));
    this.#stopFollowing();
    await this.#lease?.revoke();
  }

  /** Compares what is with what should be, and starts what is missing. */
  #look(): void {
    if (this.#isLeaving) return;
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
    const others = [...cluster.holders].filter(([, holder]) => holder.lease !== lease.id);
    const own = new Set(this.#own.keys());
    const held = new Set([...others.map(([claim]) => claim), ...own]);
    const view = { self: this.#options.name, members: this.#known, held, own };
    const { take, give } = planClaims(view, this.#options.clock.nowMs());
    for (const claim of take) this.#start(claim, () => this.#take(claim, lease));
    // One that is won anew gives shares.
    const old = isSpreading(cluster) ? this.#unspread : [];
    for (const claim of [...give, ...old]) this.#start(claim, () => this.#give(claim));
  }

  /** Takes in what a write did that was not answered, and what somebody did behind our back. */
  #recognise({ revision, holders, members }: Cluster, lease: StoreLease): void {
    for (const [claim, holder] of holders) if (holder.lease === lease.id) this.#win(claim, holder.epoch);
    for (const [claim, epoch] of this.#own) {
      if (revision >= epoch && holders.get(claim)?.epoch !== epoch) this.#lose(claim);
    }
    const nowMs = this.#options.clock.nowMs();
    // Shares that are out stay with those who know of them.
    const peers = [...members].filter(([, { spreads }]) => spreads);
    this.#known = new Map(peers.map(([name]) => [name, this.#known.get(name) ?? nowMs]));
  }

  /** Runs one task of each name at a time; what fails is planned again with the next look. */
  #start(name: Claim | 'lease' | 'member', run: () => Promise<void>): void {
    if (this.#tasks.has(name)) return;
    const task = run()
      .catch((error: unknown) => this.#options.log.debug('etcd did not do as asked', { error }))
      .finally(() => this.#tasks.delete(name));
    this.#tasks.set(name, task);
  }

  async #enter(): Promise<void> {
    let isLost = false;
    const lease = await this.#options.store.lease(LEASE_MS, () => {
      isLost = true;
      if (this.#lease === lease) this.#forgotten();
    });
    if (isLost) return;
    this.#lease = lease;
    this.#given.clear();
    this.#look();
  }

  /** A run of this name that was killed is listed until its lease has run out; another replica of this name for ever. */
  async #list(lease: StoreLease, entry: Member | undefined): Promise<void> {
    const { store, name, address, healthPort } = this.#options;
    const key = memberKey(name);
    const value = JSON.stringify({
      address,
      healthPort,
      policies: this.#policies,
      lease: lease.id,
      spreads: true,
    });
    const isOurs: Condition =
      entry === undefined ? { kind: 'absent', key } : { kind: 'unchanged', key, modRevision: entry.revision };
    await store.write([isOurs], [{ kind: 'put', key, value, lease }]);
  }

  async #take(claim: Claim, lease: StoreLease): Promise<void> {
    const key = claimKey(claim);
    const value = JSON.stringify({ replica: this.#options.name, lease: lease.id });
    const written = await this.#options.store.write(
      [{ kind: 'absent', key }],
      [{ kind: 'put', key, value, lease }],
    );
    if (written.kind === 'written' && this.#lease === lease) this.#win(claim, written.revision);
  }

  async #give(claim: Claim): Promise<void> {
    const epoch = this.#own.get(claim);
    if (epoch === undefined) return;
    await this.#options.user.release(claim);
    const key = claimKey(claim);
    const isTold = (): Promise<boolean> =>
      this.#options.store
        .write([{ kind: 'unchanged', key, modRevision: epoch }], [{ kind: 'delete', key }])
        .then(
          () => true,
          () => false,
        );
    // Nobody uses it any more: whatever is planned meanwhile, it must become free.
    while (!(await isTold())) {
      if (this.#own.get(claim) !== epoch || this.#isLeaving) return;
      await pause(LOOK_MS, undefined, { ref: false });
    }
    this.#given.add(epoch);
    this.#own.delete(claim);
    this.#unspread.delete(claim);
  }

  #win(claim: Claim, epoch: number): void {
    if (this.#own.has(claim) || this.#given.has(epoch)) return;
    const spreads = this.#cluster !== undefined && isSpreading(this.#cluster);
    this.#own.set(claim, epoch);
    if (!spreads && claim !== 'publisher') this.#unspread.add(claim);
    this.#options.user.won(claim, epoch, spreads);
  }

  #lose(claim: Claim): void {
    this.#own.delete(claim);
    this.#unspread.delete(claim);
    this.#options.user.lost(claim);
  }

  #forgotten(): void {
    this.#options.log.warn('etcd forgot this replica, which begins anew', { count: this.#own.size });
    this.#lease = undefined;
    for (const claim of this.#own.keys()) this.#lose(claim);
    this.#look();
  }
}
