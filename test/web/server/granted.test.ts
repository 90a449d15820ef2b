// What the Activity view offers to take back, and to whom.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { BudgetAction, BudgetRecord } from '../../../core/budgets/budget-action.ts';
import { type BudgetState, changeExtras, figuresOf } from '../../../core/budgets/change-extras.ts';
import { toUsd } from '../../../core/call/usd.ts';
import type { ActivityReply } from '../../../core/page/action-api.ts';
import { describeAllowance } from '../../../core/page/amount-words.ts';
import { findRevertible } from '../../../core/page/revertible.ts';
import { budgetOf, NOW, requestOf, USD } from '../../core/page/samples.ts';
import { startPage } from './page-world.ts';

const FRESH: BudgetState = { limit: 5, spent: 0, held: 0, leased: 0, startMs: 0, extras: undefined };

function actionOf(id: string, policy = 'RateLimitPolicy/a/team') {
  const bucket = {
    ruleId: `${policy}/day/USD/agent/Day`,
    kind: 'key',
    key: ['trusted', '', 'x'],
    payer: '',
  } as const;
  return { id, bucket, by: 'bob', reason: '', atMs: NOW };
}

type Step = readonly [kind: 'add' | 'reset' | 'undo' | 'spend' | 'period', number: number];

function play(drawn: readonly Step[]) {
  let state = FRESH;
  const records: BudgetRecord[] = [];
  for (const [at, [kind, number]] of drawn.entries()) {
    if (kind === 'spend') state = { ...state, spent: state.spent + number };
    else if (kind === 'period') state = number < 3 ? FRESH : state;
    else {
      const of = records.at(-1 - number)?.act.id ?? 'none';
      const act: BudgetAction = { ...actionOf(`id${at}`), kind, units: number + 1, of, atMs: NOW + at };
      const { result, extras = state.extras } = changeExtras(state, act);
      state = { ...state, extras };
      records.push({ act, result });
    }
  }
  return { state, records };
}

it('a top-up is offered for undo exactly while an undo would revert something', async () => {
  const steps = fc.array(
    fc.tuple(fc.constantFrom('add', 'add', 'add', 'reset', 'undo', 'undo', 'spend', 'period'), fc.nat(9)),
    { maxLength: 60, size: 'max' },
  );
  await fc.assert(
    fc.asyncProperty(steps, async (drawn) => {
      const { state, records } = play(drawn);
      const { extra, left } = figuresOf(state, state.extras);
      const limits = ['other', 'x'].map((agent) => budgetOf(agent, toUsd(left), { extra: toUsd(extra) }));
      const works = (of: string): boolean =>
        changeExtras(state, { ...actionOf('try'), kind: 'undo', of, atMs: NOW + 99 }).result.outcome ===
        'done';
      expect(new Set(findRevertible(records, limits).keys())).toEqual(
        new Set(records.map(({ act }) => act.id).filter(works)),
      );
    }),
  );
});

it('Undo and Withdraw are offered only to viewers who may act there', async () => {
  const result = { outcome: 'done', units: USD, limit: 0, extra: 0, spent: 0, left: 0 } as const;
  const remembered = { budget: undefined, remember: 'always', state: 'used', answeredMs: NOW } as const;
  const { as, root } = await startPage(
    {
      limits: ['a/team', 'secret/team'].map((policy) => budgetOf('x', '1.00', { policy, extra: '1.00' })),
      approvals: ['a', 'secret'].map((namespace) =>
        requestOf('x', { ...remembered, id: namespace, namespace, addresses: [`${namespace}.org`] }),
      ),
    },
    [],
    {
      budgets: ['a', 'secret'].map((id) => ({
        act: { ...actionOf(id, `RateLimitPolicy/${id}/team`), kind: 'add', units: USD },
        result,
      })),
    },
  );
  const undosOf = async (viewer: string) => {
    const { remembered, acts } = await as(viewer).send<ActivityReply>('activity');
    return [...remembered, ...acts].map(({ undo }) => undo);
  };
  const [own = '', secret = '', ...topUps] = await undosOf('root');
  expect(topUps).toEqual([expect.any(String), expect.any(String)]);
  expect(await undosOf('ann')).toEqual([own, topUps[1]]);
  expect(await undosOf('rita')).toEqual(Array(4).fill(undefined));
  const statusOf = async (viewer: string, undo: string) => (await as(viewer).post('undo', { undo })).status;
  expect([await statusOf('ann', secret), await statusOf('rita', own)]).toEqual([409, 403]);
  expect((await root.send<ActivityReply>('activity')).remembered).toHaveLength(2);
  expect(await statusOf('ann', own)).toBe(200);
});

it.each([
  [1_100_010, '$1.10'],
  [125_000, '$0.125'],
  [10, '$0.00001'],
])('a budget of %d micro-dollars reads %s', (quota, shown) => {
  expect(describeAllowance({ unit: 'USD', quota, windowSeconds: 0 })).toBe(shown);
});
