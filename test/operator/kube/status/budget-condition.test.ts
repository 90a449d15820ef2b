import { expect, it, onTestFinished } from 'vitest';
import { readPolicyUsage, toBudgetCondition } from '../../../../operator/kube/status/budget-condition.ts';
import { call, startControlled } from '../../../sidecar/control/controlled.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { ControlWorld } from '../../control-world.ts';
import { allow, readPolicy } from '../sample-policies.ts';

useVirtualTime();

it.each([
  ['[user]', { 'flyball-user': 'ann' }, 'False'],
  ['[agent, session]', { 'flyball-session': 's1' }, 'False'],
  ['["tag:customer"]', { 'flyball-tag-customer': 'acme' }, 'False'],
  ['[user]', {}, 'True'],
  ['[agent]', { 'flyball-user': 'ann' }, 'True'],
])('a spent budget per %s, with the headers %j, sets BudgetExhausted to %s', async (per, headers, status) => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(
    policyOf([`{name: daily, per: ${per}, unit: Requests, budget: {limit: 1, period: Day}}`]),
  );
  const sidecar = await startControlled([replica.address]);
  await settled();
  for (const _ of [1, 2]) await call(sidecar, headers);
  await settled();
  const conditions = readPolicyUsage(replica.ownedLimits).limits.map((usage) =>
    toBudgetCondition(readPolicy(allow(1)), usage, 0),
  );
  const message = expect.stringContaining(status === 'True' ? 'next call: daily.' : 'budgets: daily (1)');
  expect(conditions).toMatchObject([{ status, message }]);
});
