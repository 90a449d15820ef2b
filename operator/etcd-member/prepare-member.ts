// Runs before an etcd member starts. A member that has lost its data must not rejoin under its old id, because it has
// lost its votes and acknowledgements. So it is removed and added as a new member, which copies the data from the
// others. A new cluster is created only if all members are empty. Otherwise two empty members could form a second
// cluster next to the one that has the data.

import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { createServer, get } from 'node:https';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { mapOf } from '../../core/common/plain-value.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { listen } from '../../lib/runtime/listen.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { type CallTerms, EtcdClient } from '../store/etcd-client.ts';
import { type ClusterState, flagOf, type MemberFlags } from './member-flags.ts';

const RETRY_MS = 500;
const LOG_EVERY_MS = 30_000;
const TERMS: CallTerms = { deadlineMs: 5_000, isRepeatable: false };

/** PEM-encoded certificates and key for etcd's peer port. */
type PeerTls = { readonly ca: Buffer; readonly cert: Buffer; readonly key: Buffer };

const TIMEOUT_MS = 3_000;

/**
 * Waits until it is safe to start the member, and resolves to its initial cluster state. It may wait indefinitely, and
 * logs what it is waiting for.
 *
 * @throws If a flag is missing or a file cannot be read.
 */
export async function prepareMember(flags: MemberFlags, log: Log): Promise<ClusterState> {
  // `new` is safe even if the data vanishes later: etcd does not bootstrap a member that its peers already know.
  if (await hasData(flagOf(flags, 'data-dir'))) return 'new';
  const read = (name: string): Promise<Buffer> => readFile(flagOf(flags, `peer-${name}-file`));
  const tls = { ca: await read('trusted-ca'), cert: await read('cert'), key: await read('key') };
  const self = flagOf(flags, 'initial-advertise-peer-urls');
  const all = flagOf(flags, 'initial-cluster').split(',');
  const peers = all.map((member) => member.slice(member.indexOf('=') + 1)).filter((url) => url !== self);
  const stopServing = await serveAsEmpty(new URL(flagOf(flags, 'listen-peer-urls')), tls);
  try {
    const clients = await untilDone(() => findCluster(peers, tls), log, NO_RESPONSE);
    if (clients.length === 0) return 'new';
    const urls = clients
      .filter((url) => url !== flags.get('advertise-client-urls'))
      .map((url) => new URL(url));
    const client = new EtcdClient({ urls, readTls: () => ({ ca: tls.ca, own: tls }) }, createClock());
    await untilDone(() => replace(client, self, log), log, NO_MAJORITY).finally(() => client.close());
    return 'existing';
  } finally {
    await stopServing();
  }
}

const NO_RESPONSE =
  'this etcd member has no data: waiting for the other members to respond, because one of them may have data';
const NO_MAJORITY =
  'this etcd member has no data: waiting for a quorum to add it; if most volumes are lost, see docs/kubernetes/backup.md';

async function hasData(folder: string): Promise<boolean> {
  const names = await readdir(join(folder, 'member/wal')).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
  return names.some((name) => name.endsWith('.wal'));
}

/**
 * Returns the client URLs of the running cluster, or an empty list if every peer reports that no cluster exists.
 * Rejects if this cannot be determined yet.
 */
async function findCluster(peers: readonly string[], tls: PeerTls): Promise<readonly string[]> {
  const results = await Promise.allSettled(peers.map((peer) => readPeerMembers(peer, tls)));
  const urls = new Set(results.flatMap((result) => (result.status === 'fulfilled' ? result.value : [])));
  const failed = results.find((result) => result.status === 'rejected');
  if (urls.size === 0 && failed !== undefined)
    throw new Problem('UNAVAILABLE', 'an etcd member is not responding', failed.reason);
  return [...urls];
}

/** Replaces this member. It is safe to interrupt and repeat, and etcd rejects any step that would lose the quorum. */
async function replace(client: EtcdClient, self: string, log: Log): Promise<void> {
  const { members } = await client.call(TERMS, (etcd, call) => etcd.cluster.memberList({}, call));
  const listed = members.find(({ peerURLs }) => peerURLs.includes(self));
  // The member was added, but has never run.
  if (listed?.clientURLs.length === 0) return;
  if (listed !== undefined)
    await client.call(TERMS, (etcd, call) => etcd.cluster.memberRemove({ ID: listed.ID }, call));
  await client.call(TERMS, (etcd, call) => etcd.cluster.memberAdd({ peerURLs: [self] }, call));
  log.warn('this etcd member lost its data and was replaced by a new member');
}

async function untilDone<T>(
  attempt: () => Promise<T>,
  log: Log,
  waiting: typeof NO_RESPONSE | typeof NO_MAJORITY,
): Promise<T> {
  for (let logAtMs = 0; ; await pause(RETRY_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() < logAtMs) continue;
      log.warn(waiting, { error });
      logAtMs = performance.now() + LOG_EVERY_MS;
    }
  }
}

// `GET /members` on etcd's peer port. Unlike the client port, it responds even without a quorum.

/**
 * Asks a peer for the client URLs of all members that have ever run. Returns an empty list if the peer has no data.
 *
 * @throws If the peer does not respond.
 */
export async function readPeerMembers(peer: string, tls: PeerTls): Promise<readonly string[]> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const request = get(new URL('/members', peer), { ...tls, agent: false, signal });
  // A later error also ends the response, and is reported there.
  request.on('error', () => undefined);
  // The cast is safe: node:http documents this event's argument type.
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const members = await json(response);
  if (!Array.isArray(members)) throw new Error('the response is not a member list');
  return members.flatMap((member) => [mapOf(member).clientURLs ?? []].flat().map(String));
}

/** Reports to peers that this member has no data. Resolves to a function that stops the server. */
export async function serveAsEmpty({ hostname, port }: URL, tls: PeerTls): Promise<() => Promise<void>> {
  const server = createServer({ ...tls, requestCert: true }, ({ url }, response) =>
    url === '/members' ? response.end('[]') : response.writeHead(503).end(),
  );
  // Track sockets so that they can be destroyed. Running peers connect constantly, and `close` would wait forever for a
  // socket that is still in its TLS handshake.
  const sockets = new Set<Duplex>();
  server.on('connection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  // etcd treats 0.0.0.0 as all IPv4 and IPv6 addresses.
  await listen(server, hostname === '0.0.0.0' ? '*' : hostname.replace(/^\[|\]$/g, ''), Number(port));
  return async () => {
    const closed = once(server.close(), 'close');
    for (const socket of sockets) socket.destroy();
    await closed;
  };
}
