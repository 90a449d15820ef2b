// The first calls in a pod, which wait for its policies and, in a warm pool, for its claim.

import { once } from 'node:events';
import { get } from 'node:http';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import {
  RateLimitResponse_Code,
  RateLimitService,
} from '../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { PoolClaim } from '../../../sidecar/identity/pool-claim.ts';
import { createFolder } from '../../folder.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { refused } from '../front-ends/grpc/limits-client.ts';
import { startWorld, TOOL } from '../front-ends/grpc/world.ts';
import { type Governed, policyOf } from '../governed.ts';
import { startControlled, startScripted } from './controlled.ts';
import type { ScriptedControl } from './scripted-control.ts';

useVirtualTime();

const IN_POOL = { 'agents.x-k8s.io/warm-pool-sandbox': 'hash' };

const POLICIES = [
  policyOf(
    ['{name: l, unit: Requests, rates: [{limit: 1M, window: 1s}]}'],
    '  stops: [{agent: billing}, {agent: run-1}]\n',
  ),
  'apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: frozen}\n' +
    "spec: {selector: {matchLabels: {frozen: 'true'}}, stops: [{allCalls: true}]}\n",
].join('---\n');

async function startInPool(control: ScriptedControl | string, podState?: string) {
  return startControlled([typeof control === 'string' ? control : control.address], {
    settings: { podState },
    workload: { agent: 'pool', agents: new Set(['pool']), claim: new PoolClaim() },
  });
}

/** Sends the pod's labels and claimed names, and resolves to the names that the sidecar acknowledges. */
async function send(control: ScriptedControl, labels: LabelSet, claimed?: { agent: string; alias?: string }) {
  const { length } = control.appliedLabels;
  const version = BigInt(length + 1);
  control.sendLabels({
    pod: { labels, version },
    namespace: { labels: { 'kubernetes.io/metadata.name': 'default' }, version },
    ...(claimed && { claimed }),
  });
  await idle();
  expect(control.appliedLabels[length]).toBeDefined();
  return control.appliedLabels[length]?.claimed?.agent;
}

const statusOf = async ({ url }: Governed, agent = 'pool') =>
  (await fetch(`${url}/@${agent}/openai/v1/models`)).status;

/** Sends a call, and resolves once the sidecar has received it. */
async function openCall({ url }: Governed) {
  const request = get(`${url}/@pool/openai/v1/models`, { agent: false }).on('error', () => undefined);
  const status = new Promise((resolve) =>
    request.on('response', (response) => resolve(response.resume().statusCode)),
  );
  await once(request, 'finish');
  // This later request never waits.
  await (await fetch(`${url}/v1/about`)).text();
  return { status, leave: () => request.destroy() };
}

it.each([
  ['agent name', {}, { agent: 'billing' }, 403],
  ['alias', {}, { agent: 'other', alias: 'run-1' }, 403],
  ['labels', { frozen: 'true' }, { agent: 'other' }, 403],
  ['labels, from a replica that sends no names', { frozen: 'true' }, undefined, 403],
  ['lack of a stop', {}, { agent: 'other' }, 200],
])(
  "a call that arrives before the claim is decided by the claim's %s",
  async (_, labels, claimed, status) => {
    const control = await startScripted(POLICIES);
    const sidecar = await startInPool(control);
    await send(control, IN_POOL);
    const first = await openCall(sidecar);
    await send(control, labels, claimed);
    expect([await first.status, await statusOf(sidecar)]).toEqual([status, status]);
  },
);

it('a call in a pod that nobody claims runs under the name of the pool, unless its client has left', async () => {
  const sidecar = await startInPool(await startScripted(POLICIES));
  (await openCall(sidecar)).leave();
  expect(await statusOf(sidecar)).toBe(200);
  expect(sidecar.sidecar.usage()).toMatchObject([{ agent: 'pool', admitted: 1 }]);
  expect(sidecar.sidecar.openCalls).toBe(0);
}, 20_000);

it('the base URLs of a claimed pod may have either name, and both count as the claimed agent', async () => {
  const control = await startScripted(POLICIES);
  const sidecar = await startInPool(control);
  const view = async (path: string) => (await fetch(`${sidecar.url}/@pool/v1/${path}`)).json();
  expect(await view('about')).toMatchObject({ agent: 'pool' });
  await send(control, {}, { agent: 'coder' });
  const statuses = [
    await statusOf(sidecar),
    await statusOf(sidecar, 'coder'),
    await statusOf(sidecar, 'other'),
  ];
  expect(statuses).toEqual([200, 200, 401]);
  expect(await view('usage')).toMatchObject({
    agent: 'coder',
    usage: expect.arrayContaining([expect.objectContaining({ admitted: 2 })]),
  });
});

it('a pod keeps the first claimed name, even if it returns to the pool or restarts during an outage', async () => {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  const control = await startScripted(POLICIES);
  const sidecar = await startInPool(control, folder.path);
  await send(control, {}, { agent: 'billing' });
  expect([await send(control, IN_POOL), await send(control, {}, { agent: 'other' })]).toEqual([
    'billing',
    'billing',
  ]);
  expect(await statusOf(sidecar)).toBe(403);
  const { address } = control;
  await sidecar.sidecar.close();
  await control.close();
  expect(await statusOf(await startInPool(address, folder.path))).toBe(403);
});

it('a pod that did not start in a pool cannot be renamed', async () => {
  const control = await startScripted(POLICIES);
  const sidecar = await startControlled([control.address], { workload: { agent: 'billing' } });
  expect(await send(control, {}, { agent: 'other' })).toBeUndefined();
  expect(await statusOf(sidecar, 'billing')).toBe(403);
});

it('a call in a pod that has started without policies waits for them', { timeout: 30_000 }, async () => {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  const control = await startScripted(POLICIES);
  const link = await startRelay(control.address);
  const sidecar = await startControlled([link.address], {
    settings: { podState: folder.path },
    workload: { agent: 'pool' },
  });
  const first = await openCall(sidecar);
  link.open();
  expect(await first.status).toBe(200);
});

/** A TCP relay that forwards nothing until `open` is called. */
async function startRelay(to: string) {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>();
  const [host = '', port] = to.split(':');
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    void opened.then(() => pipeline(socket, connect(Number(port), host), socket, () => undefined));
  });
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${await listen(server, '127.0.0.1', 0)}`, open };
}

it('gRPC calls that arrive before the claim are decided by its name too', async () => {
  const claim = new PoolClaim();
  const { client } = await startWorld(POLICIES, { workload: { claim } });
  const reserved = refused(client.reserve({ call: TOOL }));
  const descriptors = [{ entries: [{ key: 'tool', value: 'search' }] }];
  const limited = client.send(RateLimitService.method.shouldRateLimit, {
    descriptors,
    hitsAddend: 1,
  }).response;
  // This later call on the same connection never waits.
  await client.check({ call: TOOL });
  claim.names = { agent: 'billing' };
  claim.complete();
  expect((await reserved).backpressure?.reason).toBe('STOPPED');
  expect((await limited).overallCode).toBe(RateLimitResponse_Code.OVER_LIMIT);
});
