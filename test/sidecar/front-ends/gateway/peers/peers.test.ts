// Replicas in one process, on real ports: who is a peer, and which replica serves a user.

import { expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../../../lib/runtime/clock.ts';
import { PeerState } from '../../../../../proto/gen/flyball/v1/gateway_peer_pb.ts';
import type { ControlPeers, PeerAnnouncement } from '../../../../../sidecar/control/control-peers.ts';
import type { Caller } from '../../../../../sidecar/front-ends/gateway/callers/caller-access.ts';
import { Listener } from '../../../../../sidecar/front-ends/gateway/listener.ts';
import { Peer, toPeerId } from '../../../../../sidecar/front-ends/gateway/peers/peer.ts';
import {
  findForwardedCall,
  type PeerRequest,
} from '../../../../../sidecar/front-ends/gateway/peers/peer-message.ts';
import { openPeerPort } from '../../../../../sidecar/front-ends/gateway/peers/peer-port.ts';
import { Peers } from '../../../../../sidecar/front-ends/gateway/peers/peers.ts';
import { Router } from '../../../../../sidecar/front-ends/gateway/peers/router.ts';
import { type Fields, fieldValue } from '../../../../../sidecar/transport/http1/fields.ts';
import { until } from '../../../until.ts';

const USERS = Array.from({ length: 300 }, (_, at) => `user-${at}`);

/** Starts a replica. Only it is told of the others in `listed`. */
async function start(listed: PeerAnnouncement[], group = 'one', hasPolicies = () => true) {
  const said: string[] = [];
  const peers = new Peers(createClock(), (sentence) => said.push(sentence));
  const received: Fields[] = [];
  const port = await openPeerPort({ host: '127.0.0.1', port: 0 }, (messages) => {
    received.push(messages.request.fields);
    return peers.serve(messages);
  });
  onTestFinished(() => peers.close());
  const discovery: Pick<ControlPeers, 'announce' | 'onList'> = {
    onList: undefined,
    announce: async (own) => {
      listed.push(own);
      discovery.onList?.(listed);
    },
  };
  await peers.discover({ port, discovery, group: () => group });
  expect(peers.readiness.ok).toBe(false);
  await peers.join(hasPolicies);
  const id = toPeerId(port.key);
  const homes = () =>
    USERS.map((user) => peers.rank(user)[0]).map((home) => (home === 'self' ? id : home?.id));
  return { peers, port, discovery, id, homes, said, received };
}

it('replicas agree on each user, and only the users of a new or draining replica move', async () => {
  const listed: PeerAnnouncement[] = [];
  const [a, b] = [await start(listed), await start(listed)];
  const before = a.homes();
  const c = await start(listed);
  expect([a.homes(), b.homes()]).toEqual([c.homes(), c.homes()]);
  expect(new Set(a.homes().filter((home, at) => home !== before[at]))).toEqual(new Set([c.id]));
  await c.peers.enter(PeerState.DRAINING);
  expect([a.homes(), b.homes(), c.homes()]).toEqual([before, before, before]);
  expect([a.peers.readiness.ok, c.peers.readiness.ok]).toEqual([true, false]);
});

it('a replica gets no users until it has policies', async () => {
  const listed: PeerAnnouncement[] = [];
  let hasPolicies = false;
  const [a, b] = [await start(listed), await start(listed, 'one', () => hasPolicies)];
  expect(new Set([...a.homes(), ...b.homes()])).toEqual(new Set([a.id]));
  hasPolicies = true;
  await until(a.homes, (homes) => homes.includes(b.id));
});

it('keeps a peer that a restarted control plane does not list yet, and ignores one in another group', async () => {
  const listed: PeerAnnouncement[] = [];
  const [a, b] = [await start(listed), await start(listed), await start(listed, 'two')];
  a.discovery.onList?.([]);
  expect(a.peers.reachable.map(({ id }) => id)).toEqual([b.id]);
});

it('a request fails without the key of the port, or without a handler', async () => {
  const { peers, port } = await start([]);
  peers.handle((request) =>
    request.case === 'hasIssued' ? { isConfirmed: request.value === 'own' } : undefined,
  );
  const ask = async (key: string, request: PeerRequest) => {
    const peer = new Peer({ group: 'one', address: port.address, key, protocolVersion: 1 }, createClock());
    onTestFinished(() => peer.close());
    return (await peer.request(request))?.isConfirmed;
  };
  expect(await ask(port.key, { case: 'hasIssued', value: 'own' })).toBe(true);
  expect(await ask(port.key, { case: 'hasIssued', value: '' })).toBe(false);
  expect(await ask('x'.repeat(43), { case: 'hasIssued', value: 'own' })).toBeUndefined();
  expect(await ask(port.key, { case: 'awaitCopies', value: 'notes' })).toBeUndefined();
});

it('skips a replica that is older than 0.7, and says once what to do', async () => {
  const old = await start([]);
  const listed = [{ ...old.port, group: 'one', protocolVersion: 0 }];
  const { peers, discovery, said } = await start(listed);
  discovery.onList?.(listed);
  expect(peers.reachable).toEqual([]);
  expect(said).toEqual([expect.stringMatching(`${old.port.address} .* upgrade it to 0.7 first`)]);
});

it('forwards no header in which a caller poses as a replica, including the one that only 0.7 reads', async () => {
  const listed: PeerAnnouncement[] = [];
  const [a, b] = [await start(listed), await start(listed)];
  const router = new Router(a.peers, createClock(), () => false);
  const caller = { user: USERS[a.homes().indexOf(b.id)] } as Caller;
  const front = new Listener({
    serve: (messages) => void router.forward(messages, caller)?.finally(() => messages.response.destroy()),
  });
  onTestFinished(() => front.close());
  const port = await front.listen({ host: '127.0.0.1', port: 0 });
  const headers = { 'flyball-member': 'e30=', 'flyball-forwarded': 'e30=', 'x-own': 'kept' };
  void fetch(`http://127.0.0.1:${port}/`, { headers }).catch(() => undefined);
  const find = () => b.received.find((each) => fieldValue(each, 'x-own') === 'kept') ?? [];
  const fields = await until(find, ({ length }) => length > 0);
  expect(fieldValue(fields, 'flyball-member')).toBeUndefined();
  expect(findForwardedCall(fields)?.senderId).toBe(a.id);
});
