// Forecasts the cost of the rest of a month by resampling past days (a bootstrap; Efron and Tibshirani, 1993).

import type { Forecast } from './page-api.ts';

const REPLAYS = 1_000;
const HISTORY_DAYS = 28;
/** Samples are drawn from this many recent days. Older days would make the range lag if spending grows or shrinks. */
const RECENT_DAYS = 14;
const MIN_DAYS = 3;
const MIN_CHANGE = 0.1;
/** Caps the weekly change, which is meaningless after a week with almost no spending. */
const MAX_CHANGE = 1;

export type PastDay = { readonly spent: number; readonly isWeekend: boolean };

/** A day to forecast. `share` is the fraction of the day that has not elapsed yet. */
export type ComingDay = { readonly share: number; readonly isWeekend: boolean };

/**
 * Forecasts the cumulative spend from now to the end of each coming day. The last entry of `past` is yesterday. Days up
 * to and including the first day with spending are ignored, because that day was not a full day. Returns null if fewer
 * than 3 past days are usable. The result is deterministic.
 */
export function forecastRest(past: readonly PastDay[], coming: readonly ComingDay[]): Forecast | null {
  const first = past.findIndex(({ spent }) => spent > 0);
  const history = first < 0 ? [] : past.slice(first + 1).slice(-HISTORY_DAYS);
  if (history.length < MIN_DAYS) return null;
  const random = createRandom();
  const change = weeklyChange(history);
  const recent = history.slice(-RECENT_DAYS);
  const kinds = [false, true].map((isWeekend) => {
    const alike = recent.filter((day) => day.isWeekend === isWeekend);
    return (alike.length > 0 ? alike : recent).map(({ spent }) => spent);
  });
  const draw = (days: readonly number[] = []): number => days[Math.floor(random() * days.length)] ?? 0;
  const ends = coming.map(() => new Float64Array(REPLAYS));
  for (let replay = 0; replay < REPLAYS; replay++) {
    // The Box-Muller transform yields a normally distributed value.
    const factor = Math.exp(change * Math.sqrt(-2 * Math.log(random())) * Math.cos(2 * Math.PI * random()));
    const own = kinds.map((days) => days.map(() => draw(days)));
    let sum = 0;
    coming.forEach(({ share, isWeekend }, at) => {
      sum += share * factor * draw(own[Number(isWeekend)]);
      ends[at]?.fill(sum, replay, replay + 1);
    });
  }
  for (const sums of ends) sums.sort();
  const percentile = (share: number): number[] => ends.map((sums) => Math.round(sums[share * REPLAYS] ?? 0));
  return { low: percentile(0.1), mid: percentile(0.5), high: percentile(0.9) };
}

/** The root mean square of the log ratios between consecutive full weeks. */
function weeklyChange(history: readonly PastDay[]): number {
  const weeks: number[] = [];
  for (let end = history.length; end >= 7; end -= 7)
    weeks.push(history.slice(end - 7, end).reduce((sum, { spent }) => sum + spent, 1));
  const squares = weeks.slice(1).map((week, at) => Math.log(week / (weeks[at] ?? week)) ** 2);
  const change = Math.sqrt(squares.reduce((sum, each) => sum + each, 0) / Math.max(1, squares.length));
  return Math.min(MAX_CHANGE, Math.max(MIN_CHANGE, change));
}

/** A Park-Miller generator with a fixed seed. Returns numbers in (0, 1). */
function createRandom(): () => number {
  let state = 123_456_789;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}
