// Summary text about monthly spend and blocked agents.

import { DAY_MS } from '../../../core/common/time-units.ts';
import type { Forecast, Overview } from '../../../core/page/page-api.ts';
import { markGuess } from '../../../core/prices/guess-words.ts';
import { aboutUsd, counted, formatInteger, plainUsd, usd } from './amounts.ts';
import { dateOf, monthOf } from './times.ts';

export type Month = Overview['month'];

/**
 * Returns noon on the given day of the month. Noon is used because a daylight saving change cannot move it to another
 * day.
 */
export const noonOf = (month: Month, day: number): number => Date.parse(month.from) + (day + 0.5) * DAY_MS;
export const daysIn = ({ from, to }: Month): number =>
  Math.round((Date.parse(to) - Date.parse(from)) / DAY_MS);
export const nameOf = (month: Month): string => monthOf(noonOf(month, 14));
export const endOf = (curve: readonly number[]): number => curve.at(-1) ?? 0;

/** The first sentence of the headline. */
export function blockedSentence({ headline: { blocked, asking }, may }: Overview): string {
  if (blocked === 0) return 'No agents are blocked.';
  const who = `${counted(blocked, 'agent is', 'agents are')} blocked`;
  const waits = `waiting for ${may.answer ? 'your approval' : 'approval'}`;
  if (asking === 0) return `${who}.`;
  return asking === blocked ? `${who} and ${waits}.` : `${who}, ${formatInteger(asking)} of them ${waits}.`;
}

/** The second sentence of the headline. */
export function monthSentence(month: Month): string {
  const { budget, forecast, spent } = month;
  const ofBudget = `${nameOf(month)}’s budget of ${plainUsd(budget ?? 0)}`;
  if (budget !== null && spent >= budget) return `${ofBudget} is used up.`;
  if (forecast === null)
    return `Spent ${markGuess(usd(endOf(month.days)), month.guessedDays?.at(-1))} so far today.`;
  const cost = `${nameOf(month)} will cost about ${aboutUsd(endOf(forecast.mid))}`;
  if (budget === null) return `${cost}.`;
  if (endOf(forecast.mid) <= budget) return `${cost}; its budget is ${plainUsd(budget)}.`;
  return `${ofBudget} will run out around ${dayAbove(month, forecast.mid, budget)}.`;
}

/** Returns the month's expected cost, capped at the budget, and an explanatory caption. */
export function expectation(month: Month, forecast: Forecast): { figure: string; caption: string } {
  const { budget, spent } = month;
  const [low, high] = [endOf(forecast.low), endOf(forecast.high)];
  const free = range(aboutUsd(low), aboutUsd(high));
  if (budget === null || high <= budget) {
    const caption =
      'There is an 80% chance that the month ends in this range, if spending continues as in the last two weeks.';
    return { figure: free, caption };
  }
  if (low <= budget) {
    const caption = `The budget may run out as early as ${dayAbove(month, forecast.high, budget)}; calls will then be denied.`;
    return { figure: range(aboutUsd(low), plainUsd(budget)), caption };
  }
  const when =
    spent >= budget
      ? ' is used up, so calls are denied'
      : ` will run out around ${dayAbove(month, forecast.mid, budget)}; calls will then be denied`;
  const caption = `The budget${when}. Without the budget, ${nameOf(month)} would cost ${free}.`;
  return { figure: spent > budget ? aboutUsd(spent) : plainUsd(budget), caption };
}

function range(low: string, high: string): string {
  return low === high ? low : `${low} – ${high.slice(1)}`;
}

function dayAbove(month: Month, curve: readonly number[], budget: number): string {
  return dateOf(noonOf(month, month.days.length - 1 + curve.findIndex((sum) => sum > budget)));
}
