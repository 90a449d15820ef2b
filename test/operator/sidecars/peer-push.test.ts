// A control replica introduces only the replicas of one gateway to each other.

import { createServer } from 'node:net';
import { Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import type { SidecarAccess } from '../../../operator/sidecars/sidecar-access.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { ControlClient } from './control-client.ts';

useVirtualTime();

const access: SidecarAccess = {
  createServer: (accept) => createServer(accept),
  identify: async (metadata) => JSON.parse(String(metadata.get('pod')[0])),
  close: () => undefined,
};

async function startControl() {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address } = await world.start(policyOf(['{name: l, unit: Concurrency, max: 1}']), { access });
  return async (name: string, { namespace = 'default', serviceAccount = 'gateway', group = 'one' } = {}) => {
    const metadata = new Metadata();
    metadata.set('pod', JSON.stringify({ namespace, name, podUid: name, serviceAccount }));
    const client = new ControlClient(address, { metadata });
    onTestFinished(() => client.close());
    client.hello({ instance: name, name, namespace });
    client.say({ case: 'gatewayPeer', value: { group, address: '127.0.0.1:1', key: name } });
    await Promise.race([client.hear('gatewayPeers'), client.ended]);
    return client;
  };
}

async function peersOf(client: ControlClient): Promise<string> {
  await idle();
  return (await client.hear('gatewayPeers')).peers.map(({ key }) => key).join();
}

it.each([{ namespace: 'other' }, { serviceAccount: 'agent' }, { group: 'two' }])(
  'a sidecar with %o is not a peer',
  async (difference) => {
    const join = await startControl();
    const [a, b, c] = [await join('a'), await join('b'), await join('c', difference)];
    expect([await peersOf(a), await peersOf(b), await peersOf(c)]).toEqual(['a,b', 'a,b', 'c']);
  },
);

it('a replica is removed when it disconnects or changes its group', async () => {
  const join = await startControl();
  const [a, b, c] = [await join('a'), await join('b'), await join('c')];
  b.close();
  c.say({ case: 'gatewayPeer', value: { group: 'two', address: '127.0.0.1:1', key: 'c' } });
  expect([await peersOf(a), await peersOf(c)]).toEqual(['a', 'c']);
});

it('an oversized announcement ends the stream', async () => {
  const client = await (await startControl())('a', { group: 'x'.repeat(257) });
  expect((await client.ended).details).toContain('gateway_peer.group must be');
});
