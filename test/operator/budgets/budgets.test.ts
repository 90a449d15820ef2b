// Top-ups and resets at a control plane, and at the sidecars that are connected to it.

import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  type BudgetAction,
  type BudgetRecord,
  type BudgetResult,
  isDone,
} from '../../../core/budgets/budget-action.ts';
import type { BucketName } from '../../../core/key/durable-usage.ts';
import { budgetAct } from '../../core/budgets/actions.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';

const clock = useVirtualTime();

const POLICY = policyOf(['{name: all, per: [], unit: Requests, budget: {limit: 2, period: Total}}']).replace(
  'RateLimitPolicy',
  'ClusterRateLimitPolicy',
);
const BUCKET: BucketName = {
  ruleId: 'ClusterRateLimitPolicy/test/all/Requests//Total',
  kind: 'key',
  key: ['trusted', ''],
  payer: '',
};

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

async function post({ healthPort }: WorldReplica, act: BudgetAction): Promise<BudgetResult> {
  const url = `http://127.0.0.1:${healthPort}/v1/budget?${new URLSearchParams({ act: JSON.stringify(act) })}`;
  await idle();
  const result = (await (await fetch(url, { method: 'POST' })).json()) as BudgetResult;
  expect(result.outcome).not.toBe('pending');
  return result;
}

/** Calls until the budget is exhausted. Returns the number of allowed calls. */
async function spend(sidecar: Governed): Promise<number> {
  let allowed = 0;
  await until(
    () => call(sidecar),
    ({ status, body }) => {
      if (status === 200) allowed += 1;
      return body.includes('BUDGET_EXHAUSTED');
    },
  );
  return allowed;
}

it('a top-up applies once through any replica and survives the loss of its owner', async () => {
  const first = await world.start(POLICY);
  const act = budgetAct(BUCKET, { kind: 'add', units: 5 });
  expect(await post(first, act)).toMatchObject({ units: 5, limit: 2, extra: 5 });
  await first.close();
  const [second, third] = [await world.start(POLICY), await world.start(POLICY)];
  for (const replica of [second, third]) expect((await post(replica, act)).outcome).toBe('repeated');
  for (const replica of [second, third])
    expect(isDone(await post(replica, budgetAct(BUCKET, { kind: 'add', units: 1 })))).toBe(true);
  expect(await post(third, budgetAct(BUCKET, { kind: 'reset' }))).toMatchObject({ extra: 7 });
});

it('a denied sidecar resumes immediately after a reset', async () => {
  const replica = await world.start(POLICY);
  const sidecar = await startControlled([replica.address]);
  await spend(sidecar);
  expect(await post(replica, budgetAct(BUCKET, { kind: 'reset' }))).toMatchObject({ limit: 2 });
  expect(await spend(sidecar)).toBeGreaterThan(0);
});

it('an action on an inactive budget is rejected, and its id can be reused', async () => {
  const replica = await world.start(POLICY);
  const act = budgetAct(BUCKET, { kind: 'add', units: 1 });
  const wrong = { ...act, bucket: { ...BUCKET, ruleId: 'ClusterRateLimitPolicy/other/all/Requests//Total' } };
  expect(await post(replica, wrong)).toEqual({ outcome: 'unknown' });
  expect(await post(replica, act)).toMatchObject({ extra: 1 });
});

it('deletes a corrupt action instead of waiting for it', async () => {
  const replica = await world.start(POLICY);
  const key = '/flyball/v1/budgets/asked/damaged';
  world.keys.write([], [{ kind: 'put', key, value: '{' }]);
  expect(isDone(await post(replica, budgetAct(BUCKET, { kind: 'reset' })))).toBe(true);
  expect(world.keys.read(key).entries).toEqual([]);
});

it("clamps an action's future timestamp to the current time", async () => {
  const replica = await world.start(POLICY);
  const atMs = 2 * clock.wallMs();
  await post(replica, budgetAct(BUCKET, { kind: 'reset' }, { atMs }));
  const history = await fetch(`http://127.0.0.1:${replica.healthPort}/v1/budgets/history`);
  const [record] = (await history.json()) as BudgetRecord[];
  expect(record?.act.atMs).toBeLessThan(atMs);
});

it("a sidecar's view of a budget includes its top-ups", async () => {
  const replica = await world.start(POLICY.replace('limit: 2,', 'limit: 100,'));
  await post(replica, budgetAct(BUCKET, { kind: 'add', units: 900 }));
  const sidecar = await startControlled([replica.address]);
  for (let count = 0; count < 200; count += 1) await call(sidecar);
  await settled();
  const view = await (await fetch(`http://127.0.0.1:${sidecar.sidecar.port}/v1/limits`)).json();
  expect(view).toMatchObject({ limits: [{ remaining: 800, extra: 900, usedPercent: 20 }] });
});

it.each([
  ['budget', { ...BUCKET, ruleId: BUCKET.ruleId.replace('/all/', '/other/') }],
  ['key', { ...BUCKET, key: ['trusted', 'ann'] }],
])('an id that was used for another %s is rejected', async (_, bucket) => {
  const replica = await world.start(POLICY);
  const act = budgetAct(BUCKET, { kind: 'add', units: 5 });
  await post(replica, act);
  expect(await post(replica, { ...act, bucket })).toEqual({ outcome: 'id-in-use' });
});
