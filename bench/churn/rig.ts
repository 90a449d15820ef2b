// Two control replicas, an etcd and a simulated fleet under a budget in dollars, all on loopback.

import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { type Member, startMember } from '../../examples/processes/member.ts';
import type { ControlView } from '../../operator/control-view.ts';
import { ROOT, temporaryFolder } from '../checkout.ts';
import type { FleetCounts } from '../churning-fleet.ts';
import { readMetric } from '../peers/control.ts';
import { startEtcd } from '../peers/etcd.ts';
import { cpuMicros, familyBytes } from '../pinned-process.ts';
import { Generators } from './generators.ts';

export type RigOptions = {
  readonly sidecars: number;
  /** The monthly budget of the whole fleet, in dollars. */
  readonly budget: number;
};

/** The counters and gauges of the rig at one moment. */
export type Sample = FleetCounts & {
  readonly atMs: number;
  /** The CPU time of each replica, including its earlier processes. */
  readonly replicaMicros: readonly number[];
  readonly etcdMicros: number;
  readonly loadMicros: number;
  /** The resident memory of each replica. */
  readonly replicaBytes: readonly number[];
  readonly etcdWrites: number;
  readonly etcdWrittenBytes: number;
  /** The size of etcd's database file, which its quota applies to. */
  readonly etcdBytes: number;
};

/** The fleet's budget, in micro-dollars. */
export type Books = { readonly counted: number; readonly writtenOff: number; readonly writeOffs: number };

type Replica = Member & { readonly name: string; readonly address: string; readonly url: string };
type Etcd = Awaited<ReturnType<typeof startEtcd>>;

/** The time until both replicas own their shards. */
const BALANCE_MS = 8_000;

const MICROS_PER_DOLLAR = 1e6;
const FLEET_LIMIT = 'fleet';

export class Rig {
  readonly fleet: Generators;
  readonly #start: (name: string, address: string) => Promise<Replica>;
  readonly #etcd: Etcd;
  readonly #replicas: Replica[];
  /** The CPU time of each replica's earlier processes. */
  readonly #earlierMicros = [0, 0];
  #earlierPeakBytes = 0;

  /** Starts the control plane. Call `fleet.start` next. */
  static async start({ sidecars, budget }: RigOptions): Promise<Rig> {
    const folder = temporaryFolder();
    const policies = join(folder, 'policies.yaml');
    writeFileSync(policies, toPolicy(budget));
    const etcd = await startEtcd(join(folder, 'etcd'));
    const start = async (name: string, listen: string): Promise<Replica> => {
      const words = ['--name', name, '--policies', policies, '--etcd', etcd.url, '--listen', listen];
      const member = await startMember(
        join(ROOT, 'bin/flyball'),
        ['control', ...words, '--health', '127.0.0.1:0'],
        /sidecars on (\S+), metrics on (\S+)/,
      );
      const [, address = '', metrics = ''] = member.said;
      return { ...member, name, address, url: new URL(metrics).origin };
    };
    const replicas = [await start('replica-0', '127.0.0.1:0'), await start('replica-1', '127.0.0.1:0')];
    await pause(BALANCE_MS);
    const addresses = replicas.map(({ address }) => address);
    return new Rig({ start, etcd, replicas }, new Generators(addresses, sidecars));
  }

  private constructor(
    control: {
      readonly start: (name: string, address: string) => Promise<Replica>;
      readonly etcd: Etcd;
      readonly replicas: Replica[];
    },
    fleet: Generators,
  ) {
    this.#start = control.start;
    this.#etcd = control.etcd;
    this.#replicas = control.replicas;
    this.fleet = fleet;
  }

