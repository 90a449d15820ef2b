// Finds gradual growth in the usage history. Whole weeks are compared, so nights and weekends cancel out. The week
// before the last one is left out of the baseline, so that slow growth does not raise its own threshold.

import type { DailyUsage, UsageTarget } from './daily-usage.ts';

export const WEEK_DAYS = 7;
const BASELINE_WEEKS = 3;

/** The number of days that `findGrowth` takes. */
export const GROWTH_DAYS = (BASELINE_WEEKS + 2) * WEEK_DAYS;

/** The first week with usage may be partial, so a baseline needs two. */
const MIN_BASELINE_WEEKS = 2;

/** Nothing is found in a history that is younger than this. */
export const MIN_HISTORY_DAYS = (MIN_BASELINE_WEEKS + 1) * WEEK_DAYS;

/** The last week must exceed the busiest week of the baseline by this factor, and by this many standard deviations. */
const MIN_FACTOR = 1.3;
const MIN_DEVIATIONS = 3;

/** What is compared, in order of preference, with the smallest weekly increase that is worth a notice. */
const MEASURES = [
  { measure: 'spendMicros', minIncrease: 5_000_000 },
  { measure: 'calls', minIncrease: 100 },
  { measure: 'crowdCalls', minIncrease: 100 },
] as const;

/** The totals of the last week, and of the busiest week of the baseline. */
type Comparison = { readonly recent: number; readonly baseline: number };

export type Growth = Comparison & {
  /** The target's key in `DailyUsage`. */
  readonly key: string;
  readonly target: UsageTarget;
  readonly measure: (typeof MEASURES)[number]['measure'];
};

/** Returns the targets whose usage has grown, steepest first. Takes the last GROWTH_DAYS whole days, oldest first. */
export function findGrowth(days: readonly DailyUsage[]): Growth[] {
  const found: Growth[] = [];
  for (const [key, { target }] of new Map(days.slice(-WEEK_DAYS).flatMap((day) => [...day]))) {
    const usage = days.map((day) => day.get(key));
    for (const { measure, minIncrease } of MEASURES) {
      const amounts = usage.map((day) => day?.[measure] ?? 0);
      const comparison = compareWeeks(amounts, minIncrease);
      if (comparison === undefined) continue;
      found.push({ key, target, measure, ...comparison });
      break;
    }
  }
  return found.sort((a, b) => b.recent / b.baseline - a.recent / a.baseline);
}

/** Compares the last week of daily amounts with the baseline. Returns undefined unless it is unusually high. */
function compareWeeks(amounts: readonly number[], minIncrease: number): Comparison | undefined {
  const recent = sum(amounts.slice(-WEEK_DAYS));
  if (recent < minIncrease) return undefined;
  const weeks = Array.from({ length: GROWTH_DAYS / WEEK_DAYS }, (_, at) =>
    amounts.slice(at * WEEK_DAYS, (at + 1) * WEEK_DAYS),
  );
  const totals = weeks
    .slice(0, BASELINE_WEEKS)
    .map(sum)
    .filter((total) => total > 0);
  if (totals.length < MIN_BASELINE_WEEKS) return undefined;
  const baseline = Math.max(...totals);
  if (recent < Math.max(MIN_FACTOR * baseline, baseline + minIncrease)) return undefined;
  const noise = noiseOf(weeks);
  // Erratic usage has more outliers than a normal distribution, so it needs a wider margin.
  const margin = MIN_DEVIATIONS * noise * (1 + 2 * noise);
  return Math.log(recent / baseline) < margin ? undefined : { recent, baseline };
}

/**
 * Estimates the relative standard deviation of a week's total, from how much each weekday's share of its week varies.
 * Shares do not depend on the level of usage, so steady growth does not count as noise, but a single busy day does.
 */
function noiseOf(weeks: readonly (readonly number[])[]): number {
  const shares = weeks.filter((week) => sum(week) > 0).map((week) => week.map((day) => day / sum(week)));
  let squares = 0;
  for (let weekday = 0; weekday < WEEK_DAYS; weekday += 1) {
    const values = shares.map((week) => week[weekday] ?? 0);
    const mean = sum(values) / values.length;
    squares += sum(values.map((value) => (value - mean) ** 2));
  }
  return Math.sqrt(squares / (shares.length - 1));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
