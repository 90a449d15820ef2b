// The reach of stops, at replicas with real and scripted sidecars.

import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { toListWarnings, toReachWarnings } from '../../../cli/stops/reach-lines.ts';
import type { StopTarget } from '../../../core/policy/stop-rule.ts';
import { adminClient } from '../../../lib/admin/client.ts';
import type { RecordedPod } from '../../../operator/agent-records.ts';
import { userAdmin } from '../../../operator/kube/admin/user-admin.ts';
import { ACKNOWLEDGE_MS } from '../../../operator/sidecars/stop-acknowledgements.ts';
import { listEnforcers } from '../../../operator/stop-enforcers.ts';
import { stop } from '../../../web/server/stop-actions.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { ControlClient } from './control-client.ts';

const clock = useVirtualTime();

const POLICY = policyOf(['{name: calls, per: [pod], unit: Requests, rates: [{limit: 1M, window: 1s}]}']);

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

const adminOf = ({ healthPort }: WorldReplica) => adminClient(new URL(`http://127.0.0.1:${healthPort}`));

/** Connects a sidecar that acknowledges nothing by itself. */
async function connect({ address }: WorldReplica, name: string, hello = {}): Promise<ControlClient> {
  const client = new ControlClient(address);
  onTestFinished(() => client.close());
  client.hello({ instance: name, name, ...hello });
  await client.hear('stops');
  await settled();
  return client;
}

async function acknowledge(client: ControlClient): Promise<void> {
  await idle();
  const { revision } = JSON.parse((await client.hear('stops')).list);
  client.say({ case: 'stopsApplied', value: { revision: BigInt(revision) } });
  await idle();
}

function podOf(name: string, change: Partial<RecordedPod> = {}): RecordedPod {
  const names = { namespace: 'a', name, uid: name, agent: 'coder', owner: 'deployment/coder' };
  const state = { isInjected: true, isActive: true, hasEnded: false };
  return { ...names, ...state, labels: {}, namespaceLabels: {}, ...change };
}

it('a stop returns as soon as every sidecar enforces it, whichever replica the sidecar knew first', async () => {
  const [first, second] = [await world.start(POLICY), await world.start(POLICY)];
  const sidecar = await startControlled([second.address]);
  await settled();
  const startMs = clock.nowMs();
  const { reach } = await adminOf(first).stop(actionOf({}));
  expect(reach).toEqual({ unit: 'sidecar', total: 1, missed: [] });
  expect(clock.nowMs() - startMs).toBeLessThan(ACKNOWLEDGE_MS);
  expect((await call(sidecar)).status).toBe(403);
  expect(await adminOf(second).stopReach(undefined)).toMatchObject([{ reach }]);
});

it('names the sidecars that have not confirmed a stop, until they do', async () => {
  const replica = await world.start(POLICY);
  const admin = adminOf(replica);
  const slow = await connect(replica, 'slow');
  await acknowledge(slow);
  await connect(replica, 'elsewhere', { namespace: 'b' });
  (await connect(replica, 'cut')).close();
  await idle();
  const startMs = clock.nowMs();
  const { reach } = await admin.stop(actionOf({ namespace: 'default' }));
  expect(clock.nowMs() - startMs).toBe(ACKNOWLEDGE_MS);
  const [cut, late] = [
    { cause: 'disconnected', count: 1, names: ['default/cut'] },
    { cause: 'unresponsive', count: 1, names: ['default/slow'] },
  ];
  expect(reach).toEqual({ unit: 'sidecar', total: 2, missed: [cut, late] });
  await acknowledge(slow);
  expect(await admin.stopReach(undefined)).toMatchObject([{ reach: { total: 2, missed: [cut] } }]);
});

it('a sidecar that disconnects keeps the stops that it has confirmed, and misses later ones', async () => {
  const replica = await world.start(POLICY);
  const client = await connect(replica, 'one');
  await replica.admin.stop(actionOf({ user: 'ann' }));
  await acknowledge(client);
  client.close();
  await idle();
  await replica.admin.stop(actionOf({ user: 'bob' }));
  await settled();
  const missed = (await replica.admin.stopReach(undefined)).map(({ reach }) => reach.missed.length);
  expect(missed).toEqual([0, 1]);
});

it('a sidecar that only another replica reaches is unconfirmed, not disconnected', async () => {
  const [first, second] = [await world.start(POLICY), await world.start(POLICY)];
  await connect(second, 'one');
  expect((await first.admin.stop(actionOf({}))).reach?.missed).toMatchObject([{ cause: 'unresponsive' }]);
});

it('a list that the replica does not know confirms no stop', async () => {
  const replica = await world.start(POLICY);
  const client = await connect(replica, 'one');
  client.say({ case: 'stopsApplied', value: { revision: 2n ** 50n } });
  expect((await replica.admin.stop(actionOf({}))).reach?.missed).toMatchObject([{ cause: 'unresponsive' }]);
});

