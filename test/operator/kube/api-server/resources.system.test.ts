// A real API server validates sidecar resources: any pod admitted without a sidecar is also admitted with one.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { injectSidecar } from '../../../../operator/inject/injection.ts';
import type { Pod, PodSpec } from '../../../../operator/inject/pod.ts';
import { BoundsWatch } from '../../../../operator/kube/admission/webhooks.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { patched } from '../../inject/kubelet.ts';
import { injectionSettings, PLACE } from '../../inject/settings.ts';
import { type ApiServer, startApiServer } from './api-server.ts';
import { type OperatorClient, openClient } from './operator-client.ts';

/** The limits of one LimitRange, by the name of its namespace. */
const RANGES: Readonly<Record<string, readonly object[]>> = {
  defaults: [{ type: 'Container', default: { cpu: 1, memory: '1Gi' }, defaultRequest: { cpu: '100m' } }],
  small: [{ type: 'Container', max: { cpu: '200m', memory: '256Mi' } }],
  large: [{ type: 'Container', min: { cpu: '500m', memory: '1Gi' } }],
  ratio: [{ type: 'Container', maxLimitRequestRatio: { cpu: '1.1', memory: '2' } }],
  'pod-max': [{ type: 'Pod', max: { cpu: 2, memory: '2Gi' } }],
  'pod-min': [{ type: 'Pod', min: { cpu: '500m', memory: '1Gi' } }],
  'pod-ratio': [{ type: 'Pod', maxLimitRequestRatio: { cpu: 2, memory: '1.1' } }],
  all: [
    {
      type: 'Container',
      min: { cpu: '100m' },
      max: { cpu: 1, memory: '1Gi' },
      maxLimitRequestRatio: { cpu: 5, memory: 4 },
    },
    { type: 'Pod', max: { cpu: 2, memory: '2Gi' }, maxLimitRequestRatio: { cpu: 2, memory: 2 } },
  ],
};

const HARD = { 'requests.cpu': '99', 'limits.cpu': '99', 'requests.memory': '99Gi', 'limits.memory': '99Gi' };

/** ResourceQuota specs, keyed by namespace. */
const QUOTAS = { quota: { hard: HARD }, 'quota-not-best-effort': { hard: HARD, scopes: ['NotBestEffort'] } };

/** Request and limit pairs for one resource. The limit is at least the request, and either may be missing. */
function pairs(sizes: readonly string[]) {
  const size = fc.nat(sizes.length - 1);
  const shape = fc.constantFrom('both', 'both', 'same', 'same', 'request', 'none');
  return fc.tuple(size, size, shape).map(([one, other, stated]) => ({
    request: stated === 'both' || stated === 'request' ? sizes[Math.min(one, other)] : undefined,
    limit: stated === 'both' || stated === 'same' ? sizes[Math.max(one, other)] : undefined,
  }));
}

const resources = fc
  .tuple(pairs(['100m', '200m', '500m', '1', '2']), pairs(['128Mi', '200M', '512Mi', '1Gi', '2Gi']))
  .map(([cpu, memory]) => ({
    requests: { cpu: cpu.request, memory: memory.request },
    limits: { cpu: cpu.limit, memory: memory.limit },
  }));

const container = (name: string, more = {}) =>
  fc.oneof({ arbitrary: resources, weight: 4 }, fc.constant({})).map((own) => ({
    name,
    image: 'agent',
    resources: own,
    ...more,
  }));

const specs = fc
  .record({
    containers: fc.tuple(container('agent')),
    initContainers: fc.oneof(
      { arbitrary: fc.constant([]), weight: 3 },
      fc.tuple(container('fetch')),
      fc.tuple(container('proxy', { restartPolicy: 'Always' }), container('fetch')),
    ),
    resources: fc.oneof({ arbitrary: fc.constant(undefined), weight: 2 }, resources),
  })
  .map((spec) => JSON.parse(JSON.stringify(spec)) as PodSpec);

