// Checks the forecast against months with known totals.

import { expect, it } from 'vitest';
import { forecastRest, type PastDay } from '../../../core/page/forecast.ts';

/** The cost of day `at`, excluding noise and weekend effects. Each generator is recreated for each month. */
const KINDS: Readonly<Record<string, (normal: () => number) => (at: number) => number>> = {
  steady: () => () => 1,
  'growing by 1.5 % a day': () => (at) => 1.015 ** at,
  'shrinking by 1.5 % a day': () => (at) => 0.985 ** at,
  'wandering by 4 % a day': (normal) => {
    let level = 1;
    return () => {
      level *= Math.exp(0.04 * normal());
      return level;
    };
  },
  'five times as dear on one day in 20': (normal) => () => (normal() > 1.645 ? 5 : 1),
};

const MONTHS = 40;

function createNormal(seed: number): () => number {
  let state = seed;
  const random = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
  return () => Array.from({ length: 12 }, random).reduce((sum, each) => sum + each, -6);
}

const daysOf = (...spent: number[]): PastDay[] => spent.map((each) => ({ spent: each, isWeekend: false }));

it('at least 65 % of replayed months end within the forecast range', () => {
  const shares = Object.entries(KINDS).map(([name, createLevel], kind) => {
    const normal = createNormal(kind + 1);
    let inRange = 0;
    for (let month = 0; month < MONTHS; month++) {
      const level = createLevel(normal);
      const [known, left] = [month % 2 === 0 ? 15 : 30, 5 + (month % 21)];
      const days = Array.from({ length: known + left }, (_, at) => {
        const isWeekend = (at + month) % 7 > 4;
        return {
          isWeekend,
          share: 1,
          spent: 1e8 * level(at) * (isWeekend ? 0.3 : 1) * Math.exp(0.25 * normal()),
        };
      });
      const { low = [], high = [] } = forecastRest(days.slice(0, known), days.slice(known)) ?? {};
      const spent = days.slice(known).reduce((sum, day) => sum + day.spent, 0);
      if (Number(low.at(-1)) <= spent && spent <= Number(high.at(-1))) inRange += 1;
    }
    process.stdout.write(`months in the range, ${name}: ${(100 * inRange) / MONTHS} %\n`);
    return inRange / MONTHS;
  });
  const share = shares.reduce((sum, each) => sum + each) / shares.length;
  process.stdout.write(`months in the range, of all: ${(100 * share).toFixed(1)} %\n`);
  expect(share).toBeGreaterThanOrEqual(0.65);
  // A range wide enough to cover every month would be useless.
  expect(share).toBeLessThan(0.95);
});

it('makes no forecast before three full days, excluding the first day of usage', () => {
  const coming = [{ share: 1, isWeekend: true }];
  expect([daysOf(0, 0, 0, 0, 0), daysOf(0, 0, 5, 9, 9)].map((past) => forecastRest(past, coming))).toEqual([
    null,
    null,
  ]);
  expect(forecastRest(daysOf(0, 1, 90, 90, 90), coming)?.mid).toEqual([expect.closeTo(90, -1)]);
});

it('the forecast samples comparable days, prorates the current day, and is deterministic', () => {
  const past = Array.from({ length: 30 }, (_, at) => ({
    isWeekend: at % 7 > 4,
    spent: at % 7 > 4 ? 0 : 1_000,
  }));
  const coming = [false, true, false].map((isWeekend, at) => ({ isWeekend, share: at === 0 ? 0.5 : 1 }));
  const forecast = forecastRest(past, coming);
  expect(forecast?.mid).toEqual([500, 500, 1_500].map((each) => expect.closeTo(each, -2)));
  expect([forecast?.low[2], forecast?.high[2]]).toEqual(
    [1_320, 1_705].map((each) => expect.closeTo(each, -2)),
  );
  expect(forecastRest(past, coming)).toEqual(forecast);
});
