import { expect, it, onTestFinished } from 'vitest';
import type { StopTarget } from '../../core/policy/stop-rule.ts';
import { adminClient } from '../../lib/admin/client.ts';
import type { RecordedPod } from '../../operator/agent-records.ts';
import { matchesRunningAgent, withActiveNames } from '../../operator/running-agents.ts';
import { startControlled } from '../sidecar/control/controlled.ts';
import { policyOf } from '../sidecar/governed.ts';
import { useVirtualTime } from '../time/virtual-time.ts';
import { ControlWorld } from './control-world.ts';

useVirtualTime();

const POD: RecordedPod = {
  namespace: 'a',
  name: 'pool-x7k2p',
  uid: 'uid',
  agent: 'sandbox',
  alias: 'pool-x7k2p',
  owner: 'sandboxclaim/task',
  labels: {},
  namespaceLabels: {},
  isInjected: true,
  isActive: true,
  hasEnded: false,
};

it.each<[StopTarget, Partial<RecordedPod>, boolean]>([
  [{}, {}, true],
  [{ agent: 'sand*', namespace: 'a', user: 'ann' }, {}, true],
  [{ agent: 'pool-x7k2p' }, {}, true],
  [{ agent: 'sandbox', namespace: 'b' }, {}, false],
  [{ agent: 'sandbx' }, {}, false],
  [{}, { hasEnded: true }, false],
  [{}, { isInjected: false }, false],
])('a stop on %j matches a pod with %j: %s', (target, pod, isMatched) => {
  expect(matchesRunningAgent(target, { pods: [{ ...POD, ...pod }], sidecars: [], activity: [] })).toBe(
    isMatched,
  );
});

it("lists a claimed pod under its sidecar's names, or under its claim's while the sidecar is disconnected", () => {
  const pods = [{ ...POD, claim: { names: { agent: 'edited' } } }];
  const old = { namespace: 'a', agent: 'sandbox', podUid: 'uid' };
  const renamed = { ...old, appliedLabels: { digest: '', changedAtMs: 1, claimed: { agent: 'first' } } };
  expect([[renamed], [old], []].flatMap((connected) => withActiveNames(pods, connected))).toMatchObject([
    { agent: 'first', alias: undefined },
    { agent: 'sandbox', alias: 'pool-x7k2p' },
    { agent: 'edited', alias: undefined },
  ]);
});

it('a replica says whether a stop matches a connected sidecar that has made no call', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(policyOf(['{name: l, unit: Concurrency, max: 1}']));
  await startControlled([replica.address], { workload: { agent: 'coder' } });
  const admin = adminClient(new URL(`http://127.0.0.1:${replica.healthPort}`));
  const stop = (agent: string) =>
    admin.stop({ kind: 'stop', target: { agent }, by: 'ann', atMs: 1, untilMs: Infinity, reason: '' });
  const reach = { unit: 'sidecar', total: 1, missed: [] };
  expect([await stop('coder'), await stop('codr')]).toEqual([
    { outcome: 'done', reach },
    { outcome: 'done', reach, unmatched: true },
  ]);
});