/** Pods that limit only one resource at the pod level, and leave the other to a LimitRange. */
const PARTLY_LIMITED = [{ cpu: '1' }, { memory: '2Gi' }].map((limits): [PodSpec] => [
  { containers: [{ name: 'agent', image: 'agent' }], resources: { limits } },
]);

describe('any pod that is admitted without a sidecar', () => {
  let server: ApiServer;
  let opened: OperatorClient;
  let watch: BoundsWatch;

  const post = (path: string, body: object) => server.call({ method: 'POST', path: `/api/v1/${path}`, body });
  const tryPod = (namespace: string, pod: Pod) =>
    post(`namespaces/${namespace}/pods?dryRun=All`, {
      ...pod,
      spec: { ...pod.spec, serviceAccountName: 'default' },
    });

  beforeAll(async () => {
    server = await startApiServer(['--disable-admission-plugins', 'ServiceAccount']);
    opened = await openClient(server);
    watch = new BoundsWatch(opened.client, SILENT, testClock());
    const metadata = { name: 'bounds' };
    for (const name of Object.keys({ ...RANGES, ...QUOTAS }))
      await post('namespaces', { metadata: { name } });
    for (const [name, limits] of Object.entries(RANGES))
      await post(`namespaces/${name}/limitranges`, { metadata, spec: { limits } });
    for (const [name, spec] of Object.entries(QUOTAS)) {
      await post(`namespaces/${name}/resourcequotas`, { metadata, spec });
      // Set the quota's status, as its controller would.
      const used = Object.fromEntries(Object.keys(HARD).map((each) => [each, '0']));
      await server.call({
        method: 'PATCH',
        path: `/api/v1/namespaces/${name}/resourcequotas/bounds/status`,
        body: { status: { hard: HARD, used } },
        contentType: 'application/merge-patch+json',
      });
    }
  });
  afterAll(async () => {
    watch?.close();
    await opened?.close();
    await server?.stop();
  });

  /** `before` is the API server's result for the pod without a sidecar. */
  async function expectAdmitted(namespace: string, pod: Pod, before: Readonly<Record<string, unknown>>) {
    const place = { ...PLACE, namespace, bounds: watch.boundsOf(namespace) };
    const injection = injectSidecar(pod, place, injectionSettings());
    if (injection.kind !== 'injected') {
      expect(['pod-max', 'all'], JSON.stringify(injection)).toContain(namespace);
      return false;
    }
    const { body } = await tryPod(namespace, patched(pod, injection.patch));
    expect(body.message).toBeUndefined();
    if (mapOf(before.status).qosClass === 'Guaranteed')
      expect(body.status).toMatchObject({ qosClass: 'Guaranteed' });
    return true;
  }

  it.each(['default', ...Object.keys({ ...RANGES, ...QUOTAS })])(
    'is also admitted with a sidecar in the namespace %s',
    async (namespace) => {
      await until(
        async () => Object.values(watch.boundsOf(namespace)).flat(),
        (known) => known.length === (namespace === 'default' ? 0 : 1),
      );
      let admitted = 0;
      const holds = fc.property(specs, async (spec) => {
        const written = { metadata: { name: 'agent' }, spec };
        const { status, body } = await tryPod(namespace, written);
        fc.pre(status === 201);
        // `flyball inject` sees a pod as written, whereas the webhook sees it with defaults applied.
        for (const pod of [written, { ...written, spec: body.spec as PodSpec }])
          if (await expectAdmitted(namespace, pod, body)) admitted++;
      });
      await fc.assert(holds, {
        numRuns: 25 + PARTLY_LIMITED.length,
        endOnFailure: true,
        examples: PARTLY_LIMITED,
      });
      expect(admitted).toBeGreaterThan(0);
    },
  );

  it('stays BestEffort when a quota covers all other pods', async () => {
    const pod = { metadata: { name: 'agent' }, spec: { containers: [{ name: 'agent', image: 'agent' }] } };
    expect(await expectAdmitted('quota-not-best-effort', pod, {})).toBe(true);
  });
});
