// The plain sentence with which a denial begins if a person reads it inside an agent.
//
// Agents match on this text as on the rest of the message (see core/denial/message.ts), so it has no policy names, and
// none of the words that make them retry, sleep, or blame the provider account.

import { dollarColumn } from '../call/dollars.ts';
import { MINUTE_MS } from '../common/time-units.ts';
import { toUtcOffset } from '../common/timestamp.ts';
import type { Denial } from '../denial/denial.ts';
import { countedViolations, limitName, PAUSED } from '../denial/violation.ts';
import { describeAllowance, describeAmount } from './amount-words.ts';
import { describeTime } from './sentences.ts';
import type { ZonedMoment } from './viewer-context.ts';

/**
 * Hermes Agent shows only the first 300 characters of an error. With a longer name than this, a lead would push the end
 * of the limit's name and its unit out of view, so the user could not tell which limit to raise.
 */
const MAX_NAME_LENGTH = 150;

/** Adds a `lead` to a denial by a limit that will not allow the call soon. Returns other denials unchanged. */
export function withLead(denial: Denial, now: ZonedMoment): Denial {
  if (denial.reason === 'LIMIT_IS_ZERO' && denial.detail !== '')
    return { ...denial, lead: denial.detail, detail: '' };
  const [violation] = countedViolations(denial);
  const isLong = denial.class === 'DEFERRED' || denial.class === 'EXHAUSTED';
  if (violation === undefined || !isLong || violation.limit.endsWith(PAUSED)) return denial;
  if (limitName(violation.policy.name, violation.limit).length > MAX_NAME_LENGTH) return denial;
  const { unit, quota, extra = 0, remaining, requested } = violation;
  const allowance = describeAllowance({ ...violation, quota: quota + extra });
  const isBudget = denial.reason === 'BUDGET_EXHAUSTED';
  const until = denial.waitMs === 0 ? '' : ` until ${describeEnd(denial.waitMs, isBudget, now)}`;
  if (!isBudget || remaining >= requested)
    return { ...denial, lead: `The limit of ${allowance} does not allow this call${until}.` };
  const left = unit === 'USD' ? dollarColumn()(remaining) : describeAmount(unit, remaining);
  const state = remaining === 0 ? 'is used up' : `has only ${left} left`;
  return { ...denial, lead: `The budget of ${allowance} ${state}${until}.` };
}

/** The time has its offset, because the person may be in another time zone than a gateway. */
function describeEnd(waitMs: number, isBudget: boolean, now: ZonedMoment): string {
  // A budget's period ends on a whole minute, and the rest of its wait is jitter.
  const endMs = Math[isBudget ? 'floor' : 'ceil']((now.wallMs + waitMs) / MINUTE_MS) * MINUTE_MS;
  return `${describeTime(endMs, now)} (${toUtcOffset(endMs, now.timeZone)})`;
}
