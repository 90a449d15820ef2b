import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type BudgetAction, type BudgetChange, isDone } from '../../../core/budgets/budget-action.ts';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { type Choices, createChoices } from '../../../scripts/corpus/random.ts';
import { budgetAct } from '../budgets/actions.ts';
import { createCall } from '../sample-rules.ts';
import { runFaultyWorld } from './faulty-world.ts';
import { createBudget } from './figures.ts';
import { allowedOf, unitsOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

const LIMIT = 200;
const RULE: LimitRule = createBudget(LIMIT, { per: ['user'] });

const actOn = (user: string, change: BudgetChange) =>
  budgetAct(bucketOfCall(RULE, createCall({ user })), change);

const USERS = ['ann', 'ben', 'cem'];

/** A simulated administrator who takes random budget actions, repeats recent ones, and sums the results. */
class Person {
  readonly #choices: Choices;
  readonly #actions: { readonly act: BudgetAction; readonly user: string; units: number }[] = [];

  constructor(seed: number) {
    this.#choices = createChoices(seed);
  }

  meddle(world: SharedWorld): void {
    const { between, pick } = this.#choices;
    this.expectWithin(world);
    const user = pick(USERS);
    const of = this.#actions.findLast((each) => each.user === user)?.act.id ?? 'none';
    const change = pick<BudgetChange>([
      { kind: 'add', units: between(1, 3 * LIMIT) },
      { kind: 'reset' },
      { kind: 'undo', of },
    ]);
    this.#actions.push({ user, act: actOn(user, change), units: 0 });
    const isSaved = between(0, 1) === 0;
    for (const each of this.#actions.slice(-8)) {
      const result = world.changeBudget(each.act, false);
      if (!isDone(result)) continue;
      // An undo counts only once it is persisted, because the owner may crash first.
      if (each.act.kind !== 'undo') each.units = result.units;
      else if (isSaved) each.units = -result.units;
    }
    if (isSaved) world.run(2);
  }

  expectWithin({ calls }: SharedWorld): void {
    for (const user of USERS) {
      const extra = this.#actions
        .filter((each) => each.user === user)
        .reduce((sum, { units }) => sum + units, 0);
      expect(unitsOf(allowedOf(calls).filter((call) => call.user === user))).toBeLessThanOrEqual(
        LIMIT + extra,
      );
    }
  }
}

it('a topped-up budget is never exceeded despite lost messages, crashes and repeated actions', async () => {
  await fc.assert(
    fc.property(fc.noShrink(fc.nat()), (seed) => {
      const person = new Person(seed);
      person.expectWithin(runFaultyWorld(RULE, seed, { meddle: (world) => person.meddle(world) }).world);
    }),
    { numRuns: 2 },
  );
});

function createBusyWorld(): SharedWorld {
  const world = new SharedWorld({ seed: 1, rule: RULE, sidecars: 3 });
  for (const at of [0, 1, 2]) world.keepCalling(at, 20, () => ({ user: 'ann' }));
  return world;
}

it('denied sidecars resume immediately and can spend a top-up larger than the limit', () => {
  const world = createBusyWorld();
  world.run(10_000);
  world.changeBudget(actOn('ann', { kind: 'add', units: 3 * LIMIT }), true);
  expect(new Set(allowedOf(world.run(500)).map(({ sidecar }) => sidecar)).size).toBe(3);
  world.run(20_000);
  expect(unitsOf(allowedOf(world.calls))).toBe(4 * LIMIT);
});

it('a call larger than the limit is allowed after a top-up', () => {
  const world = new SharedWorld({ seed: 1, rule: RULE, sidecars: 1 });
  const reasons = [0, LIMIT].map((units) => {
    if (units > 0) world.changeBudget(actOn('ann', { kind: 'add', units }), true);
    world.run(1_000);
    world.call(0, { user: 'ann', units: LIMIT + 1 });
    return world.run(3_000)[0]?.reason;
  });
  expect(reasons).toEqual(['REQUEST_EXCEEDS_LIMIT', '']);
});

it('an undo also revokes the part of a top-up that was leased to sidecars', () => {
  const world = createBusyWorld();
  world.run(10_000);
  const gift = actOn('ann', { kind: 'add', units: LIMIT });
  world.changeBudget(gift, true);
  world.run(1_200);
  const undo = actOn('ann', { kind: 'undo', of: gift.id });
  expect(world.changeBudget(undo, true).outcome).toBe('pending');
  let result = world.changeBudget(undo, true);
  for (let tries = 0; tries < 50 && !isDone(result); tries++) {
    world.run(20);
    result = world.changeBudget(undo, true);
  }
  world.run(500);
  expect([result.outcome, allowedOf(world.run(5_000))]).toEqual(['done', []]);
  expect(unitsOf(allowedOf(world.calls))).toBe(LIMIT + (isDone(result) ? result.extra : 0));
});
