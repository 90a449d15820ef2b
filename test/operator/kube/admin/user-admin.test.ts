// Tests which budgets and usage a namespace admin can see, on a replica with sidecars in two namespaces.

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { BudgetAction } from '../../../../core/budgets/budget-action.ts';
import type { ReplicaAdmin } from '../../../../lib/admin/admin.ts';
import { userAdmin } from '../../../../operator/kube/admin/user-admin.ts';
import { actionOf } from '../../../core/stops/actions.ts';
import { call, startControlled } from '../../../sidecar/control/controlled.ts';
import { idle, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { ControlWorld } from '../../control-world.ts';
import { EVER } from '../../history/sample-sums.ts';

const clock = useVirtualTime();

const policyIn = (namespace: string): string => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: team, namespace: ${namespace}}
spec: {limits: [{name: all, unit: Requests, per: [], budget: {limit: 9, period: Total}}]}
`;

const world = new ControlWorld();
const OWN = new Set(['a']);
let address: string;
let whole: ReplicaAdmin;
let ann: ReplicaAdmin;
beforeAll(async () => {
  ({ address, admin: whole } = await world.start(['a', 'secret'].map(policyIn).join('---\n')));
  ann = userAdmin(whole, { name: 'ann', reads: OWN, acts: OWN }, clock);
  await idle();
  expect((await whole.findBudgets({ limit: 'team/all', key: {} })).buckets).toHaveLength(2);
});
afterAll(() => world.close());

function topUp(namespace: string, id: string): BudgetAction {
  const ruleId = `RateLimitPolicy/${namespace}/team/all/Requests//Total`;
  const bucket = { ruleId, kind: 'key', key: ['trusted', ''], payer: '' } as const;
  return { kind: 'add', units: 1, id, bucket, by: 'root', reason: '', atMs: clock.wallMs() };
}

async function changeBudget(admin: ReplicaAdmin, action: BudgetAction) {
  await idle();
  const result = await admin.changeBudget(action);
  expect(result.outcome).not.toBe('pending');
  return result;
}

it("returns only the usage and agents of the user's namespace, regardless of the query", async () => {
  for (const tenant of ['a', 'secret']) {
    const sidecar = await startControlled([address], {
      workload: { tenant },
      settings: { namespace: tenant },
    });
    await idle();
    expect((await call(sidecar)).status).toBe(200);
  }
  const query = { ...EVER, by: ['namespace'] } as const;
  await settled();
  expect(await whole.usage(query)).toHaveLength(2);
  expect(await ann.usage(query)).toMatchObject([{ namespace: 'a' }]);
  expect(await ann.agents(undefined)).toMatchObject([{ namespace: 'a' }]);
  expect(await ann.agents('secret')).toEqual([]);
  for (const namespace of [['a', 'secret'], []])
    await expect(ann.usage({ ...query, where: { namespace } })).rejects.toThrow('may not view');
});

it('lets a user find and change only their own budgets, records who made each change, and rejects reused action ids', async () => {
  await changeBudget(whole, topUp('secret', 'ticket-1'));
  await expect(ann.changeBudget(topUp('secret', 'other'))).rejects.toThrow('may not make changes');
  for (const id of ['ticket-1', 'approval-0123456789'])
    await expect(ann.changeBudget(topUp('a', id))).rejects.toThrow('is already in use');
  await changeBudget(ann, topUp('a', 'ticket-2'));
  expect(await ann.budgetHistory()).toMatchObject([{ act: { id: 'ticket-2', by: 'ann' } }]);
  const found = await ann.findBudgets({ limit: 'team/all', key: {} });
  expect([found.buckets.length, JSON.stringify(found).includes('secret')]).toEqual([1, false]);
});

it('finds a limit by its short name, searching only the specified namespace or those that the user can read', async () => {
  const namespacesOf = async (admin: ReplicaAdmin, limit: string) =>
    (await admin.findBudgets({ limit, key: {} })).buckets
      .map(({ ruleId }) => ruleId.split('/')[1])
      .toSorted();
  expect(await namespacesOf(whole, 'all')).toEqual(['a', 'secret']);
  expect(await namespacesOf(whole, 'a//all')).toEqual(['a']);
  expect(await namespacesOf(ann, 'all')).toEqual(['a']);
  expect(await namespacesOf(ann, 'secret//all')).toEqual([]);
});

it("shows a multi-namespace stop only if it covers the user's namespace and names no agent or user", async () => {
  const hidden = [{ agent: 'secret' }, { namespace: 'sec*' }, { namespace: 'secret' }, { user: 'secret' }];
  for (const target of [{}, { tool: 'pay' }, ...hidden]) await whole.stop(actionOf(target));
  for (const stops of [await ann.stops(), await ann.stopHistory()])
    expect(stops.map(({ target }) => target)).toEqual([{}, { tool: 'pay' }]);
});

it("restricts stops to the user's namespace and limits the length of their text fields", async () => {
  for (const target of [{}, { namespace: '*' }, { namespace: '?' }, { namespace: 'secret' }])
    await expect(ann.stop(actionOf(target))).rejects.toThrow('may not make changes');
  await expect(ann.stop(actionOf({ namespace: 'a', tool: 'x'.repeat(257) }))).rejects.toThrow('at most 256');
  await expect(ann.stop(actionOf({ namespace: 'a' }, { reason: 'a\nb' }))).rejects.toThrow('one line');
  await expect(ann.stop(actionOf({ namespace: 'a' }, { reason: 'ask 👩‍💻' }))).resolves.toBeDefined();
});
