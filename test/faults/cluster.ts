// A control plane, sidecars and their agents, each on its own machine, in front of one provider with a meter.

import { join } from 'node:path';
import { vi } from 'vitest';
import type { Arrived } from '../../examples/provider/excess.ts';
import { createProvider, type Provider, type ReceivedRequest } from '../../examples/provider/provider.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { CLUSTER_PREFIX, readCluster } from '../../operator/membership/cluster-layout.ts';
import { readRegisters } from '../../operator/sidecars/register-layout.ts';
import { createEtcdStore } from '../../operator/store/etcd-store.ts';
import type { Store } from '../../operator/store/store.ts';
import { type Authority, type Certificate, createAuthority } from '../certificate.ts';
import { FLYBALL, type Running, startFlyball } from '../cli/flyball.ts';
import { createFolder, type Folder } from '../folder.ts';
import { type Etcd, startEtcdCluster } from '../operator/store/etcd.ts';
import { Caller } from './caller.ts';
import { type Machine, Network } from './network.ts';

/** A flyball process. */
export type Node = {
  readonly name: string;
  readonly machine: Machine;
  /** Starts the process on its machine. */
  readonly start: () => Running;
  running: Running;
};

export type Sidecar = Node & { readonly caller: Caller };

type Tls = Certificate & { readonly caFile: string };

const CONTROL_PORT = 15590;

// A dozen processes start, and some faults last longer than every time-out: on a slow machine that takes minutes.
vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

/** The replicas, sidecars, agents and provider of a fault test. */
export class Cluster {
  readonly network = new Network();
  readonly replicas: Node[] = [];
  readonly sidecars: Sidecar[] = [];
  etcd: readonly Etcd[] = [];
  #authority: Authority | undefined;
  readonly #policies: Folder = createFolder();
  /** The state that sidecars persist across restarts. */
  readonly #states: Folder = createFolder();
  #provider: Provider | undefined;
  readonly #arrivals: (Arrived & { readonly path: string })[] = [];
  #store: Store | undefined;

  /** Starts everything with these policies. The caller must close the cluster, even if this rejects. */
  async start(policies: string): Promise<void> {
    this.setPolicies(policies);
    const host = this.network.host.address;
    const behaviour = ({ arrival }: ReceivedRequest) => {
      const { path, account } = arrival;
      this.#arrivals.push({ path, sentMs: Number(account) / 1_000, arrivedMs: monotonicMs() });
      return {};
    };
    this.#provider = await createProvider({ host, behaviour });
    this.etcd = await startEtcdCluster(3, host);
    this.#store = createEtcdStore({
      address: { urls: this.etcd.map(({ url }) => url) },
      clock: createClock(),
    });
    const authority = await createAuthority();
    this.#authority = authority;
    const machines = Array.from({ length: 2 }, () => this.network.add());
    for (const [i, machine] of machines.entries()) {
      const name = `control-${i + 1}`;
      const tls = { ...(await authority.issue(name, `IP:${machine.address}`)), caFile: authority.certFile };
      const start = (): Running => this.#startReplica(name, machine, tls);
      this.replicas.push({ name, machine, start, running: start() });
    }
    for (let i = 1; i <= 4; i++) {
      const [name, machine] = [`sidecar-${i}`, this.network.add()];
      const tls = { ...(await authority.issue(name)), caFile: authority.certFile };
      const start = (): Running => this.#startSidecar(name, machine, tls);
      this.sidecars.push({ name, machine, start, running: start(), caller: new Caller(machine) });
    }
    await Promise.all(this.replicas.map(({ running }) => running.said('listening')));
    await Promise.all(this.sidecars.map(({ running }) => running.said('listening')));
  }

  /** Changes the policies in the directory of all replicas. */
  setPolicies(policies: string): void {
    this.#policies.write('policies.yaml', policies);
  }

  /** The owner of a shard according to etcd. */
  async ownerOf(shard: number): Promise<Node | undefined> {
    if (this.#store === undefined) return undefined;
    const { holders } = readCluster(await this.#store.read(CLUSTER_PREFIX));
    return this.replicas.find(({ name }) => name === holders.get(shard)?.replica);
  }

  /** The active policy revision of each sidecar, as reported to each replica. */
  async revisions(): Promise<readonly number[]> {
    if (this.#store === undefined) return [];
    const registers = await readRegisters(this.#store);
    return registers.flatMap(([, sidecars]) => sidecars.map(({ revision }) => revision));
  }

  /** The calls of a tool that the provider's meter has recorded. */
  arrivedAt(tool: string): readonly Arrived[] {
    return this.#arrivals.filter(({ path }) => path === `/tools/${tool}`);
  }

  /** Kills every process, whatever its state, and cleans up. */
  async close(): Promise<void> {
    await Promise.all([...this.replicas, ...this.sidecars].map(kill));
    await Promise.all(this.sidecars.map(({ caller }) => caller.close()));
    await this.#store?.close();
    await Promise.all(this.etcd.map((member) => member.stop()));
    await this.#provider?.close();
    this.network.remove();
    this.#authority?.remove();
    this.#policies.remove();
    this.#states.remove();
  }

  #startReplica(name: string, machine: Machine, { certFile, keyFile, caFile }: Tls): Running {
    return startOn(machine, [
      ...['control', '--policies', this.#policies.path, '--name', name, '--confirmation', 'none'],
      ...['--etcd', this.etcd.map(({ url }) => url.origin).join()],
      ...['--listen', `${machine.address}:${CONTROL_PORT}`],
      ...['--tls-cert', certFile, '--tls-key', keyFile, '--tls-ca', caFile],
    ]);
  }

  #startSidecar(name: string, machine: Machine, { certFile, keyFile, caFile }: Tls): Running {
    const urls = this.replicas.map((replica) => `https://${replica.machine.address}:${CONTROL_PORT}`);
    return startOn(machine, [
      ...['serve', '--pod', name, '--control', urls.join(), '--control-ca', caFile],
      ...['--state', join(this.#states.path, name)],
      ...[
        '--control-cert',
        certFile,
        '--control-key',
        keyFile,
        '--upstream',
        `tools=${this.#provider?.url}/tools`,
      ],
    ]);
  }
}

/** Returns the system-wide monotonic clock in milliseconds, which all processes share. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

/** Restarts a process that has exited. */
export function restart(node: Node): void {
  node.running = node.start();
}

/** Kills a process without a graceful shutdown. */
export async function kill({ running }: Node): Promise<void> {
  running.process.kill('SIGKILL');
  await running.finished;
}

function startOn({ command: [program = '', ...before] }: Machine, words: readonly string[]): Running {
  return startFlyball([...before, FLYBALL, ...words], { file: program });
}
