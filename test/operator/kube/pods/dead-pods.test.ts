import { expect, it } from 'vitest';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { readAgentPod } from '../../../../operator/kube/pods/agent-pod.ts';
import { findDead } from '../../../../operator/kube/pods/dead-pods.ts';
import { FakeApi } from '../fake-api.ts';

const sidecar = (name: string, podUid = '') => ({
  instance: `run-of-${name}`,
  namespace: 'agents',
  name,
  podUid,
});
const podAt = (name: string): string => `/api/v1/namespaces/agents/pods/${name}`;

it('a sidecar is declared dead when the API server has no pod with its name, not when the watch merely lags', async () => {
  const api = new FakeApi();
  const known = new Map([['agents/known', readAgentPod(api.put(podAt('known'), {}))]]);
  api.put(podAt('new'), {});
  const sidecars = ['known', 'new', 'gone'].map((name) => sidecar(name));
  expect(await findDead(api, sidecars, known)).toEqual(['run-of-gone']);
  expect(api.requests.length).toBe(2);
});

it('a sidecar is declared dead when another pod reuses its name', async () => {
  const api = new FakeApi();
  const { uid } = readAgentPod(api.put(podAt('db-0'), {}));
  const pods = new Map([['agents/db-0', readAgentPod(api.put(podAt('db-0'), {}))]]);
  expect(await findDead(api, [sidecar('db-0', uid)], pods)).toEqual([]);
  expect(await findDead(api, [sidecar('db-0', 'that-of-before')], pods)).toEqual(['run-of-db-0']);
});

it('no sidecar is declared dead while the API server is unresponsive', async () => {
  const api = new FakeApi();
  api.before = () => {
    throw new Problem('UNAVAILABLE', 'the API server does not answer');
  };
  await expect(findDead(api, [sidecar('gone')], new Map())).rejects.toThrow('does not answer');
});

it('thousands of pods that disappear together are looked up sequentially', async () => {
  const api = new FakeApi();
  let asked = 0;
  let most = 0;
  const client = {
    send: async (request: Parameters<FakeApi['send']>[0]) => {
      most = Math.max(most, ++asked);
      await new Promise(setImmediate);
      asked -= 1;
      return api.send(request);
    },
  };
  const sidecars = Array.from({ length: 2_000 }, (_, n) => sidecar(`pod-${n}`));
  expect((await findDead(client, sidecars, new Map())).length).toBe(2_000);
  expect(most).toBe(50);
});

it.each([
  ['Ready', 'dead', 'True'],
  ['gone', 'dead', undefined],
  ['unreachable', 'not dead', 'Unknown'],
  ['not ready', 'not dead', 'False'],
])("when a deleted pod's node is %s, its sidecar is considered %s", async (_node, verdict, status) => {
  const api = new FakeApi();
  if (status !== undefined)
    api.put('/api/v1/nodes/n', { status: { conditions: [{ type: 'Ready', status }] } });
  const sidecars = ['a', 'b'].map((name) => ({ ...sidecar(name), node: 'n' }));
  expect(await findDead(api, sidecars, new Map())).toHaveLength(verdict === 'dead' ? 2 : 0);
  expect(api.requests).toHaveLength(verdict === 'dead' ? 3 : 1);
});

it('a deleted pod is not considered dead while its node cannot be read', async () => {
  const send = async ({ path }: { readonly path: string }): Promise<never> => {
    throw new Problem(path.includes('/nodes/') ? 'FORBIDDEN' : 'NOT_FOUND', 'no');
  };
  await expect(findDead({ send }, [{ ...sidecar('a'), node: 'n' }], new Map())).rejects.toMatchObject({
    code: 'FORBIDDEN',
  });
});

it.each(['Failed', 'Succeeded'])(
  'a sidecar is declared dead when its pod stays in the phase %s',
  async (phase) => {
    const api = new FakeApi();
    const pods = new Map([['agents/job', readAgentPod(api.put(podAt('job'), { status: { phase } }))]]);
    expect(await findDead(api, [sidecar('job')], pods)).toEqual(['run-of-job']);
  },
);
