// Tests sidecar priorities against a real owner.

import { expect, it } from 'vitest';
import { describeDecision } from '../../../cli/explain/explain.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { type GovernedOptions, policyOf } from '../governed.ts';
import { call, startControlled, startScripted } from './controlled.ts';

useVirtualTime();

const FRAUD = { labels: new Map([['app', 'fraud']]) } satisfies GovernedOptions['settings'];

function policiesOf(limit: string): string {
  const priority =
    'apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: fraud-first}\n' +
    'spec: {selector: {matchLabels: {app: fraud}}, priority: Critical}\n';
  return `${policyOf([`{name: all, unit: Requests, ${limit}}`])}---\n${priority}`;
}

it('an owner holds calls from a Critical-priority sidecar that would time out at Normal priority', async () => {
  // At one call every 10 s and a maximum wait of a minute, six calls can be queued.
  const control = await startScripted(
    policiesOf('rates: [{limit: 1, window: 10s, strict: true}], onLimit: {maxWait: 60s}'),
  );
  const usual = await startControlled([control.address], { workload: { agent: 'usual', pod: 'one' } });
  const fraud = await startControlled([control.address], {
    workload: { agent: 'fraud', pod: 'two' },
    settings: FRAUD,
  });
  const send = (sidecar: typeof usual, count: number) =>
    Array.from({ length: count }, () => call(sidecar).then(({ status }) => status));
  const before = send(usual, 7);
  await idle();
  expect(control.asks.size).toBeGreaterThanOrEqual(7);
  // Competing with an agent of equal priority, the fourth call would be eighth in the queue.
  const statuses = send(fraud, 4);
  await idle();
  expect(control.asks.size).toBeGreaterThanOrEqual(11);
  await control.publish(policiesOf('rates: [{limit: 100, window: 10s, strict: true}]'));
  expect(await Promise.all(statuses)).toEqual([200, 200, 200, 200]);
  await Promise.all(before);
});

it('the priority appears in the log, a metric and the explanation of a denial', async () => {
  const control = await startScripted(
    policiesOf('rates: [{limit: 1, window: 744h, strict: true}], onLimit: {action: Deny}'),
  );
  const lines: unknown[] = [];
  const fraud = await startControlled([control.address], {
    settings: FRAUD,
    log: { ...SILENT, info: (...line) => void lines.push(line) },
  });
  expect(lines).toContainEqual(['priority changed', { priority: 'Critical', clusterPriority: 'Normal' }]);
  expect(await fraud.metrics()).toMatch(/^flyball_priority_weight\{.*limits="namespace".*\} 16$/m);
  let answer = await call(fraud);
  while (answer.status !== 429) answer = await call(fraud);
  const entry = fraud.sidecar.decision(answer.headers.get('flyball-decision') ?? '');
  expect(entry && describeDecision(entry)).toContain(
    'priority Critical: weight 16 when a shared limit is full, compared with 4 for Normal; under cluster limits, priority Normal with weight 4',
  );
});