  /** The most resident memory that any replica has had. */
  get peakBytes(): number {
    return Math.max(this.#earlierPeakBytes, ...this.#replicas.map(({ pid }) => familyBytes(pid, 'VmHWM')));
  }

  async sample(): Promise<Sample> {
    const etcd = (name: string): Promise<number> => readMetric(`${this.#etcd.url}/metrics`, `${name} `);
    return {
      atMs: performance.now(),
      replicaMicros: this.#replicas.map(({ pid }, at) => cpuMicros(pid) + (this.#earlierMicros[at] ?? 0)),
      etcdMicros: cpuMicros(this.#etcd.pid),
      loadMicros: this.fleet.cpuMicros,
      replicaBytes: this.#replicas.map(({ pid }) => familyBytes(pid, 'VmRSS')),
      etcdWrites: await etcd('etcd_server_proposals_committed_total'),
      etcdWrittenBytes: await etcd('etcd_debugging_mvcc_total_put_size_in_bytes'),
      etcdBytes: await etcd('etcd_mvcc_db_total_size_in_bytes'),
      ...(await this.fleet.count()),
    };
  }

  /** The index of the replica that owns the budget. The fleet must have made a call. */
  async owner(): Promise<number> {
    const { owner } = await this.#fleetLimit();
    return this.#replicas.findIndex(({ name }) => name === owner);
  }

  /** Shuts the budget's owner down gracefully, and starts it again at the same address. */
  async restartOwner(): Promise<void> {
    const at = await this.owner();
    const old = this.#replicas[at];
    if (old === undefined) throw new Error('the budget has no owner');
    this.#earlierPeakBytes = this.peakBytes;
    this.#earlierMicros[at] = (this.#earlierMicros[at] ?? 0) + cpuMicros(old.pid);
    await old.stop();
    this.#replicas[at] = await this.#start(old.name, old.address);
  }

  /** Reads the books with the commands that a user would run. */
  async books(): Promise<Books> {
    const { quota, remaining } = await this.#fleetLimit();
    const lines = (await this.#flyball('budget', 'history')).split('\n').filter((line) => line !== '');
    const writeOffs = lines.map((line) => JSON.parse(line)).filter(({ act }) => act.kind === 'write-off');
    return {
      counted: Math.round((quota - remaining) * MICROS_PER_DOLLAR),
      writtenOff: writeOffs.reduce((sum, { result }) => sum + result.units, 0),
      writeOffs: writeOffs.length,
    };
  }

  /** The number of sidecars that ended without telling a replica. Their write-offs are not listed yet. */
  async missing(): Promise<number> {
    const view = (await (await fetch(`${this.#replicas[0]?.url}/v1/control`)).json()) as ControlView;
    return view.missing.length;
  }

  /** Kills all processes. */
  async kill(): Promise<void> {
    this.fleet.kill();
    await Promise.all([...this.#replicas, this.#etcd].map((member) => member.kill()));
  }

  async #fleetLimit(): Promise<{ owner: string; quota: number; remaining: number }> {
    const { limits } = JSON.parse(await this.#flyball('top'));
    const found = limits.find(({ limit }: { limit: string }) => limit === FLEET_LIMIT);
    if (found === undefined) throw new Error(`flyball top does not list the limit "${FLEET_LIMIT}"`);
    return found;
  }

  async #flyball(...words: string[]): Promise<string> {
    const all = [...words, '--json', '--control', this.#replicas[0]?.url ?? ''];
    return (await promisify(execFile)(join(ROOT, 'bin/flyball'), all, { maxBuffer: 2 ** 28 })).stdout;
  }
}

/** The rate per second at which a counter grew between two samples. */
export function rateOf(
  before: Sample,
  after: Sample,
  counter: (sample: Sample) => number | undefined,
): number {
  return (((counter(after) ?? 0) - (counter(before) ?? 0)) * 1_000) / (after.atMs - before.atMs);
}

function toPolicy(budget: number): string {
  return `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: money}
spec:
  limits:
  - {name: ${FLEET_LIMIT}, unit: USD, budget: {limit: "${budget}", period: Month}}
`;
}
