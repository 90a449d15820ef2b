import { describe, expect, it } from 'vitest';
import type { ClusterSnapshot } from '../../../cli/doctor/check.ts';
import { QUOTA_CHECKS } from '../../../cli/doctor/quota-checks.ts';
import type { ResourceQuota, WorkloadResource } from '../../../cli/doctor/resources.ts';
import { barePod, HEALTHY, operatorOf } from './healthy-cluster.ts';

const CONTAINERS = [{ name: 'agent', resources: { requests: { cpu: '100m' }, limits: { cpu: '500m' } } }];

/** Two pods, each with a CPU limit of 500m, which its sidecar doubles. */
function review(spec: Partial<WorkloadResource['spec']> = {}, annotations = {}): WorkloadResource {
  const template = { metadata: { annotations }, spec: { containers: CONTAINERS } };
  return { metadata: { name: 'review', namespace: 'agents' }, spec: { replicas: 2, template, ...spec } };
}

const deploying = (workload: WorkloadResource) => ({ deployments: [...HEALTHY.deployments, workload] });

/** The fixes suggested for a given limits.cpu quota. */
function fixes(
  allowed: string,
  change: Partial<ClusterSnapshot> = {},
  spec: ResourceQuota['spec'] = {},
): string[] {
  const metadata = { name: 'compute', namespace: 'agents' };
  const resourceQuotas = [{ metadata, spec: { hard: { 'limits.cpu': allowed }, ...spec } }];
  const cluster = { ...HEALTHY, ...deploying(review()), pods: [barePod()], resourceQuotas, ...change };
  return QUOTA_CHECKS.flatMap(({ find }) => find(cluster)).map(({ fix }) => fix);
}

describe('the ResourceQuota check', () => {
  const job = { metadata: { name: 'once', namespace: 'agents' }, spec: { containers: CONTAINERS } };

  it.each<[string, string, Partial<ClusterSnapshot>, string]>([
    ['preserves existing room for a rolling update', '1500m', {}, '3'],
    ['adds only the sidecars if there was no room for a rolling update', '1', {}, '2'],
    [
      'adds no surge room for a Deployment with the Recreate strategy',
      '1500m',
      deploying(review({ strategy: { type: 'Recreate' } })),
      '2',
    ],
    [
      'adds no surge room when maxSurge is 0',
      '1500m',
      deploying(review({ strategy: { rollingUpdate: { maxSurge: '0%' } } })),
      '2',
    ],
    [
      'adds no surge room for a StatefulSet',
      '1500m',
      { deployments: HEALTHY.deployments, statefulSets: [review()] },
      '2',
    ],
    ['counts the pods of other workloads', '2', { pods: [job] }, '4'],
    [
      "uses the installation's sidecar CPU limit",
      '1500m',
      { deployments: [operatorOf('flyball', 2, { FLYBALL_SIDECAR_CPU_LIMIT: '1' }), review()] },
      '4500m',
    ],
    [
      "uses the annotation's sidecar CPU limit",
      '1500m',
      deploying(review({}, { 'flyball.dev/sidecar-cpu-limit': '100m' })),
      '1800m',
    ],
  ])('suggests a CPU quota that %s', (_, allowed, change, needed) => {
    expect(fixes(allowed, change)).toEqual([
      `kubectl patch resourcequota compute -n agents --type merge -p '{"spec":{"hard":{"limits.cpu":"${needed}"}}}'`,
    ]);
  });

  const high = { scopeName: 'PriorityClass', operator: 'In', values: ['high'] } as const;

  it.each<[string, ...Parameters<typeof fixes>]>([
    ['has room', '3'],
    ['is too small even without sidecars', '900m'],
    ['applies only to terminating pods', '1', {}, { scopes: ['NotBestEffort', 'Terminating'] }],
    ['applies only to pods of another priority', '1', {}, { scopeSelector: { matchExpressions: [high] } }],
    ['is in a namespace without sidecars', '1', { namespaces: [{ metadata: { name: 'agents' } }] }],
    ['covers only pods that opted out', '1', deploying(review({}, { 'flyball.dev/inject': 'false' }))],
  ])('does not report a quota that %s', (_, ...given) => {
    expect(fixes(...given)).toEqual([]);
  });
});
