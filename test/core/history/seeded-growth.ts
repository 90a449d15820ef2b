// Seeded usage histories with weekends and noise, and how well growth is found in them.

import { type DailyUsage, toDailyUsage } from '../../../core/history/daily-usage.ts';
import { findGrowth, GROWTH_DAYS } from '../../../core/history/growth.ts';
import { sumOf } from '../../lib/history/sums.ts';

/** Weekends have 30 % of a weekday's usage. Each day is multiplied by a log-normal factor whose sigma is `noise`. */
function createHistory(seed: number, noise: number, length: number, growth: number): DailyUsage[] {
  let state = Math.imul(seed, 0x9e3779b1);
  const random = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return (state + 1) / 2 ** 32;
  };
  const factor = (sigma: number): number =>
    Math.exp(sigma * Math.sqrt(-2 * Math.log(random())) * Math.cos(2 * Math.PI * random()));
  return Array.from({ length }, (_, day) => {
    const level = ((day + seed) % 7 < 5 ? 1_000 : 300) * growth ** Math.max(0, day + 1 - GROWTH_DAYS);
    const calls = Math.round(level * factor(noise));
    return toDailyUsage([sumOf({ calls, spendMicros: Math.round(calls * 20_000 * factor(noise / 3)) })]);
  });
}

/** The days after the first GROWTH_DAYS that would get a notice, with the shortest quiet period between two. */
function noticeDays(history: readonly DailyUsage[]): number[] {
  const days: number[] = [];
  for (let day = 1; day + GROWTH_DAYS <= history.length; day += 1) {
    if (findGrowth(history.slice(day, day + GROWTH_DAYS)).length === 0) continue;
    days.push(day);
    day += 14;
  }
  return days;
}

/** Plays 500 histories that grow by 5 % a day, and 5,000 weeks without growth. */
export function measureGrowth(noise: number) {
  const firsts = Array.from(
    { length: 500 },
    (_, seed) => noticeDays(createHistory(seed, noise, GROWTH_DAYS + 28, 1.05))[0],
  );
  const percentWithin = (days: number): number =>
    firsts.filter((day) => day !== undefined && day <= days).length / 5;
  return {
    inTwoWeeks: percentWithin(14),
    inFourWeeks: percentWithin(28),
    falseIn100Weeks: noticeDays(createHistory(1, noise, GROWTH_DAYS + 7 * 5_000, 1)).length / 50,
  };
}
