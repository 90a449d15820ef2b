// What the doctor reports in borderline cases. single-faults.test.ts has one plain fault for each check.

import { describe, expect, it } from 'vitest';
import type { ClusterSnapshot } from '../../../cli/doctor/check.ts';
import { diagnose } from '../../../cli/doctor/checks.ts';
import { INSTALL } from '../../../cli/doctor/components.ts';
import type { PodResource } from '../../../cli/doctor/resources.ts';
import { SANDBOX, SANDBOX_DNS, SANDBOX_LABELS } from '../../operator/kube/pods/platform-networks.ts';
import { confirmed, ETCD, lines, missing, namespaceWith, OPERATOR, policies } from './cluster-changes.ts';
import {
  type AgentChange,
  agentPod,
  barePod,
  HEALTHY,
  hubOf,
  limitOf,
  NOW_MS,
  operatorOf,
  policyOf,
  replicaOf,
  SELECTOR,
  webhooksOf,
} from './healthy-cluster.ts';

describe('the doctor', () => {
  it('reports that Flyball is not installed and how to install it', () => {
    const empty = Object.fromEntries(
      Object.keys(HEALTHY).map((key) => [key, []]),
    ) as unknown as ClusterSnapshot;
    const found = lines({ ...empty, wallMs: NOW_MS, definitions: HEALTHY.definitions });
    expect(found).toEqual([expect.stringMatching(/^not-installed cluster: .*helm install flyball/)]);
  });

  it('leaves CRD creation to helm before installation, because helm does not adopt existing CRDs', () => {
    const found = diagnose({ ...HEALTHY, deployments: [], definitions: [] });
    const fixes = found.flatMap(({ check, fix }) => (check === 'crd-missing' ? [fix] : []));
    expect(fixes).toEqual([INSTALL, INSTALL]);
  });

  it.each<[string, string, Partial<ClusterSnapshot>]>([
    ['sidecar-not-ready', 'agents', { pods: [OPERATOR, ETCD, agentPod({ sidecar: { ready: false } })] }],
    ['sidecar-not-ready', 'flyball', { pods: [OPERATOR, ETCD, agentPod({ sidecar: { ready: false } })] }],
    ['pods-not-restarted', 'flyball', { pods: [OPERATOR, ETCD, barePod()] }],
    ['etcd-unwell', 'flyball', { replicas: [replicaOf({ store: 'silent' })] }],
  ])('for %s, suggests that a NetworkPolicy in namespace %s may be the cause', (check, namespace, change) => {
    const networkPolicies = [{ metadata: { name: 'deny', namespace } }];
    expect(lines({ ...HEALTHY, networkPolicies })).toEqual([]);
    expect(lines({ ...HEALTHY, ...change }).join()).not.toContain('NetworkPolicy');
    expect(lines({ ...HEALTHY, ...change, networkPolicies })).toEqual([
      expect.stringMatching(
        new RegExp(`^${check} .*a NetworkPolicy in ${namespace} may be blocking traffic: docs`),
      ),
    ]);
  });

  const secondsAgo = (seconds: number): string => new Date(NOW_MS - seconds * 1_000).toISOString();
  const runningFor = (seconds: number) => ({ state: { running: { startedAt: secondsAgo(seconds) } } });
  const waitingFor = (reason: string) => ({ ready: false, state: { waiting: { reason } } });
  const FINISHED = { containerStatuses: [{ name: 'agent', state: { terminated: { exitCode: 0 } } }] };

  it.each<[string, AgentChange['sidecar'], object, string[]]>([
    ['is being created', waitingFor('PodInitializing'), { startTime: secondsAgo(60) }, []],
    [
      'is stuck being created',
      waitingFor('PodInitializing'),
      { startTime: secondsAgo(600) },
      ['sidecar-not-ready'],
    ],
    [
      'cannot be created',
      waitingFor('CreateContainerConfigError'),
      { startTime: secondsAgo(1) },
      ['sidecar-not-ready'],
    ],
    ['has just started', { ready: false, ...runningFor(5) }, {}, []],
    ['has just become ready', runningFor(5), {}, []],
    [
      'has just been restarted',
      { ready: false, restartCount: 1, ...runningFor(5) },
      {},
      ['sidecar-not-ready'],
    ],
    ['has had time to connect', runningFor(60), {}, ['sidecar-not-connected']],
    ['exits after its agent', runningFor(60), FINISHED, []],
  ])(
    'reports the correct findings for a disconnected Job sidecar that %s',
    (_what, sidecar = {}, status, checks) => {
      const pod = agentPod({ sidecar });
      const job = {
        metadata: { ...pod.metadata, name: 'job' },
        spec: { ...pod.spec, restartPolicy: 'Never' },
        status: { ...pod.status, ...status },
      };
      expect(diagnose({ ...HEALTHY, pods: [...HEALTHY.pods, job] }).map(({ check }) => check)).toEqual(
        checks,
      );
    },
  );

  it('reports why a sandbox cannot reach the control plane, and omits follow-on findings', () => {
    const pod = agentPod({ labels: SANDBOX_LABELS, sidecar: { ready: false } });
    const sandbox = {
      ...pod,
      metadata: { ...pod.metadata, name: 'new' },
      spec: { ...pod.spec, ...SANDBOX_DNS },
    };
    const found = diagnose({ ...HEALTHY, pods: [OPERATOR, ETCD, sandbox], networkPolicies: [SANDBOX] });
    expect(found).toMatchObject([
      { check: 'control-plane-hidden', fix: expect.stringContaining('dnsPolicy: ClusterFirst') },
      { check: 'control-plane-hidden', fix: expect.stringMatching(/15590.*"port":53.*kubectl apply -f -$/) },
      { check: 'sidecar-not-ready', cause: 'control-plane-hidden' },
    ]);
  });

  it('does not blame a NetworkPolicy when the sidecar is connected, since the network plugin may not enforce it', () => {
    const pods = [OPERATOR, ETCD, agentPod({ labels: SANDBOX_LABELS })];
    expect(lines({ ...HEALTHY, pods, networkPolicies: [SANDBOX] })).toEqual([]);
  });

  it('does not report sidecars that may be connected to an unresponsive replica', () => {
    const [replica] = HEALTHY.replicas;
    const control = {
      ...replica?.control,
      sidecars: [],
      replicas: [{ name: 'flyball-operator' }, { name: 'b' }],
    };
    const replicas = [{ ...replica, control }] as unknown as ClusterSnapshot['replicas'];
    expect(lines({ ...HEALTHY, replicas })).toEqual([]);
  });

  it('offers to uninstall the newer of two installations, regardless of their names', () => {
    const since = (namespace: string, creationTimestamp: string) => {
      const operator = operatorOf(namespace);
      return { ...operator, metadata: { ...operator.metadata, creationTimestamp } };
    };
    const deployments = [since('a-trial', '2026-01-01T00:00:00Z'), since('flyball', '2025-01-01T00:00:00Z')];
    const webhookConfigurations = [webhooksOf('a-trial'), webhooksOf('flyball')];
    const [first] = diagnose({ ...HEALTHY, deployments, webhookConfigurations });
    expect(first).toMatchObject({ check: 'installed-twice', fix: 'helm uninstall flyball -n a-trial' });
  });

  it.each([
    ['cannot be pulled', { state: { waiting: { reason: 'ImagePullBackOff' } } }, ['image-not-pulled']],
    ['does not start', {}, []],
  ])('does not offer a sidecar upgrade when the new operator image %s', (_, status, checks) => {
    const image = 'flyball.dev/flyball:typo';
    const started = { name: 'operator', image, imageID: '', restartCount: 0, ready: false, ...status };
    const next: PodResource = {
      metadata: { ...OPERATOR.metadata, name: 'flyball-next' },
      spec: { containers: [{ name: 'operator', image }] },
      status: { phase: 'Pending', containerStatuses: [started] },
    };
    const deployments = [operatorOf('flyball', 2, { FLYBALL_SIDECAR_IMAGE: image })];
    const found = diagnose({ ...HEALTHY, deployments, pods: [...HEALTHY.pods, next] });
    expect(found.map(({ check }) => check)).toEqual(checks);
  });

  it('runs only the hub checks in a cluster that has only a hub', () => {
    const empty = {
      ...HEALTHY,
      pods: [],
      policies: [],
      definitions: [],
      webhookConfigurations: [],
      replicas: [],
    };
    expect(lines({ ...empty, deployments: [hubOf(1)] })).toEqual([]);
    expect(lines({ ...empty, deployments: [hubOf(0)] })).toEqual([expect.stringMatching(/^hub-not-ready/)]);
  });

  it("ignores a Deployment that merely has the operator's labels", () => {
    const deployments = [operatorOf('agents'), ...HEALTHY.deployments];
    expect(lines({ ...HEALTHY, deployments })).toEqual([]);
  });

  it.each([
    [{ 'flyball.dev/injection': 'enabled' }, 'flyball.dev/injection- flyball.dev/inject=enabled'],
    [{ 'flyball.dev/inject': 'yes' }, '--overwrite flyball.dev/inject=enabled'],
  ])('reports a misspelled label: %j', (labels, fix) => {
    const found = lines({ ...HEALTHY, ...namespaceWith(labels) });
    expect(found).toContainEqual(expect.stringMatching(/^label-misspelt namespace agents/));
    expect(found.join()).toContain(`kubectl label namespace agents ${fix}`);
  });

  it('ignores unrelated labels', () => {
    const labels = {
      'flyball.dev/enforce': 'true',
      'istio-injection': 'enabled',
      'linkerd.io/inject': 'enabled',
    };
    expect(lines({ ...HEALTHY, ...namespaceWith(labels) })).toEqual([]);
  });

  it('reports an unlabelled namespace in which a policy selects pods', () => {
    expect(lines({ ...HEALTHY, ...namespaceWith({}), pods: [OPERATOR, ETCD, barePod()] })).toEqual([
      expect.stringMatching(
        /^namespace-not-labelled namespace agents: .*kubectl label namespace agents flyball\.dev\/inject=enabled && kubectl rollout restart deployment\/review -n agents$/,
      ),
    ]);
  });

  it('does not report a sidecar as missing if any replica saw it in the last minute', () => {
    expect(lines({ ...HEALTHY, replicas: [missing(600_000), missing(59_999)] })).toEqual([]);
    expect(lines({ ...HEALTHY, replicas: [missing(600_000), ...HEALTHY.replicas] })).toEqual([]);
  });

  it("uses the cluster's clock, not the local clock, to measure how long ago a status was confirmed", () => {
    const recent = policies(confirmed('2025-12-31T23:59:00Z'));
    expect(lines({ ...HEALTHY, ...recent, wallMs: NOW_MS + 600_000 })).toEqual([]);
  });

  it('reports an unknown upstream once, although the status names it too', () => {
    const message = 'spec.limits[0].match.upstreams contains "db", which matches no upstream';
    const status = { conditions: [{ type: 'Warning', status: 'True', message, observedGeneration: 1 }] };
    const limits = [limitOf('calls', 600, { match: { upstreams: ['db'] } })];
    const metadata = { name: 'review', namespace: 'agents', generation: 1 };
    const policy = { ...policyOf('review', { selector: SELECTOR, limits }), metadata, status };
    expect(diagnose({ ...HEALTHY, policies: [policy] })).toMatchObject([{ check: 'tools-not-covered' }]);
  });
});
