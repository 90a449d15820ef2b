// Clusters and their hub in virtual time. Each cluster is a `SharedWorld`: a real owner with real sidecars.

import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import type { Awaited, ClusterSpend, Draw, DrawReply } from '../../../core/lease/protocol/chunk-messages.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { type Choices, createChoices } from '../../../scripts/corpus/random.ts';
import { Disk } from '../decide/crashing-process.ts';
import { Agenda } from './agenda.ts';
import { assertAtMost, assertOwnerEquations } from './owner-equations.ts';
import { type DecidedCall, SharedWorld, type WorldOptions } from './shared-world.ts';

export type HubOptions = {
  readonly seed: number;
  readonly rule: LimitRule;
  readonly clusters: number;
  /** The wall clock at the start. */
  readonly startMs?: number;
  /** The number of lease requests per thousand that arrive after their deadline. */
  readonly late?: number;
} & Pick<WorldOptions, 'transcript' | 'tuning'>;

/** The one-way latency between a cluster and the hub. */
export const LINK_MS = 200;
const DEADLINE_MS = 2_000;
/** The hub's write latency. A write takes effect halfway through. */
const WRITE_MS = 20;

/** Starts with a new hub and two sidecars per cluster. Clusters are named by index. */
export class HubWorld {
  readonly agenda = new Agenda();
  readonly choices: Choices;
  readonly clusters: SharedWorld[] = [];
  /** Clusters whose messages to and from the hub are lost. */
  readonly cut = new Set<number>();
  /** The hub's `--clusters` setting. Changes apply at its next start. */
  names: readonly string[];
  readonly #options: HubOptions;
  readonly #serveAt = this.agenda.createTimer(() => this.#serve());
  /** The reply callback for each cluster's latest lease request. */
  readonly #open = new Map<string, (reply: DrawReply) => void>();
  #hub: ShardOwner | undefined;
  #disk = new Disk();
  #awaited: Awaited | undefined;
  #owners = 0;

