// Follows a bypass report from a real sidecar, through real replicas and their store, to the policy's status condition.

import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { conditionOf } from '../../../../operator/kube/api/resource.ts';
import { readAgentPod } from '../../../../operator/kube/pods/agent-pod.ts';
import { newestTraffic } from '../../../../operator/kube/pods/bypassing-calls.ts';
import { toPolicyStatus } from '../../../../operator/kube/status/policy-status.ts';
import { ClusterViewer } from '../../../../operator/kube/status/start-status.ts';
import { createFolder } from '../../../folder.ts';
import { call, startControlled } from '../../../sidecar/control/controlled.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { advance, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../../control-world.ts';
import { NO_FENCES } from '../no-fences.ts';
import { allow, readPolicy } from '../sample-policies.ts';

const clock = useVirtualTime();

const POLICIES = policyOf(['{name: calls, unit: Requests, rates: [{limit: 600, window: 1m}]}']);
const PAST = { upstream: 'anthropic', address: '160.79.104.10:443' };
/** A sidecar reports what it has seen after its next scan, which comes at a random time within this. */
const NEXT_SCAN_MS = 15_000;
/** The pod name is locked machine-wide, and other tests need the default name. */
const workload = { pod: 'calls-past' };

/** The state folder of a pod whose sidecar has just detected a bypass. */
function createPodState() {
  const sightings = [{ ...PAST, certainty: 'sure', isAtProvider: true, seenAtMs: clock.wallMs() }];
  const kept = { format: 1, startedAtMs: 5, changedAtMs: 5, hasCalled: false, excused: [], sightings };
  const folder = createFolder({ 'pod-traffic.json': JSON.stringify(kept) });
  onTestFinished(folder.remove);
  const file = folder.pathOf('pod-traffic.json');
  const age = (): void =>
    writeFileSync(file, readFileSync(file, 'utf8').replace(/"seenAtMs":\d+/, '"seenAtMs":5'));
  return { settings: { podState: folder.path }, age };
}

/**
 * Returns a policy's `Enforced` condition for one pod, as this replica would write it. Without tokens, the uid of a
 * sidecar's pod is empty.
 */
function watchCondition(replica: WorldReplica, uid = ''): () => string {
  const pod = readAgentPod({
    metadata: { namespace: 'agents', name: 'a', uid, labels: { app: 'coder' } },
    spec: { initContainers: [{ name: 'flyball' }] },
    status: { initContainerStatuses: [{ name: 'flyball', state: { running: {} } }] },
  });
  const viewer = new ClusterViewer({
    fences: NO_FENCES,
    clock,
    warnings: { version: '', find: () => ({ names: [], expired: [] }) },
    policies: { isSynced: true, isWatching: true, resources: [], version: '1' },
    watch: {
      isSynced: true,
      isWatching: true,
      version: '1',
      namespaceLabels: new Map(),
      pods: new Map([['agents/a', pod]]),
    },
    registers: replica.registers,
    state: () => replica.state,
  });
  return () => {
    const { view } = viewer;
    if (view === undefined) return 'it does not publish';
    const status = toPolicyStatus(
      readPolicy(allow(1)),
      { ...view, revisionOf: () => 0, ownerless: new Set() },
      0,
    );
    const { status: isEnforced, reason, message } = conditionOf(status, 'Enforced');
    return `${isEnforced} ${reason}: ${message}`;
  };
}

async function startWorld() {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  return { world, first: await world.start(POLICIES) };
}

const trafficAt = async (replica: WorldReplica) =>
  (await replica.view()).sidecars.map(({ traffic }) => traffic);

async function readCondition(...watched: Parameters<typeof watchCondition>): Promise<string> {
  const condition = watchCondition(...watched);
  await settled();
  return condition();
}

it('CallsPastSidecar survives a publisher failover and clears automatically', async () => {
  const { world, first } = await startWorld();
  const { settings, age } = createPodState();
  const sidecar = await startControlled([first.address], { settings, workload });
  const said =
    /^False CallsPastSidecar: 1 of 1 pods make calls that bypass their sidecar.*agents\/a.*anthropic at 160.79.104.10:443/;
  expect(await readCondition(first)).toMatch(said);
  // A new pod of the same name, as in a StatefulSet.
  expect(await readCondition(first, 'another')).toMatch(/^True/);

  const second = await world.start(POLICIES);
  await settled();
  expect(await trafficAt(second)).toMatchObject([{ past: PAST }]);
  const condition = watchCondition(second);
  await first.close();
  await settled();
  expect(condition()).not.toBe('it does not publish');
  expect(condition()).toMatch(said);

  // The register of the first replica still has the old report.
  await sidecar.close();
  age();
  await startControlled([second.address], { settings, workload });
  await settled();
  expect(condition()).toMatch(/^True Enforced/);
});

it("a pod's sidecar is reported as unused until its first call", async () => {
  const { first } = await startWorld();
  const sidecar = await startControlled([first.address], { settings: createPodState().settings, workload });
  await settled();
  expect(await trafficAt(first)).toMatchObject([{ unusedSinceMs: 5 }]);
  await call(sidecar);
  await advance(NEXT_SCAN_MS);
  expect(await trafficAt(first)).toEqual([{ changedAtMs: expect.any(Number), past: PAST }]);
});

it('a pod running Claude Code through the sidecar is not reported as connecting directly to Anthropic', async () => {
  const { first } = await startWorld();
  const sidecar = await startControlled([first.address], { settings: createPodState().settings, workload });
  await call(sidecar, { 'user-agent': 'claude-cli/2.1.0 (external, cli)' });
  await advance(NEXT_SCAN_MS);
  expect(await trafficAt(first)).toEqual([{ changedAtMs: expect.any(Number), mayGoPast: PAST }]);
});

it('a sidecar outside a pod monitors and reports nothing', async () => {
  const { first } = await startWorld();
  const sidecar = await startControlled([first.address], { workload });
  await settled();
  expect(await trafficAt(first)).toEqual([undefined]);
  expect(await readCondition(first)).toMatch(/^True Enforced/);
  expect(await sidecar.metrics()).not.toMatch(/^flyball_pod_sockets_visible/m);
});

it("a pod's most recent report is used, regardless of the order in which replicas list it", () => {
  const reports = [{ traffic: { changedAtMs: 1, past: PAST } }, { traffic: { changedAtMs: 2 } }, {}];
  for (const listed of [reports, reports.toReversed()])
    expect(newestTraffic(listed, () => 'pod').get('pod')).toEqual({ changedAtMs: 2 });
});
