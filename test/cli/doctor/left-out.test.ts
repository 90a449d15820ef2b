// Workloads that the doctor does not suggest restarting.

import { expect, it } from 'vitest';
import { diagnose } from '../../../cli/doctor/checks.ts';
import { barePod, HEALTHY } from './healthy-cluster.ts';

const DATABASE = { ...barePod(), spec: { containers: [{ name: 'db', image: 'postgres:17' }] } };
const OPTED_OUT = barePod({ labels: { 'flyball.dev/inject': 'disabled' } });
const OWN = HEALTHY.pods.filter(({ metadata }) => metadata.namespace === 'flyball');

it.each([
  ['labelled', HEALTHY.namespaces],
  ['not labelled', []],
])('ignores a selected database and an opted-out pod when the namespace is %s', (_, namespaces) => {
  expect(diagnose({ ...HEALTHY, namespaces, pods: [...OWN, DATABASE, OPTED_OUT] })).toEqual([]);
});
