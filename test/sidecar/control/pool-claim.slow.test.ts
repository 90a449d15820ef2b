// A sidecar whose pod started in a warm pool.

import { expect, it, onTestFinished } from 'vitest';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { PoolClaim } from '../../../sidecar/identity/pool-claim.ts';
import { createFolder } from '../../folder.ts';
import { type Governed, policyOf } from '../governed.ts';
import { until } from '../until.ts';
import { startControlled, startScripted } from './controlled.ts';
import type { ScriptedControl } from './scripted-control.ts';

const IN_POOL = { 'agents.x-k8s.io/warm-pool-sandbox': 'hash' };

const POLICIES = [
  policyOf(
    ['{name: l, unit: Requests, rates: [{limit: 1M, window: 1s}]}'],
    '  stops: [{agent: billing}, {agent: run-1}]\n',
  ),
  'apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: frozen}\n' +
    "spec: {selector: {matchLabels: {frozen: 'true'}}, stops: [{allCalls: true}]}\n",
].join('---\n');

/** Counts the calls that have had to wait. */
class CountingClaim extends PoolClaim {
  holds = 0;

  override hold(proceed: () => void): void {
    this.holds += 1;
    super.hold(proceed);
  }
}

async function startInPool(control: ScriptedControl | string, podState?: string) {
  const claim = new CountingClaim();
  const sidecar = await startControlled([typeof control === 'string' ? control : control.address], {
    settings: { podState },
    workload: { agent: 'pool', agents: new Set(['pool']), claim },
  });
  return { sidecar, claim };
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
  return (await until(() => control.appliedLabels[length], Boolean))?.claimed?.agent;
}

const statusOf = async ({ url }: Governed, agent = 'pool', signal: AbortSignal | null = null) =>
  (await fetch(`${url}/@${agent}/openai/v1/models`, { signal })).status;

it.each([
  ['agent name', {}, { agent: 'billing' }, 403],
  ['alias', {}, { agent: 'other', alias: 'run-1' }, 403],
  ['labels', { frozen: 'true' }, { agent: 'other' }, 403],
  ['labels, from a replica that sends no names', { frozen: 'true' }, undefined, 403],
  ['lack of a stop', {}, { agent: 'other' }, 200],
])("a call that arrives before the claim is decided by the claim's %s", async (_, labels, claimed, status) => {
  const control = await startScripted(POLICIES);
  const { sidecar, claim } = await startInPool(control);
  await send(control, IN_POOL);
  const first = statusOf(sidecar);
  await until(() => claim.holds, Boolean);
  await send(control, labels, claimed);
  expect([await first, await statusOf(sidecar), claim.holds]).toEqual([status, status, 1]);
});

it('a call in a pod that nobody claims runs under the name of the pool, unless its client has left', async () => {
  const { sidecar, claim } = await startInPool(await startScripted(POLICIES));
  const leaving = new AbortController();
  const left = statusOf(sidecar, 'pool', leaving.signal).catch(() => 'left');
  await until(() => claim.holds, Boolean);
  leaving.abort();
  expect([await left, await statusOf(sidecar)]).toEqual(['left', 200]);
  expect(sidecar.sidecar.usage()).toMatchObject([{ agent: 'pool', admitted: 1 }]);
  expect(sidecar.sidecar.openCalls).toBe(0);
}, 20_000);

it('the base URLs of a claimed pod may have either name, and both count as the claimed agent', async () => {
  const control = await startScripted(POLICIES);
  const { sidecar, claim } = await startInPool(control);
  const view = async (path: string) => (await fetch(`${sidecar.url}/@pool/v1/${path}`)).json();
  expect([await view('about'), claim.holds]).toMatchObject([{ agent: 'pool' }, 0]);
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
  const { sidecar } = await startInPool(control, folder.path);
  await send(control, {}, { agent: 'billing' });
  expect([await send(control, IN_POOL), await send(control, {}, { agent: 'other' })]).toEqual([
    'billing',
    'billing',
  ]);
  expect(await statusOf(sidecar)).toBe(403);
  const { address } = control;
  await sidecar.sidecar.close();
  await control.close();
  const restarted = await startInPool(address, folder.path);
  expect([await statusOf(restarted.sidecar), restarted.claim.holds]).toEqual([403, 0]);
});

it('a pod that did not start in a pool cannot be renamed', async () => {
  const control = await startScripted(POLICIES);
  const sidecar = await startControlled([control.address], { workload: { agent: 'billing' } });
  expect(await send(control, {}, { agent: 'other' })).toBeUndefined();
  expect(await statusOf(sidecar, 'billing')).toBe(403);
});
