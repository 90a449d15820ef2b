// Which of a cluster's policies become active, tested with real replicas.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { toChangedBy } from '../../../../operator/kube/policies/changed-by.ts';
import { ClusterPolicies } from '../../../../operator/kube/policies/cluster-policies.ts';
import { AUDIT_PREFIX, readEntry } from '../../../../operator/registry/registry-layout.ts';
import { SILENT } from '../../../silent-log.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../../control-world.ts';
import { FakeApi } from '../fake-api.ts';
import { allow, clusterPolicyAt, INVALID, policyAt } from '../sample-policies.ts';

const clock = useVirtualTime();

let api: FakeApi;
let world: ControlWorld;
let deleters: Map<string, string>;
beforeEach(() => {
  api = new FakeApi();
  world = new ControlWorld();
  deleters = new Map();
});
afterEach(() => world.close());

const start = (): Promise<WorldReplica> =>
  world.start(
    new ClusterPolicies(api, { authors: async () => deleters }, { clock, log: SILENT }, () => ['secret']),
  );

/** The active policies, as NAME=LIMIT. */
function active({ state }: WorldReplica): string {
  const { registry } = state;
  if (registry?.kind !== 'current') return 'nothing';
  return registry.policies.documents
    .map((text) => {
      const { metadata, spec } = JSON.parse(text);
      return `${metadata.name}=${spec.limits[0].rates[0].limit}`;
    })
    .join();
}

async function become(replica: WorldReplica, policies: string): Promise<void> {
  await idle();
  expect(await active(replica)).toBe(policies);
}

const entries = () => world.keys.read(AUDIT_PREFIX).entries.map(({ value }) => readEntry(value));

describe('policy resources in a cluster', () => {
  it('are activated, updated and removed with the author recorded, for both kinds', async () => {
    api.put(policyAt('own'), allow(1));
    const replica = await start();
    await become(replica, 'own=1');
    const metadata = {
      annotations: {
        'flyball.dev/changed-by': toChangedBy(
          'ann',
          { id: 'ClusterRateLimitPolicy/all', generation: 1 },
          'secret',
        ),
      },
    };
    api.put(clusterPolicyAt('all'), { ...allow(2), metadata });
    await become(replica, 'all=2,own=1');
    deleters.set('RateLimitPolicy/agents/own', 'bob');
    api.delete(policyAt('own'));
    await become(replica, 'all=2');
    expect(entries().map((entry) => entry?.changes.map(({ policy, by }) => `${policy} ${by}`))).toEqual([
      ['RateLimitPolicy/agents/own undefined'],
      ['ClusterRateLimitPolicy/all ann'],
      ['RateLimitPolicy/agents/own bob'],
    ]);
  });

  it('keep their last valid version when they become invalid, even on a newly started operator', async () => {
    api.put(policyAt('a'), allow(1));
    api.put(policyAt('b'), allow(1));
    const replica = await start();
    await become(replica, 'a=1,b=1');
    api.put(policyAt('a'), INVALID);
    api.put(policyAt('b'), allow(2));
    await become(replica, 'a=1,b=2');
    await replica.close();
    const next = await start();
    api.put(policyAt('b'), allow(3));
    await become(next, 'a=1,b=3');
    api.delete(policyAt('a'));
    await become(next, 'b=3');
  });

  it('deny the agents that they select while they have never been valid', async () => {
    api.put(policyAt('a'), INVALID);
    const replica = await start();
    await become(replica, 'a=0');
    api.put(policyAt('a'), allow(1));
    await become(replica, 'a=1');
  });

  it('are active only under the new name after a rename', async () => {
    api.put(policyAt('old'), allow(1));
    const replica = await start();
    await become(replica, 'old=1');
    api.put(policyAt('new'), allow(1));
    api.delete(policyAt('old'));
    await become(replica, 'new=1');
  });

  it('are not republished when only their status, labels or annotations change', async () => {
    api.put(policyAt('a'), allow(1));
    const replica = await start();
    await become(replica, 'a=1');
    api.put(policyAt('a'), { ...allow(1), status: { revision: 1 } });
    api.put(policyAt('a'), { ...allow(1), metadata: { labels: { team: 'a' }, annotations: { note: 'b' } } });
    api.put(policyAt('a'), allow(2));
    await become(replica, 'a=2');
    expect(entries().length).toBe(2);
  });

  it('are reconciled at startup if they were changed or deleted while no operator was running', async () => {
    api.put(policyAt('a'), allow(1));
    api.put(policyAt('b'), allow(1));
    const replica = await start();
    await become(replica, 'a=1,b=1');
    await replica.close();
    api.put(policyAt('a'), allow(2));
    api.delete(policyAt('b'));
    await become(await start(), 'a=2');
  });
});
