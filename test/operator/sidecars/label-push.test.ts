// A replica sends sidecars the labels that its watches of a fake API server see.

import { createServer } from 'node:net';
import { Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { mapOf } from '../../../core/common/plain-value.ts';
import { ClusterWatch } from '../../../operator/kube/pods/cluster-watch.ts';
import type { SidecarAccess } from '../../../operator/sidecars/sidecar-access.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { FakeApi } from '../kube/fake-api.ts';
import { ControlClient } from './control-client.ts';

const clock = useVirtualTime();

const NAMESPACE = '/api/v1/namespaces/default';

/** Identifies a sidecar as the pod that currently has its name. */
const accessTo = (api: FakeApi): SidecarAccess => ({
  createServer: (accept) => createServer(accept),
  identify: async (metadata) => {
    const name = String(metadata.get('pod')[0]);
    const { uid } = mapOf(api.at(`${NAMESPACE}/pods/${name}`)?.metadata);
    return { namespace: 'default', name, podUid: String(uid) };
  },
  close: () => undefined,
});

async function startCluster(pods: readonly string[]) {
  const api = new FakeApi();
  const putPod = (name: string, labels: object): void =>
    void api.put(`${NAMESPACE}/pods/${name}`, { metadata: { labels } });
  api.put(NAMESPACE, { metadata: { labels: { tier: 'paid' } } });
  for (const name of pods) putPod(name, { pod: name });
  const watch = new ClusterWatch(api, SILENT, clock);
  const world = new ControlWorld();
  onTestFinished(() => world.close().then(() => watch.close()));
  await idle();
  expect(watch.isSynced).toBe(true);
  const policies = policyOf(['{name: l, unit: Concurrency, max: 1}']);
  const replica = await world.start(policies, { access: accessTo(api), podLabels: watch });
  const connect = async (name: string): Promise<ControlClient> => {
    const metadata = new Metadata();
    metadata.set('pod', name);
    const client = new ControlClient(replica.address, { metadata });
    onTestFinished(() => client.close());
    client.hello({ instance: name, name });
    await client.hear('policies');
    return client;
  };
  return { api, watch, putPod, connect };
}

const labelsOf = ({ heard }: ControlClient) =>
  heard.flatMap((message) => (message.case === 'labels' ? [message.value.pod?.labels] : []));

it('a sidecar gets its labels before its first policies', async () => {
  const { connect } = await startCluster(['a']);
  const cases = (await connect('a')).heard.map((message) => message.case);
  expect(cases.filter((each) => each === 'labels' || each === 'policies')).toEqual(['labels', 'policies']);
});

it('pushes a label change to affected sidecars without an API request', async () => {
  const { api, putPod, connect } = await startCluster(['a', 'b']);
  const [a, b] = [await connect('a'), await connect('b')];
  api.requests.length = 0;
  putPod('a', {});
  await a.hear('labels', ({ pod }) => pod?.labels.pod === undefined);
  api.put(NAMESPACE, { metadata: { labels: { tier: 'free' } } });
  for (const each of [a, b]) await each.hear('labels', ({ namespace }) => namespace?.labels.tier === 'free');
  expect([labelsOf(a), labelsOf(b), api.requests]).toEqual([
    [{ pod: 'a' }, {}, {}],
    [{ pod: 'b' }, { pod: 'b' }],
    [],
  ]);
});

it("a pod's change is announced for that pod alone", async () => {
  const { watch, putPod, connect } = await startCluster(['a', 'b']);
  const [a] = [await connect('a'), await connect('b')];
  const changes: unknown[] = [];
  watch.onChange((pods) => changes.push(pods));
  putPod('a', {});
  await a.hear('labels', ({ pod }) => pod?.labels.pod === undefined);
  expect(changes).toEqual([new Set(['default/a'])]);
});

it('a sidecar does not get the labels of a later pod with the same name', async () => {
  const { api, putPod, connect } = await startCluster(['a', 'b']);
  const [a, b] = [await connect('a'), await connect('b')];
  api.delete(`${NAMESPACE}/pods/a`);
  putPod('a', { pod: 'later' });
  putPod('b', {});
  await b.hear('labels', ({ pod }) => pod?.labels.pod === undefined);
  expect(labelsOf(a)).toEqual([{ pod: 'a' }]);
});
