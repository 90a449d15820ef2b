// What `kubectl flyball agents` shows of a real replica and its sidecars.

import { expect, it, onTestFinished } from 'vitest';
import { agentLines } from '../../cli/kube/agents.ts';
import { HOUR_MS } from '../../core/common/time-units.ts';
import { NO_AMOUNTS } from '../../core/history/hour-sum.ts';
import type { HistoryQuery } from '../../core/history/usage-history.ts';
import { parsePolicy } from '../../core/policy/parse.ts';
import { adminClient } from '../../lib/admin/client.ts';
import { listAgents } from '../../operator/agent-records.ts';
import { ClusterWatch } from '../../operator/kube/pods/cluster-watch.ts';
import { call, startControlled } from '../sidecar/control/controlled.ts';
import { policyOf } from '../sidecar/governed.ts';
import { SILENT } from '../silent-log.ts';
import { VirtualClock } from '../time/virtual-clock.ts';
import { idle, settled, useVirtualTime } from '../time/virtual-time.ts';
import { ControlWorld } from './control-world.ts';
import { FakeApi } from './kube/fake-api.ts';

const clock = useVirtualTime();

const NOW_MS = Date.parse('2026-01-10T12:30:00Z');

function policyFor(namespace: string | undefined, name: string, selectors: object) {
  const parsed = parsePolicy({
    apiVersion: 'flyball.dev/v1alpha1',
    kind: namespace === undefined ? 'ClusterRateLimitPolicy' : 'RateLimitPolicy',
    metadata: { name, ...(namespace && { namespace }) },
    spec: { ...selectors, limits: [{ name: 'slots', unit: 'Concurrency', max: 1 }] },
  });
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed));
  return parsed.policy;
}

/**
 * `place` is NAMESPACE/NAME and `owner` is KIND/NAME. `agent` is the agent name configured in the pod's sidecar, if
 * any.
 */
function podOf(
  place: string,
  owner: string,
  { agent = '', labels = {}, phase = 'Running', variable = 'MODE' },
) {
  const [[namespace, name], [kind, ownerName]] = [place.split('/'), owner.split('/')];
  const sidecar = { name: 'flyball', env: [{ name: 'FLYBALL_AGENT', value: agent }] };
  return {
    metadata: { namespace, name, labels, ownerReferences: [{ kind, name: ownerName, controller: true }] },
    spec: { initContainers: agent === '' ? [] : [sidecar], containers: [{ env: [{ name: variable }] }] },
    status: { phase },
  };
}

const REVIEW = { app: 'review', 'pod-template-hash': '5d8f' };
const PODS = [
  podOf('a/review-1', 'ReplicaSet/review-5d8f', { agent: 'review', labels: REVIEW }),
  podOf('a/review-2', 'ReplicaSet/review-5d8f', { labels: REVIEW, variable: 'OPENAI_API_KEY' }),
  podOf('a/report-1', 'Workflow/report-x7k2p', { agent: 'report', labels: { app: 'review' } }),
  podOf('a/report-2', 'Workflow/report-9fjq2', { agent: 'report', phase: 'Succeeded' }),
  podOf('a/stray-0', 'StatefulSet/stray', { agent: 'stray' }),
  podOf('a/web-0', 'StatefulSet/web', {}),
  podOf('b/review-0', 'StatefulSet/review', { agent: 'review', labels: { app: 'review' } }),
];
const NAMESPACES = [
  { metadata: { name: 'a', labels: {} } },
  { metadata: { name: 'b', labels: { tier: 'free' } } },
];

const hourOf = (agent: string, hoursAgo: number) => ({
  ...NO_AMOUNTS,
  namespace: 'a',
  agent,
  calls: 1,
  hourMs: NOW_MS - (hoursAgo + 0.5) * HOUR_MS,
});
const HOURS = [
  hourOf('review', 0),
  hourOf('nightly', 30),
  hourOf('nightly', 54),
  hourOf('old', 200),
  hourOf('(others)', 1),
];

async function linesOf(namespace: string | undefined): Promise<string> {
  const send = async ({ path }: { path: string }) => ({
    metadata: { resourceVersion: '1' },
    items: path.includes('pods') ? PODS : NAMESPACES,
  });
  const watch = new ClusterWatch(
    { send, watch: (_, query, signal) => new FakeApi().watch('', query, signal) },
    SILENT,
    clock,
  );
  onTestFinished(() => watch.close());
  await idle();
  expect(watch.isSynced).toBe(true);
  const sources = {
    pods: watch.agentPods(),
    policies: [
      policyFor('a', 'calls', { selector: { matchLabels: { app: 'review' } } }),
      policyFor(undefined, 'free', { namespaceSelector: { matchLabels: { tier: 'free' } } }),
    ],
    activity: [
      {
        namespace: 'a',
        agent: 'review',
        lastAllowedMs: NOW_MS - 3_000,
        openCalls: 0,
        heldCalls: 0,
        decisions: [],
      },
    ],
    history: {
      query: async ({ fromMs, toMs }: HistoryQuery) =>
        HOURS.filter(({ hourMs }) => fromMs <= hourMs && hourMs < toMs),
    },
    clock: new VirtualClock(NOW_MS),
  };
  return agentLines(await listAgents(sources, namespace), namespace, NOW_MS).join('\n');
}

it('lists every agent, even between runs, and marks those that no policy selects', async () => {
  expect(`\n${await linesOf(undefined)}`).toMatchInlineSnapshot(`
    "
    agent      pods                   owner                             policies                       last call
    ---------  ---------------------  --------------------------------  -----------------------------  ------------------
    a/nightly  0                      -                                 -                              within 30 h 30 min
    a/report   1                      workflow/report-9fjq2 and 1 more  calls; NONE for 1 of its pods  -
    a/review   2 (1 without sidecar)  deployment/review                 calls                          3 s ago
    a/stray    1                      statefulset/stray                 NONE                           -
    b/review   1                      statefulset/review                /free                          -

    2 of 5 agents are not selected by any policy. To deny their calls, set the chart value sidecar.withoutPolicy=deny."
  `);
});

it('a namespace shows only its own agents', async () => {
  expect((await linesOf('b')).split('\n').slice(2)).toEqual([
    expect.stringMatching(/^review +1 +statefulset\/review +\/free +-$/),
  ]);
  expect(await linesOf('c')).toBe('no agents in the namespace c (-A shows all)');
});

it('the last call time is exact while the sidecar runs and is kept after it exits', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(policyOf(['{name: calls, per: [pod], unit: Concurrency, max: 9}']));
  const sidecar = await startControlled([replica.address], { workload: { tenant: 'a', agent: 'report' } });
  await idle();
  expect((await call(sidecar)).status).toBe(200);
  const { agents } = adminClient(new URL(`http://127.0.0.1:${replica.healthPort}`));
  await settled();
  expect(await agents('a')).toMatchObject([{ agent: 'report', isLastCallExact: true }]);
  await sidecar.close();
  await settled();
  expect(agentLines(await agents(undefined), undefined, clock.wallMs())[2]).toMatch(
    /^a\/report .* \d+ s ago$/,
  );
  expect(await agents('b')).toEqual([]);
});
