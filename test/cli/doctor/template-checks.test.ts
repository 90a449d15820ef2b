import { expect, it } from 'vitest';
import { diagnose } from '../../../cli/doctor/checks.ts';
import { barePod, HEALTHY } from './healthy-cluster.ts';
import { WORKLOADS } from './misplaced-keys.ts';

it.each(WORKLOADS)(
  'reports a key that has no effect outside the pod template: $where, $key',
  ({ where, key, resource }) => {
    expect(diagnose({ ...HEALTHY, otherWorkloads: [resource] })).toMatchObject(
      key === undefined
        ? []
        : [{ check: 'not-on-pod-template', where, problem: expect.stringContaining(key) }],
    );
  },
);

it('does not overwrite a value that the template already has', () => {
  const otherWorkloads = WORKLOADS.filter(({ where }) => where.includes('contradicted')).map(
    ({ resource }) => resource,
  );
  expect(diagnose({ ...HEALTHY, otherWorkloads })).toMatchObject([
    { fix: 'kubectl edit deployment/contradicted -n plain' },
  ]);
});

it('does not also advise labelling the whole namespace', () => {
  const otherWorkloads = WORKLOADS.slice(0, 1).map(({ resource }) => ({
    ...resource,
    metadata: { ...resource.metadata, namespace: 'agents' },
  }));
  const namespaces = [{ metadata: { name: 'agents' } }];
  expect(
    diagnose({ ...HEALTHY, otherWorkloads, namespaces, pods: [...HEALTHY.pods, barePod({})] }),
  ).toContainEqual(
    expect.objectContaining({ check: 'namespace-not-labelled', cause: 'not-on-pod-template' }),
  );
});