it.each<[StopTarget, Partial<RecordedPod>, string | undefined]>([
  [{ agent: 'coder' }, {}, 'disconnected'],
  [{ agent: 'coder' }, { isInjected: false }, 'no-sidecar'],
  [{ agent: 'run-7' }, { alias: 'run-7' }, 'disconnected'],
  [{ agent: 'caller' }, { isGateway: true }, 'disconnected'],
  [{ agent: 'caller', namespace: 'b' }, { isGateway: true }, undefined],
  [{ agent: 'other' }, {}, undefined],
  [{}, { isActive: false }, undefined],
  [{ key: 'label:team=re*,tag:job=a' }, { labels: { team: 'research' } }, 'disconnected'],
  [{ key: 'label:team=research' }, { labels: { team: 'sales' } }, undefined],
  [{ key: 'label:team=a' }, { labels: { team: 'a' }, namespaceLabels: { team: 'b' } }, undefined],
  [{ key: 'label:team=*' }, { isInjected: false }, undefined],
  [{ key: 'label:team=unknown' }, { isInjected: false }, 'no-sidecar'],
  [{ user: 'ann', tool: 'Bash' }, { isGateway: true }, 'disconnected'],
])('a stop on %j counts an unregistered pod with %j as %s', async (target, change, cause) => {
  const replica = await world.start(POLICY, { agentPods: () => [podOf('one', change)] });
  const { reach } = await replica.admin.stop(actionOf(target));
  expect(reach?.missed).toEqual(cause === undefined ? [] : [{ cause, count: 1, names: ['a/one'] }]);
});

it('counts a pod once if its sidecars are listed more than once', () => {
  const sidecarOf = (instance: string, podUid: string) => ({
    instance,
    podUid,
    namespace: 'a',
    name: podUid,
    agent: 'coder',
    place: '',
    version: '',
    lineage: '',
    revision: 1,
    problem: '',
  });
  const enforcers = listEnforcers({
    pods: [podOf('one'), podOf('two')],
    connected: [sidecarOf('new', 'one')],
    missing: [sidecarOf('old', 'one'), sidecarOf('first', 'two'), sidecarOf('second', 'two')],
    elsewhere: [sidecarOf('old-version', 'three')],
    outdated: [sidecarOf('old-version', 'three')],
  });
  expect(enforcers.map(({ name, link }) => [name, link])).toEqual([
    ['one', 'connected'],
    ['two', 'disconnected'],
    ['three', 'outdated'],
  ]);
});

it('a stop on a pod without a sidecar is not reported as matching no agent', async () => {
  const replica = await world.start(POLICY, { agentPods: () => [podOf('one', { isInjected: false })] });
  expect(await replica.admin.stop(actionOf({ agent: 'coder' }))).not.toHaveProperty('unmatched');
});

it('gives a command for the pods that a stop has not reached, and names at most ten', async () => {
  const cut = Array.from({ length: 12 }, (_, at) => podOf(at.toString(16)));
  const bare = [podOf('x', { isInjected: false }), podOf('y', { isInjected: false, namespace: 'b' })];
  const replica = await world.start(POLICY, { agentPods: () => [...cut, ...bare] });
  const { reach } = await adminOf(replica).stop(actionOf({}));
  expect(reach && toReachWarnings(reach).split('\n')).toEqual([
    'warning: 2 pods without a sidecar can still make calls: a/x, b/y',
    expect.stringMatching(/^hint: .* run: kubectl delete pod -n a x; kubectl delete pod -n b y$/),
    expect.stringMatching(/^warning: 12 pods without a connection .*: a\/0, .*, a\/9 and 2 more$/),
    'hint: to end these calls now, run: kubectl delete pod -n a 0 1 2 3 4 5 6 7 8 9',
    '',
  ]);
});

it('gives the upgrade command for a pod whose sidecar is too old', () => {
  const missed = [{ cause: 'outdated', count: 1, names: ['a/one'] }] as const;
  expect(toReachWarnings({ unit: 'pod', total: 1, missed })).toContain('kubectl flyball upgrade -n a');
});

it('the web UI says which pods a stop has not reached', async () => {
  const { pageSource: source } = await world.start(POLICY, { agentPods: () => [podOf('one')] });
  const context = {
    reads: 'all',
    acts: 'all',
    shown: 'all',
    wallMs: clock.wallMs(),
    timeZone: 'UTC',
    toId: String,
  } as const;
  const { message } = await stop({ source, context, by: 'ann' }, actionOf({ agent: 'coder' }));
  expect(message).toMatch(/ The stop reached 0 of 1 pod\. .*: a\/one \(.* kubectl delete pod -n a one\)\.$/);
});

it("shows a user only the pods and stops of the user's namespaces", async () => {
  const pods = [podOf('own'), podOf('hidden', { namespace: 'secret' })];
  const { admin } = await world.start(POLICY, { agentPods: () => pods });
  for (const target of [{}, { namespace: 'secret' }]) await admin.stop(actionOf(target));
  const ann = userAdmin(admin, { name: 'ann', reads: new Set(['a']), acts: new Set(['a']) }, clock);
  expect(await ann.stopReach(undefined)).toMatchObject([
    { reach: { total: 1, missed: [{ names: ['a/own'] }] } },
  ]);
  expect(JSON.stringify(await ann.stopReach('secret'))).not.toMatch(/secret|hidden/);
});

it('a stop on an action that does not exist is listed as applying nowhere', () => {
  expect(toListWarnings({ stop: actionOf({ tool: 'action:Psuh' }) })).toContain(
    'applies nowhere: unknown action',
  );
});
