// What the doctor reports about an operator that replies late, in an otherwise healthy cluster.

import { expect, it } from 'vitest';
import { diagnose } from '../../../cli/doctor/checks.ts';
import { HEALTHY, replicaOf } from './healthy-cluster.ts';

function diagnoseOverload(durationMs: number) {
  const replicas = [replicaOf({ store: 'well', overload: { delayMs: 800, durationMs } })];
  return diagnose({ ...HEALTHY, replicas });
}

it('reports an overload of a minute, and offers more CPU', () => {
  expect(diagnoseOverload(60_000)).toMatchObject([
    {
      check: 'operator-overloaded',
      where: 'pod flyball/flyball-operator',
      problem: expect.stringContaining('replies at least 800 ms late'),
      fix: expect.stringMatching(/--set resources\.requests\.cpu=500m$/),
    },
  ]);
});

it('ignores an overload of less than a minute', () => {
  expect(diagnoseOverload(55_000)).toEqual([]);
});
