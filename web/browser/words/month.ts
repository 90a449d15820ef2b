// Summary text about monthly spend and blocked agents.

import type { Forecast, Overview } from '../../../core/page/page-api.ts';
import { markGuess } from '../../../core/prices/guess-words.ts';
import { aboutUsd, counted, plainUsd, usd, whole } from './amounts.ts';
import { DAY_MS, dateOf, monthOf } from './times.ts';

export type Month = Overview['month'];

/** Noon of the month's day with this index. A daylight saving change cannot move noon to another day. */
export const noonOf = (month: Month, day: number): number => Date.parse(month.from) + (day + 0.5) * DAY_MS;
export const daysIn = ({ from, to }: Month): number =>
  Math.round((Date.parse(to) - Date.parse(from)) / DAY_MS);
export const nameOf = (month: Month): string => monthOf(noonOf(month, 14));
export const endOf = (curve: readonly number[]): number => curve.at(-1) ?? 0;

/** The first sentence of the headline. */
export function blockedSentence({ headline: { blocked, asking }, may, savedNote }: Overview): string {
  if (blocked === 0) return savedNote === undefined ? 'Nobody is blocked.' : 'Saved usage.';
  const who = `${counted(blocked, 'agent is', 'agents are')} blocked`;
  const waits = `${asking === 1 ? 'waits' : 'wait'} for ${may.answer ? 'your' : 'an'} answer`;
  if (asking === 0) return `${who}.`;
  return asking === blocked ? `${who} and ${waits}.` : `${who}, ${whole(asking)} of them ${waits}.`;
}

/** The second sentence of the headline. */
export function monthSentence(month: Month): string {
  const { budget, forecast, spent } = month;
  const ofBudget = `${nameOf(month)}’s budget of ${plainUsd(budget ?? 0)}`;
  if (budget !== null && spent >= budget) return `${ofBudget} is spent.`;
  if (forecast === null)
    return `Today cost ${markGuess(usd(endOf(month.days)), month.guessedDays?.at(-1))} so far.`;
  const cost = `${nameOf(month)} will cost about ${aboutUsd(endOf(forecast.mid))}`;
  if (budget === null) return `${cost}.`;
  if (endOf(forecast.mid) <= budget) return `${cost}; its budget is ${plainUsd(budget)}.`;
  return `${ofBudget} will be spent around ${dayAbove(month, forecast.mid, budget)}.`;
}

/** Returns the month's expected cost, capped at the budget, and an explanatory caption. */
export function expectation(month: Month, forecast: Forecast): { figure: string; caption: string } {
  const { budget, spent } = month;
  const [low, high] = [endOf(forecast.low), endOf(forecast.high)];
  const free = range(aboutUsd(low), aboutUsd(high));
  if (budget === null || high <= budget) {
    const caption = '8 in 10 months end in this range if spending goes on as in the last two weeks.';
    return { figure: free, caption };
  }
  if (low <= budget) {
    const caption = `The budget may be spent from ${dayAbove(month, forecast.high, budget)} on; calls are then denied.`;
    return { figure: range(aboutUsd(low), plainUsd(budget)), caption };
  }
  const when =
    spent >= budget
      ? ', so calls are denied'
      : ` around ${dayAbove(month, forecast.mid, budget)}; from then on calls are denied`;
  const caption = `The budget is spent${when}. Without it ${nameOf(month)} would cost ${free}.`;
  return { figure: spent > budget ? aboutUsd(spent) : plainUsd(budget), caption };
}

function range(low: string, high: string): string {
  return low === high ? low : `${low} – ${high.slice(1)}`;
}

function dayAbove(month: Month, curve: readonly number[], budget: number): string {
  return dateOf(noonOf(month, month.days.length - 1 + curve.findIndex((sum) => sum > budget)));
}