  constructor(options: HubOptions) {
    const { seed, rule, clusters, startMs = 0, transcript, tuning } = options;
    this.#options = options;
    this.choices = createChoices(seed);
    this.agenda.nowMs = startMs;
    this.names = Array.from({ length: clusters }, (_, at) => `${at}`);
    this.startHub();
    for (let at = 0; at < clusters; at++) {
      const cluster = { agenda: this.agenda, serve: (owner: ShardOwner) => this.#draw(at, owner) };
      const owner = this.#newClusterOwner();
      this.clusters.push(
        new SharedWorld({ seed: 1_000 * seed + at, rule, sidecars: 2, owner, cluster, transcript, tuning }),
      );
    }
  }

  get nowMs(): number {
    return this.agenda.nowMs;
  }

  /** The calls of all clusters. */
  get calls(): DecidedCall[] {
    return this.clusters.flatMap(({ calls }) => calls);
  }

  get spend(): readonly ClusterSpend[] {
    return this.#hub?.ledger?.spend(this.nowMs) ?? [];
  }

  /** A backup of the hub. */
  get records(): readonly UsageRecord[] {
    return this.#disk.records;
  }

  /** Advances time by `ms` and returns the calls decided in that time. */
  run(ms: number): DecidedCall[] {
    const fromMs = this.nowMs;
    this.agenda.run(ms);
    return this.calls.filter(({ atMs }) => atMs >= fromMs);
  }

  cluster(at: number): SharedWorld {
    return this.clusters[at] as SharedWorld;
  }

  /** Kills the cluster's owner. The next one starts after `downMs`, without any saved usage if `isRestored`. */
  replaceOwner(at: number, downMs: number, isRestored = false): void {
    const cluster = this.cluster(at);
    cluster.killOwner();
    if (isRestored) cluster.forgetUse();
    this.agenda.at(this.nowMs + downMs, () => {
      cluster.killOwner();
      cluster.startOwner(this.#newClusterOwner());
    });
  }

  killHub(): void {
    this.#hub = undefined;
    this.#open.clear();
  }

  /** With `backup`, the hub's store is restored first. */
  startHub(backup?: readonly UsageRecord[]): void {
    this.killHub();
    if (backup !== undefined) {
      this.#disk = new Disk();
      this.#disk.save({ forgotten: [], records: backup, rows: [], version: 0 });
      this.#awaited = undefined;
    }
    const { nowMs, names } = this;
    const epoch = ++this.#owners;
    const chunks = { kind: 'hub', id: `${epoch}`, clusters: names, awaited: this.#awaited } as const;
    const start = {
      shard: 0,
      epoch,
      isFirst: false,
      saved: this.records,
      expected: new Set<string>(),
      chunks,
      tuning: this.#options.tuning?.owner(),
    };
    this.#hub = new ShardOwner(start, { nowMs, wallMs: nowMs });
    this.#hub.apply({ revision: 1, rules: [this.#options.rule], tools: [] }, nowMs);
    this.#serveAt(nowMs);
  }

  #newClusterOwner() {
    return { chunks: { kind: 'cluster', id: `${++this.#owners}` } } as const;
  }

  /**
   * Asserts that the hub's account covers what the cluster actually has. A restored hub leases nothing until all
   * clusters have reported.
   */
  #audit(cluster: string, { accounts }: ShardOwner): void {
    if (this.#hub?.ledger?.awaited.length !== 0) return;
    const atHub = this.#hub.accounts.decider.ownerBuckets.tables.buckets.accounts;
    for (const chunk of accounts.decider.ownerBuckets.tables.buckets.chunks.values())
      for (const ofKey of atHub.values()) {
        const account = ofKey.find((each) => each.cluster === cluster);
        if (account?.holder !== chunk.holder || account.periodEndMs !== chunk.periodEndMs) continue;
        assertAtMost(
          "chunk-ledger.ts: a cluster's leasedTotal ≤ its account's",
          chunk.leasedTotal,
          account.leasedTotal,
        );
        // A new holder starts from 0, and learns the totals of earlier ones with its first reply.
        if (chunk.leasedTotal >= account.leasedBefore)
          assertAtMost(
            "chunk-ledger.ts: an account's returned ≤ its cluster's",
            account.returned,
            chunk.returned,
          );
      }
  }

  #draw(at: number, owner: ShardOwner): void {
    const { holder } = owner;
    this.#audit(`${at}`, owner);
    const draw = holder?.takeDraw(this.nowMs);
    if (holder === undefined || draw === undefined) return;
    this.#options.transcript?.add(this.nowMs, `cluster ${at} draws`, draw);
    let isOpen = true;
    const end = (reply?: DrawReply): void => {
      if (!isOpen) return;
      isOpen = false;
      if (reply === undefined) holder.failed(this.nowMs);
      else holder.applyReply(reply, this.nowMs);
      this.cluster(at).wakeOwner();
    };
    const isLate = this.choices.between(1, 1_000) <= (this.#options.late ?? 0);
    this.agenda.at(this.nowMs + DEADLINE_MS, end);
    this.#send(at, isLate ? this.choices.between(DEADLINE_MS, 10_000) : LINK_MS, () =>
      this.#take(`${at}`, draw, (reply) => this.#send(at, LINK_MS, () => end(reply))),
    );
  }

  #send(at: number, ms: number, deliver: () => void): void {
    if (!this.cut.has(at)) this.agenda.at(this.nowMs + ms, deliver);
  }

  #take(cluster: string, draw: Draw, answer: (reply: DrawReply) => void): void {
    if (this.#hub === undefined || !this.names.includes(cluster)) return;
    this.#open.set(cluster, answer);
    this.#hub.ledger?.applyDraw(cluster, draw, this.nowMs);
    this.#serveAt(this.nowMs);
  }

  #serve(): void {
    const hub = this.#hub;
    if (hub?.ledger === undefined) return;
    hub.wake(this.nowMs, this.nowMs);
    this.#write(hub);
    for (const [cluster, answer] of this.#open) {
      const reply = hub.ledger.takeReply(cluster, this.nowMs);
      if (reply === undefined) continue;
      this.#open.delete(cluster);
      this.#options.transcript?.add(this.nowMs, `hub replies to ${cluster}`, reply);
      answer(reply);
    }
    this.#awaited = hub.ledger.awaited;
    assertOwnerEquations(hub);
    this.#serveAt(Math.max(this.nowMs + 1, hub.nextWakeMs));
  }

  #write(hub: ShardOwner): void {
    const due = hub.takeDueUsage();
    if (due === undefined) return;
    this.agenda.at(this.nowMs + WRITE_MS / 2, () => {
      if (hub === this.#hub) this.#disk.save(due);
    });
    this.agenda.at(this.nowMs + WRITE_MS, () => {
      hub.usageSaved(due, this.nowMs);
      this.#serveAt(this.nowMs);
    });
  }
}
