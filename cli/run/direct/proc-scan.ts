// Scans the sockets of descendant processes on Linux. Listing their descriptors is cheap, but the kernel needs about
// 15 ms to print its TCP tables, even if they are empty. So the tables are read only for a socket that is not yet known.

import { accessSync, constants, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { attempt } from '../../../core/common/attempt.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { TcpEndpoint } from '../../../lib/runtime/sockets/endpoint.ts';
import { readSocketTable } from '../../../lib/runtime/sockets/socket-table.ts';
import type { SocketScan } from './socket-scan.ts';

const MIN_PAUSE_MS = 400;
const MAX_PAUSE_MS = 10_000;

/** Reading an entry takes about 10 µs, so this bounds the scan to 1 % of a core. Elapsed time would depend on the load. */
const PAUSE_PER_ENTRY_MS = 1;

/** The minimum time between two reads of the tables. It bounds the cost of a command that keeps opening sockets. */
const TABLE_INTERVAL_MS = 750;

/** Entries are read synchronously, which is several times cheaper, but only this many in one turn of the event loop. */
const ENTRIES_PER_TURN = 128;

/** Matches a row of /proc/net/unix up to its inode. */
const UNIX_ROW = /^\w+: (?:\w+ ){5} *(\d+)/gm;

/** An `unknown` socket was in no table so far: it may still connect, or use another protocol. */
type SocketState =
  | { readonly kind: 'unknown'; readonly sinceMs: number; readonly dueMs: number }
  | { readonly kind: 'outgoing'; readonly remote: TcpEndpoint }
  | { readonly kind: 'ignored' };

/** Returns a scan that reads the proc file system at `proc`. */
export function createProcScan(proc: string, clock: Pick<Clock, 'nowMs'>): SocketScan {
  let sockets = new Map<string, SocketState>();
  let tablesDueMs = Number.NEGATIVE_INFINITY;
  return async () => {
    // Some kernels and sandboxes lack these files, which would look like a command without connections.
    for (const file of ['net/tcp', `${process.pid}/task/${process.pid}/children`])
      accessSync(`${proc}/${file}`, constants.R_OK);
    const { owners, entries } = await listSockets(proc);
    const nowMs = clock.nowMs();
    const added = { kind: 'unknown', sinceMs: nowMs, dueMs: nowMs } as const;
    sockets = new Map([...owners.keys()].map((inode) => [inode, sockets.get(inode) ?? added]));
    const isDue = (): boolean =>
      nowMs >= tablesDueMs &&
      [...sockets.values()].some((each) => each.kind === 'unknown' && each.dueMs <= nowMs);
    if (isDue()) await ignoreUnixSockets(proc, sockets);
    if (isDue()) {
      await classifyTcpSockets(proc, sockets, nowMs);
      tablesDueMs = nowMs + TABLE_INTERVAL_MS;
    }
    const programs = new Map<number, string>();
    const connections = [...owners].flatMap(([inode, pid]) => {
      const socket = sockets.get(inode);
      if (socket?.kind !== 'outgoing') return [];
      const program = programs.getOrInsertComputed(
        pid,
        () => readEntry(`${proc}/${pid}/comm`).trim() || 'unknown',
      );
      return { pid, program, remote: socket.remote };
    });
    return {
      connections,
      pauseMs: Math.min(Math.max(MIN_PAUSE_MS, entries * PAUSE_PER_ENTRY_MS), MAX_PAUSE_MS),
    };
  };
}

/** Returns the first descendant that has each socket, by inode, and the number of entries that were read. */
async function listSockets(proc: string): Promise<{ owners: ReadonlyMap<string, number>; entries: number }> {
  const owners = new Map<string, number>();
  let entries = 0;
  const visit = async (folder: string, onEntry: (path: string) => void): Promise<void> => {
    for (const name of attempt(() => readdirSync(folder)) ?? []) {
      onEntry(`${folder}/${name}`);
      if (++entries % ENTRIES_PER_TURN === 0) await nextTurn();
    }
  };
  const pids = new Set<number>();
  const addChildren = (thread: string): void => {
    for (const child of readEntry(`${thread}/children`).match(/\d+/g) ?? []) pids.add(Number(child));
  };
  addChildren(`${proc}/${process.pid}/task/${process.pid}`);
  // The iteration also visits the members that it adds.
  for (const pid of pids) {
    await visit(`${proc}/${pid}/task`, addChildren);
    await visit(`${proc}/${pid}/fd`, (link) => {
      const inode = /^socket:\[(\d+)\]$/.exec(attempt(() => readlinkSync(link)) ?? '')?.[1];
      if (inode !== undefined) owners.getOrInsert(inode, pid);
    });
  }
  return { owners, entries };
}

/** Returns '' if the process has exited. */
function readEntry(path: string): string {
  return attempt(() => readFileSync(path, 'utf8')) ?? '';
}

/** Node connects each child's standard streams with Unix sockets, whose table is cheap to read. */
async function ignoreUnixSockets(proc: string, sockets: Map<string, SocketState>): Promise<void> {
  const table = await readFile(`${proc}/net/unix`, 'latin1').catch(() => '');
  for (const [, inode = ''] of table.matchAll(UNIX_ROW))
    if (sockets.has(inode)) sockets.set(inode, { kind: 'ignored' });
}

async function classifyTcpSockets(
  proc: string,
  sockets: Map<string, SocketState>,
  nowMs: number,
): Promise<void> {
  const table = await readSocketTable(`${proc}/net`, (state) => state !== 'closed');
  const served = new Set(table.filter(({ state }) => state === 'listening').map(({ local }) => local.port));
  for (const { inode, local, remote } of table)
    if (sockets.get(inode)?.kind === 'unknown')
      sockets.set(inode, served.has(local.port) ? { kind: 'ignored' } : { kind: 'outgoing', remote });
  // Back off exponentially for the others.
  for (const [inode, socket] of sockets)
    if (socket.kind === 'unknown')
      sockets.set(inode, { ...socket, dueMs: nowMs + Math.min(nowMs - socket.sinceMs, MAX_PAUSE_MS) });
}
