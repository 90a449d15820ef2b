import { expect, it } from 'vitest';
import type { Extras } from '../../../core/bucket/extras.ts';
import type { BudgetChange } from '../../../core/budgets/budget-action.ts';
import { type BudgetState, changeExtras, isExtras } from '../../../core/budgets/change-extras.ts';
import { budgetAct } from './actions.ts';

const BUCKET = { ruleId: 'r', kind: 'key', key: [], payer: '' } as const;

/** Returns the top-ups of a fully spent budget of 100 after these actions, which get the ids 0, 1, and so on. */
function after(changes: readonly BudgetChange[], given: Partial<BudgetState> = {}): Extras | undefined {
  return changes.reduce<Extras | undefined>((extras, change, at) => {
    const state = { limit: 100, spent: 100, held: 0, leased: 0, startMs: 0, ...given, extras };
    return changeExtras(state, budgetAct(BUCKET, change, { id: String(at) })).extras ?? extras;
  }, undefined);
}

const ADD = { kind: 'add', units: 50 } as const;
const UNDO = { kind: 'undo', of: '0' } as const;

it.each([{ held: 20 }, { leased: 20 }, { spent: 120 }])(
  'undoing a top-up does not revoke units that are already committed: %o',
  (given) => {
    expect(after([ADD, UNDO], given)?.units).toBe(20);
  },
);

it('undoing the same top-up twice does not reduce earlier top-ups', () => {
  expect(after([ADD, UNDO, UNDO], { spent: 0 })?.units).toBe(0);
});

it('resets are distinguished from top-ups, even when undone', () => {
  expect(after([{ kind: 'reset' }, ADD])).toMatchObject({ units: 150, resetUnits: 100 });
  expect(after([{ kind: 'reset' }, ADD, UNDO])).toMatchObject({ units: 50, resetUnits: 0 });
});

it('stored top-ups round-trip, and those with a missing field are rejected', () => {
  const extras = after([ADD]) as Extras;
  const lacking = (whole: object): object[] =>
    Object.keys(whole).map((name) => ({ ...whole, [name]: undefined }));
  const entries = lacking(extras.entries[0] ?? {}).map((entry) => ({ ...extras, entries: [entry] }));
  expect([null, ...lacking(extras), ...entries, extras].filter(isExtras)).toEqual([extras]);
});
