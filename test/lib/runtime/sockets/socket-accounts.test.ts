import { once } from 'node:events';
import { expect, it } from 'vitest';
import { LocalPeer, OWNER_ONLY } from '../../../../lib/runtime/sockets/local-peer.ts';
import type { OwnedSocket } from '../../../../lib/runtime/sockets/lsof-table.ts';
import { SocketAccounts } from '../../../../lib/runtime/sockets/socket-accounts.ts';
import { connectLocally } from './connect-locally.ts';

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

it('says why a table cannot be read', async () => {
  const accounts = accountsOf(() => {
    throw new Error('lsof failed: ENOENT');
  });
  expect([await accounts.uidOf(at(40_000), SERVER), accounts.failure]).toEqual([
    undefined,
    'lsof failed: ENOENT',
  ]);
});

it('shares reads between a burst of connections, and never uses a read that began before a lookup', async () => {
  let reads = 0;
  const accounts = accountsOf((ports) => {
    reads += 1;
    return [...ports].map((port) => client(port, reads));
  });
  const ports = Array.from({ length: 1_000 }, (_, index) => 40_000 + index);
  const uids = await Promise.all(ports.map((port) => accounts.uidOf(at(port), SERVER)));
  expect(uids).toEqual([1, ...Array(999).fill(2)]);
});

// Java connects to an IPv4 address from an IPv6 socket.
it.each([
  ['127.0.0.1', '127.0.0.1'],
  ['127.0.0.1', '::ffff:127.0.0.1'],
  ['*', '127.0.0.1'],
])('trusts its own account at a listener on %s, connected to %s', async (host, target) => {
  const { near, far } = await connectLocally(host, target);
  expect([
    await LocalPeer.of(near).isTrusted(OWNER_ONLY),
    await LocalPeer.of(far).isTrusted(OWNER_ONLY),
  ]).toEqual([true, true]);
});

it('does not trust a peer that has closed its socket', async () => {
  const { near, far } = await connectLocally();
  const peer = LocalPeer.of(near);
  await once(far.destroy(), 'close');
  expect(await peer.isTrusted(OWNER_ONLY)).toBe(false);
});
