import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { LocalPeer, OWNER_ONLY } from '../../../../lib/runtime/sockets/local-peer.ts';
import type { OwnedSocket } from '../../../../lib/runtime/sockets/lsof-table.ts';
import { SocketAccounts } from '../../../../lib/runtime/sockets/socket-accounts.ts';

const at = (port: number, address = '127.0.0.1') => ({ address, port });
const SERVER = at(15_580);
const client = (port: number, uid: number): OwnedSocket => ({ local: at(port), remote: SERVER, uid });

function accountsOf(read: (ports: ReadonlySet<number>) => OwnedSocket[]): SocketAccounts {
  return new SocketAccounts(async function* (ports) {
    yield* read(ports);
  });
}

it('finds the account by both ends of the connection', async () => {
  const accounts = accountsOf(() => [
    { ...client(40_000, 1), local: at(40_000, '127.0.0.2') },
    { ...client(40_000, 2), remote: at(80) },
    { local: SERVER, remote: at(40_000), uid: 3 },
    client(40_000, 4),
  ]);
  expect(await accounts.uidOf(at(40_000), SERVER)).toBe(4);
});

it('reads again if a table fails or skips the socket, but not for ever', async () => {
  let reads = 0;
  const accounts = accountsOf(() => {
    if (++reads === 1) throw new Error('EMFILE');
    return reads === 3 ? [client(40_000, 7)] : [];
  });
  expect(await accounts.uidOf(at(40_000), SERVER)).toBe(7);
  expect(await accounts.uidOf(at(40_000), SERVER)).toBeUndefined();
});

it('shares reads between a burst of connections, and never uses a read that began before a lookup', async () => {
  let reads = 0;
  const accounts = accountsOf((ports) => {
    reads += 1;
    return [...ports].map((port) => client(port, reads));
  });
  const ports = Array.from({ length: 100 }, (_, index) => 40_000 + index);
  const uids = await Promise.all(ports.map((port) => accounts.uidOf(at(port), SERVER)));
  expect(uids).toEqual([1, ...Array(99).fill(2)]);
});

async function accept(host: string, target: string) {
  const server = createServer({ allowHalfOpen: true });
  onTestFinished(() => void server.close());
  const port = await listen(server, host, 0);
  const far = connect(port, target);
  const [[near]] = (await Promise.all([once(server, 'connection'), once(far, 'connect')])) as [
    [Socket],
    unknown,
  ];
  onTestFinished(() => {
    for (const socket of [near, far]) socket.destroy();
  });
  return { near, far };
}

// Java connects to an IPv4 address from an IPv6 socket.
it.each([
  ['127.0.0.1', '127.0.0.1'],
  ['127.0.0.1', '::ffff:127.0.0.1'],
  ['*', '127.0.0.1'],
])('trusts its own account at a listener on %s, connected to %s', async (host, target) => {
  const { near, far } = await accept(host, target);
  expect([
    await LocalPeer.of(near).isTrusted(OWNER_ONLY),
    await LocalPeer.of(far).isTrusted(OWNER_ONLY),
  ]).toEqual([true, true]);
});

it('does not trust a peer that has closed its socket', async () => {
  const { near, far } = await accept('127.0.0.1', '127.0.0.1');
  const peer = LocalPeer.of(near);
  await once(far.destroy(), 'close');
  expect(await peer.isTrusted(OWNER_ONLY)).toBe(false);
});
