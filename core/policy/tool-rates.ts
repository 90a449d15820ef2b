// Makes slow rates on tool calls hold in every window. A token bucket starts full, so "five mails an hour" would allow
// nine in the first hour. Such a rate uses the algorithms of strict.ts, but still falls back in an outage
// (`withFallbackRule` in plan.ts).

import { UNIT_TABLE } from '../call/unit.ts';
import { HOUR_MS } from '../common/time-units.ts';
import type { Limit, Rate } from './policy.ts';

/**
 * The largest rate that logs each call. It exceeds that of strict rates, because a log lets an agent use the whole limit
 * at once, and because this many calls an hour are little work for an owner.
 */
const MOST_LOGGED_TOOL_CALLS = 10_000;

/**
 * How a rate with neither `burst` nor `strict` is capped, or undefined if it is an ordinary token bucket. `amounts` are
 * the rate's limit and those of its overrides, which share one algorithm because a key keeps its bucket.
 */
export function impliedCapOf(
  { unit, match: { tools, kinds } }: Pick<Limit, 'unit' | 'match'>,
  windowMs: number,
  amounts: readonly number[],
): Rate['impliedCap'] {
  const { measure, targetsTools } = UNIT_TABLE[unit];
  const isOnTools = targetsTools || tools !== undefined || kinds?.every((kind) => kind === 'Tool');
  const positive = amounts.filter((amount) => amount > 0);
  if (!isOnTools || windowMs < HOUR_MS || positive.length === 0) return undefined;
  // A split bucket would deny any single amount above a fifth of the limit.
  if (measure === 'argument') return 'Log';
  // The duration and the tokens of a call are known only afterwards, so no algorithm could keep them within a window.
  if (measure !== 'count') return undefined;
  return Math.min(...positive) <= MOST_LOGGED_TOOL_CALLS ? 'Log' : 'Bucket';
}
