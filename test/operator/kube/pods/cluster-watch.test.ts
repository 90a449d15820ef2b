import { describe, expect, it, onTestFinished } from 'vitest';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { ClusterWatch } from '../../../../operator/kube/pods/cluster-watch.ts';
import { SILENT } from '../../../silent-log.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { FakeApi } from '../fake-api.ts';

const clock = useVirtualTime();

const AGENTS = '/api/v1/namespaces/agents';
const LABELLED = { team: 'a', 'flyball.dev/inject': 'enabled' };

/** A watch that has listed the namespace with these labels, and lags behind from then on. */
async function lagBehind(api: FakeApi, labels: object): Promise<ClusterWatch> {
  api.put(AGENTS, { metadata: { labels } });
  const send = api.send.bind(api);
  const watch = new ClusterWatch(
    { send, watch: (_, query, signal) => api.watch('', query, signal) },
    SILENT,
    clock,
  );
  onTestFinished(() => watch.close());
  await idle();
  expect(watch.isSynced).toBe(true);
  api.requests.length = 0;
  return watch;
}

describe("a new pod's namespace labels", () => {
  it.each(['enabled', 'true'])(
    'need no API request if the injection label is known to be %s',
    async (value) => {
      const labels = { ...LABELLED, 'flyball.dev/inject': value };
      const api = new FakeApi();
      expect(await (await lagBehind(api, labels)).labelsOf('agents')).toEqual(labels);
      expect(api.requests).toEqual([]);
    },
  );

  it('are read once for many pods if the namespace was just labelled', async () => {
    const api = new FakeApi();
    const watch = await lagBehind(api, {});
    api.put(AGENTS, { metadata: { labels: LABELLED } });
    expect(await Promise.all([watch.labelsOf('agents'), watch.labelsOf('agents')])).toEqual([
      LABELLED,
      LABELLED,
    ]);
    expect(api.requests.length).toBe(1);
  });

  it('fall back to the cached labels plus the injection label if they cannot be read', async () => {
    const api = new FakeApi();
    const watch = await lagBehind(api, { team: 'a' });
    api.before = () => {
      throw new Problem('EXHAUSTED', 'too many requests');
    };
    expect(await watch.labelsOf('agents')).toEqual(LABELLED);
  });
});

it('the namespace of a gateway gets the CA bundle before the gateway has started', async () => {
  const api = new FakeApi();
  api.put(`${AGENTS}/pods/gateway`, {
    metadata: { labels: { 'app.kubernetes.io/component': 'gateway' } },
    spec: { containers: [{ name: 'flyball' }] },
  });
  expect((await lagBehind(api, {})).governedNamespaces()).toEqual(['agents']);
});

const OPTED_IN = { annotations: { 'flyball.dev/inject': 'enabled' } };

it.each<[string, object, { metadata?: object; spec?: object; status?: object }, boolean]>([
  ['in a labelled namespace', LABELLED, {}, true],
  ['that requests one itself', {}, { metadata: OPTED_IN }, true],
  ['that nothing requests one for', {}, {}, false],
  ['that opted out', LABELLED, { metadata: { labels: { 'flyball.dev/inject': 'disabled' } } }, false],
  [
    'that calls a gateway',
    LABELLED,
    { metadata: { labels: { 'flyball.dev/gateway-caller': 'true' } } },
    false,
  ],
  ['that can never get one', LABELLED, { spec: { hostNetwork: true } }, false],
  ['that has ended', LABELLED, { status: { phase: 'Succeeded' } }, false],
])('tells whether a pod without a sidecar %s has missed it', async (_, labels, pod, isMissed) => {
  const api = new FakeApi();
  api.put(`${AGENTS}/pods/one`, { status: { phase: 'Running' }, ...pod });
  const watch = await lagBehind(api, labels);
  const missed = isMissed ? [{ namespace: 'agents', name: 'one', agent: 'one', owner: 'pod/one' }] : [];
  expect(watch.missedPods()).toMatchObject(missed);
  expect(watch.agentPods()).toMatchObject(missed.map((each) => ({ ...each, isActive: true })));
  expect(watch.clusterLabels().pods).toEqual([]);
});
