// A real etcd for a test: on free ports, in a folder of its own, and put through what happens to servers.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { EtcdClient } from '../../../operator/store/etcd-client.ts';
import { createFolder } from '../../folder.ts';

export type Etcd = {
  readonly url: URL;
  readonly pid: number;
  /** It keeps its connections and answers nothing (SIGSTOP), until `resume`. */
  pause(): void;
  resume(): void;
  /** It is gone without a word (SIGKILL). */
  kill(): Promise<void>;
  /** Starts it after `kill`, on the same ports. `wiped`: its data is gone. `restored`: it is that of `snapshot`. */
  restart(options?: { readonly wiped?: boolean; readonly restored?: boolean }): Promise<void>;
  /** Copies its data, as a snapshot of its volume would. */
  snapshot(): void;
  /** Ends it and removes its folder. */
  stop(): Promise<void>;
};

const FIND_ETCD = fileURLToPath(new URL('../../../scripts/etcd', import.meta.url));

const LOOPBACK = '127.0.0.1';

/** Less than the time that a test has to start. */
const FIND_MS = 50_000;

/** Starts one member with these further flags. Rejects with what to install where there is no etcd. */
export async function startEtcd(
  flags: readonly string[] = [],
  scheme: 'http' | 'https' = 'http',
): Promise<Etcd> {
  const [port, peerPort] = await freePorts(2);
  const peers = [`http://${LOOPBACK}:${peerPort}`];
  return startMember({ name: 'm0', url: `${scheme}://${LOOPBACK}:${port}`, peers, flags });
}

/** Starts an etcd of several members, all on this address of the machine. */
export async function startEtcdCluster(size: number, host = LOOPBACK): Promise<readonly Etcd[]> {
  const ports = await freePorts(2 * size, host);
  const toUrl = (port: number): string => `http://${host}:${port}`;
  const peers = ports.slice(size).map(toUrl);
  return Promise.all(
    ports.slice(0, size).map((port, i) => startMember({ name: `m${i}`, url: toUrl(port), peers, flags: [] })),
  );
}

/** The same three members, and the one that leads first. */
export async function leaderFirst(members: readonly Etcd[]): Promise<readonly [Etcd, Etcd, Etcd]> {
  const ranked = await Promise.all(
    members.map(async (member) => {
      const client = new EtcdClient({ urls: [member.url] });
      const terms = { deadlineMs: 5_000, isRepeatable: true };
      const { header, leader } = await client.call(terms, (etcd, call) => etcd.maintenance.status(call));
      client.close();
      return { member, rank: header.member_id === leader ? 0 : 1 };
    }),
  );
  const sorted = ranked.toSorted((a, b) => a.rank - b.rank).map(({ member }) => member);
  return sorted as unknown as readonly [Etcd, Etcd, Etcd]; // As many as were started.
}

type Plan = {
  /** `m` and the place among `peers`. */
  readonly name: string;
  readonly url: string;
  /** Where the members reach each other. */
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
    // The machine does not crash, only the process does.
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
    pause: () => member.kill('SIGSTOP'),
    resume: () => member.kill('SIGCONT'),
    kill,
    snapshot: () => {
      member.kill('SIGSTOP');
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

/** The path of the program. */
export async function findEtcd(): Promise<string> {
  try {
    const { stdout } = await promisify(execFile)(FIND_ETCD, { timeout: FIND_MS });
    return stdout.trim();
  } catch (error) {
    const { killed, stderr } = error as { killed: boolean; stderr: string }; // As execFile documents it.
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

/** The system gives none of these to those who ask for any port (ip(7), `ip_local_port_range`). */
const OWN_PORTS = [20_000, 32_000] as const;

/**
 * Ports that were free a moment ago, and that no process gets by chance: a member needs a while to take its own, and the same ones when
 * it is started again.
 */
export async function freePorts(count: number, host = LOOPBACK): Promise<readonly number[]> {
  const held = new Map<number, Server>();
  while (held.size < count) {
    const port = randomInt(...OWN_PORTS);
    const server = createServer().listen(port, host);
    try {
      await once(server, 'listening');
      held.set(port, server);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    }
  }
  for (const server of held.values()) server.close();
  return [...held.keys()];
}
