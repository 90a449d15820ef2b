import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { coarsenInSteps, weightOf } from '../../../core/history/coarse-sums.ts';
import { toColumns, valueIn } from '../../../core/history/custom-columns.ts';
import { type HourSum, OTHERS } from '../../../core/history/hour-sum.ts';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { grouped, START_MS, sumOf } from '../../operator/history/sample-sums.ts';

const coarsen = (...given: Parameters<typeof coarsenInSteps>) => runToCompletion(coarsenInSteps(...given));
const name = fc.constantFrom('a', 'b', 'c', 'd', 'long'.repeat(64));
const sums = fc.array(
  fc
    .record({
      namespace: fc.constantFrom('x', 'y', 'z'),
      agent: name,
      user: name,
      session: name,
      model: name,
      hourMs: fc.constantFrom(START_MS, START_MS + HOUR_MS),
      spendMicros: fc.nat(),
      denied: fc.nat(3),
    })
    .map(sumOf),
  { maxLength: 80, size: 'max' },
);
const many = (count: number, make: (at: number) => Partial<HourSum>): HourSum[] =>
  Array.from({ length: count }, (_, at) => sumOf(make(at)));

describe('coarsened totals', () => {
  it('fit the size limit and preserve hourly totals', async () => {
    await fc.assert(
      fc.property(sums, fc.integer({ min: 2, max: 100 }), (all, rows) => {
        const kept = coarsen(all, { rows, joinsHours: false });
        expect(weightOf(kept)).toBeLessThanOrEqual(rows);
        expect(grouped(kept, ['hourMs'])).toEqual(grouped(all, ['hourMs']));
      }),
    );
  });

  it('preserve namespace totals if there is room for one row per namespace', async () => {
    await fc.assert(
      fc.property(sums, fc.integer({ min: 3, max: 100 }), (all, rows) => {
        const kept = coarsen(all, { rows, joinsHours: true });
        expect(grouped(kept, ['namespace'])).toEqual(grouped(all, ['namespace']));
      }),
    );
  });

  it('drop the session column first, then the hour, then the model, and the agent last', () => {
    const all = many(16, (at) => ({
      session: `s${at & 1}`,
      hourMs: START_MS + (at & 2) * HOUR_MS,
      model: `m${at & 4}`,
      agent: `a${at & 8}`,
    }));
    const exactIn = (rows: number) =>
      (['session', 'hourMs', 'model', 'agent'] as const).filter(
        (by) =>
          JSON.stringify(grouped(coarsen(all, { rows, joinsHours: true }), [by])) ===
          JSON.stringify(grouped(all, [by])),
      );
    expect([16, 8, 4, 2, 1].map((rows) => exactIn(rows).join(' '))).toEqual([
      ...['session hourMs model agent', 'hourMs model agent', 'model agent', 'agent', ''],
    ]);
    expect(coarsen(all, { rows: 1, joinsHours: true })).toMatchObject([
      { hourMs: START_MS + 12 * HOUR_MS, tool: 'unknown' },
    ]);
  });

  it.each([
    ['a tag', 'tag:customer', 'tags', {}],
    ['a claim', 'claim:customer', 'claims', {}],
    ['a tag beside a tag for each request', 'tag:customer', 'tags', { unique: 'tag:request' }],
    ['a claim beside a claim for each token', 'claim:customer', 'claims', { unique: 'claim:jti' }],
    ['a tag beside a claim for each user', 'tag:customer', 'tags', { unique: 'claim:email' }],
  ] as const)(
    'keep the cost of each customer with many users, if the customer is %s',
    (_, part, column, more) => {
      const all = many(2_000, (at) => ({
        user: `u${at}`,
        model: `m${at % 3}`,
        spendMicros: at,
        ...toColumns({ [part]: `c${at % 10}`, ...('unique' in more && { [more.unique]: `id${at}` }) }),
      }));
      const byCustomer = (rows: readonly HourSum[]) =>
        grouped(
          rows.map((row) => ({ ...row, agent: valueIn(row[column], part) })),
          ['agent'],
        );
      let kept = all;
      for (const rows of [1_000, 100, 30, 20]) {
        kept = coarsen(kept, { rows, joinsHours: true });
        expect([kept.length <= rows, byCustomer(kept)]).toEqual([true, byCustomer(all)]);
      }
    },
  );

  it('drop the users of Shadow results, then those of allowed calls, and those of denials last', () => {
    const cause = { reason: 'BUDGET_EXHAUSTED', limit: 'team/users/daily', calls: 0, spendMicros: 0 };
    const kinds = { shadowDenied: { ...cause, shadowDenied: 1 }, calls: {}, denied: { ...cause, denied: 1 } };
    const all = Object.entries(kinds).flatMap(([kind, given]) =>
      many(10, (at) => ({ ...given, user: `${kind} ${at}` })),
    );
    const namedIn = (rows: number) => {
      const users = coarsen(all, { rows, joinsHours: true }).map(({ user }) => user.split(' ')[0]);
      return Object.keys(kinds).filter((kind) => users.includes(kind));
    };
    expect([30, 21, 12, 2].map(namedIn)).toEqual([Object.keys(kinds), ['calls', 'denied'], ['denied'], []]);
    expect(grouped(coarsen(all, { rows: 2, joinsHours: true }), ['limit'])).toEqual(grouped(all, ['limit']));
  });

  it('keep the users that spend the most, whichever customer they belong to', () => {
    const all = many(20, (at) => ({
      user: `u${at}`,
      spendMicros: at,
      ...toColumns({ 'tag:c': `c${at % 2}` }),
    }));
    const users = coarsen(all, { rows: 6, joinsHours: true }).map(({ user }) => user);
    expect(users).toEqual([OTHERS, OTHERS, 'u16', 'u17', 'u18', 'u19']);
  });

  it('keep the agents that spend the most', () => {
    const kept = coarsen(
      many(9, (at) => ({ agent: `a${at}`, spendMicros: at })),
      { rows: 3, joinsHours: false },
    );
    expect(kept.map(({ agent, spendMicros }) => [agent, spendMicros])).toEqual([
      [OTHERS, 21],
      ['a7', 7],
      ['a8', 8],
    ]);
  });

  it('are unaffected in one namespace when another namespace reports a flood of names and amounts', () => {
    const own = many(10, (at) => ({ session: `s${at}` }));
    const flood = many(500, (at) => ({ namespace: 'flood', agent: `a${at}`, spendMicros: 10 ** 9 }));
    const kept = coarsen([...flood, ...own], { rows: 20, joinsHours: false });
    expect(kept.filter(({ namespace }) => namespace === 'team')).toEqual(own);
  });
});
