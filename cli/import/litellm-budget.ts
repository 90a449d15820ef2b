// Translates a LiteLLM budget duration, following LiteLLM's `litellm_core_utils/duration_parser.py`.

import type { PeriodName } from '../../core/common/calendar.ts';
import { toDurationText } from '../../core/common/spelling.ts';
import type { DraftLimit } from '../policy/policy-draft.ts';
import type { SourceValue } from './source-value.ts';
import { type Translation, toWritten } from './translation.ts';

const DAY_SECONDS = 86_400;

const WORDS: ReadonlyMap<string, string> = new Map([
  ['hourly', '1h'],
  ['daily', '1d'],
  ['weekly', '7d'],
  ['monthly', '30d'],
]);

const SECONDS: Readonly<Record<string, number>> = {
  s: 1,
  m: 60,
  h: 3_600,
  d: DAY_SECONDS,
  w: 7 * DAY_SECONDS,
  mo: 30 * DAY_SECONDS,
};

/**
 * The durations that correspond to calendar periods. These include `7d` and `30d`, which LiteLLM resets on Mondays and
 * on the first of the month.
 */
const PERIODS: ReadonlyMap<number, PeriodName> = new Map([
  [3_600, 'Hour'],
  [DAY_SECONDS, 'Day'],
  [7 * DAY_SECONDS, 'Week'],
  [30 * DAY_SECONDS, 'Month'],
  [90 * DAY_SECONDS, 'Quarter'],
  [360 * DAY_SECONDS, 'Year'],
  [365 * DAY_SECONDS, 'Year'],
  [Number.POSITIVE_INFINITY, 'Total'],
]);

const LONGEST_WINDOW_SECONDS = 31 * DAY_SECONDS;

/** A fifth of a budget that becomes a rate is available at once. */
const BURST_DIVISOR = 5;

/** A budget in the source configuration. */
export type SourceBudget = {
  readonly limit: Pick<DraftLimit, 'name' | 'match' | 'per'>;
  readonly micros: number;
  readonly duration: SourceValue;
  readonly timeZone: string | undefined;
  /** The source settings that define the budget. */
  readonly from: readonly SourceValue[];
};

/** Parses a duration into seconds. Returns Infinity if it is unset and NaN if it is invalid. */
export function secondsOf({ isSet, text = '' }: SourceValue): number {
  if (!isSet) return Number.POSITIVE_INFINITY;
  const [, count, unit = ''] = /^(\d+)(mo|[smhdw])/.exec(WORDS.get(text.trim().toLowerCase()) ?? text) ?? [];
  return Number(count) * (SECONDS[unit] ?? Number.NaN);
}

/** Adds a budget if the duration is a calendar period, otherwise a rate. */
export function addBudget(
  { limit, micros, duration, timeZone, from }: SourceBudget,
  translation: Translation,
): void {
  const seconds = secondsOf(duration);
  const period = PERIODS.get(seconds);
  if (period !== undefined) {
    const budget = {
      limit: toWritten('USD', micros),
      period,
      ...(timeZone !== undefined && period !== 'Total' && { timeZone }),
    };
    translation.add({ list: 'limits', entry: { ...limit, unit: 'USD', budget }, comments: [] }, from);
  } else if (seconds > 0 && seconds <= LONGEST_WINDOW_SECONDS) {
    // The burst and the refill add up to the budget. By default, a rate would allow twice as much in its first window.
    const burst = Math.floor(micros / BURST_DIVISOR);
    const rates = [
      {
        limit: toWritten('USD', micros - burst),
        window: toDurationText(seconds * 1_000),
        ...(burst > 0 && { burst: toWritten('USD', burst) }),
      },
    ];
    const comments = [
      'This duration is not a calendar period, so the amount refills instead of resetting. Use --state DIR to persist it across runs.',
    ];
    translation.add({ list: 'limits', entry: { ...limit, unit: 'USD', rates }, comments }, from);
  } else {
    translation.leaveOut(from, 'a budget duration must be 3mo, 12mo, or at most 31d, such as 1d or 30d');
  }
}
