// A real etcd for tests, with free ports, its own folder and fault injection.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { suspend } from '../../../e2e/suspend.ts';
import { findFreePorts } from '../../../examples/processes/free-port.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { EtcdClient } from '../../../operator/store/etcd-client.ts';
import { createFolder } from '../../folder.ts';

export type Etcd = {
  readonly url: URL;
  readonly pid: number;
  /** Suspends etcd (SIGSTOP) until `resume`. Connections stay open. */
  pause(): void;
  resume(): void;
  /** Kills etcd (SIGKILL). */
  kill(): Promise<void>;
  /**
   * Restarts etcd on the same ports after `kill`. `wiped` deletes its data; `restored` uses the data from `snapshot`.
   */
  restart(options?: { readonly wiped?: boolean; readonly restored?: boolean }): Promise<void>;
  /** Copies its data, as a snapshot of its volume would. */
  snapshot(): void;
  /** Stops etcd and removes its folder. */
  stop(): Promise<void>;
};

const FIND_ETCD = fileURLToPath(new URL('../../../scripts/etcd', import.meta.url));

const LOOPBACK = '127.0.0.1';

/** Shorter than a test's setup timeout. */
const FIND_MS = 50_000;

/** Starts one member with these extra flags. Rejects with installation instructions if etcd is missing. */
export async function startEtcd(
  flags: readonly string[] = [],
  scheme: 'http' | 'https' = 'http',
): Promise<Etcd> {
  const [port, peerPort] = await findFreePorts(2);
  const peers = [`http://${LOOPBACK}:${peerPort}`];
  return startMember({ name: 'm0', url: `${scheme}://${LOOPBACK}:${port}`, peers, flags });
}

/** Starts an etcd cluster with all members on this local address. */
export async function startEtcdCluster(size: number, host = LOOPBACK): Promise<readonly Etcd[]> {
  const ports = await findFreePorts(2 * size, host);
  const toUrl = (port: number): string => `http://${host}:${port}`;
  const peers = ports.slice(size).map(toUrl);
  return Promise.all(
    ports.slice(0, size).map((port, i) => startMember({ name: `m${i}`, url: toUrl(port), peers, flags: [] })),
  );
}

/** Sorts the members with the leader first. */
export async function leaderFirst(members: readonly Etcd[]): Promise<readonly [Etcd, Etcd, Etcd]> {
  const ranked = await Promise.all(
    members.map(async (member) => {
      const client = new EtcdClient({ urls: [member.url] }, createClock());
      const terms = { deadlineMs: 5_000, isRepeatable: true };
      const { header, leader } = await client.call(terms, (etcd, call) => etcd.maintenance.status(call));
      client.close();
      return { member, rank: header.member_id === leader ? 0 : 1 };
    }),
  );
  const sorted = ranked.toSorted((a, b) => a.rank - b.rank).map(({ member }) => member);
  return sorted as unknown as readonly [Etcd, Etcd, Etcd]; // The list has one entry for each member that was started.
}

type Plan = {
  /** `m` followed by the member's index in `peers`. */
  readonly name: string;
  readonly url: string;
  /** The peer addresses of all members. */
  readonly peers: readonly string[];
  readonly flags: readonly string[];
};

async function startMember({ name, url, peers, flags }: Plan): Promise<Etcd> {
  const program = await findEtcd();
  const folder = createFolder();
  const peerUrl = peers[Number(name.slice(1))] ?? '';
  const words = [
    ['--name', name, '--initial-cluster', peers.map((peer, i) => `m${i}=${peer}`).join()],
    ['--initial-advertise-peer-urls', peerUrl, '--listen-peer-urls', peerUrl],
    ['--listen-client-urls', url, '--advertise-client-urls', url],
    // fsync is unnecessary, because tests crash only the process, never the machine.
    ['--unsafe-no-fsync', ...flags],
  ].flat();
  let data = 0;
  const start = (): Promise<ChildProcess> =>
    startProcess(program, ['--data-dir', folder.pathOf(`data-${data}`), ...words]);
  let member = await start();
  const kill = async (): Promise<void> => {
    if (member.exitCode !== null || member.signalCode !== null) return;
    const exited = once(member, 'exit');
    member.kill('SIGKILL');
    await exited;
  };
  return {
    url: new URL(url),
    get pid() {
      return member.pid ?? 0;
    },
    pause: () => suspend(member.pid),
    resume: () => member.kill('SIGCONT'),
    kill,
    snapshot: () => {
      suspend(member.pid);
      cpSync(folder.pathOf(`data-${data}`), folder.pathOf(`data-${data + 1}`), { recursive: true });
      member.kill('SIGCONT');
    },
    restart: async ({ wiped = false, restored = false } = {}) => {
      if (wiped || restored) data += restored ? 1 : 2;
      member = await start();
    },
    stop: async () => {
      await kill();
      folder.remove();
    },
  };
}

/** Returns the path of the etcd binary. */
export async function findEtcd(): Promise<string> {
  try {
    const { stdout } = await promisify(execFile)(FIND_ETCD, { timeout: FIND_MS });
    return stdout.trim();
  } catch (error) {
    const { killed, stderr } = error as { killed: boolean; stderr: string }; // execFile documents this shape for its errors.
    throw new Error(
      killed ? `etcd is not built yet: run ${FIND_ETCD} once, it takes minutes` : stderr.trim(),
    );
  }
}

/** Resolves once it serves clients. */
export async function startProcess(program: string, words: readonly string[]): Promise<ChildProcess> {
  const member = spawn(program, words, { stdio: ['ignore', 'ignore', 'pipe'] });
  const end = (): boolean => member.kill('SIGKILL');
  process.once('exit', end);
  member.once('exit', () => process.off('exit', end));
  let said = '';
  await new Promise<void>((resolve, reject) => {
    member.once('error', reject);
    member.once('exit', (code) => reject(new Error(`etcd ended with ${code}: ${said.slice(-2_000)}`)));
    member.stderr.setEncoding('utf8').on('data', (text: string) => {
      said += text;
      if (said.includes('ready to serve client requests')) resolve();
      said = said.slice(-10_000);
    });
  });
  return member;
}
