// Validates `spec.sessions`, and limits with unit Sessions. These count active sessions, so few other fields apply.

import { isMap, listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { parseAmount } from '../value/amount.ts';
import { parseDuration } from '../value/duration.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Maximum number of sessions that one limit can count. It is bounded because the limit stores each session. */
export const MOST_SESSIONS = 10_000;

/** Validates a raw limit with unit Sessions. */
export function checkSessions(limit: Fields, path: Path): Finding[] {
  return [
    ...checkBound(limit, path),
    ...listOf(limit.rates).flatMap((rate, at) => checkRate(mapOf(rate), [...path, 'rates', at])),
    ...listOf(limit.per).flatMap((part, at) =>
      part === 'session'
        ? [
            invalid(
              [...path, 'per', at],
              'may not be session with unit Sessions, because each bucket would count only one session: remove it',
            ),
          ]
        : [],
    ),
    ...(limit.reserve === undefined
      ? []
      : [invalid([...path, 'reserve'], 'has no effect with unit Sessions: remove it')]),
  ];
}

function checkBound(limit: Fields, path: Path): Finding[] {
  if (limit.budget !== undefined) {
    const message = 'may not be used with unit Sessions: use rates, such as {limit: 20, window: 10m}';
    return [invalid([...path, 'budget'], message)];
  }
  if (listOf(limit.rates).length < 2) return [];
  return [
    invalid(
      [...path, 'rates', 1],
      'is not allowed, because unit Sessions supports only one rate: define a separate limit for each window',
    ),
  ];
}

function checkRate(rate: Fields, path: Path): Finding[] {
  const findings = (['burst', 'strict'] as const)
    .filter((field) => rate[field] !== undefined && rate[field] !== false)
    .map((field) => invalid([...path, field], 'has no effect with unit Sessions, which is exact: remove it'));
  const limit = parseAmount('Sessions', rate.limit);
  if (limit.kind === 'amount' && limit.steps > MOST_SESSIONS) {
    findings.push(invalid([...path, 'limit'], `must be at most ${MOST_SESSIONS} with unit Sessions`));
  }
  return findings;
}

/** Validates a raw `spec.sessions`. */
export function checkSessionBounds(sessions: unknown): Finding[] {
  if (!isMap(sessions)) return [];
  const path = ['spec', 'sessions'];
  if (Object.keys(sessions).length === 0)
    return [invalid(path, 'must not be empty: specify maxSubagentDepth or maxAge')];
  const ageMs = typeof sessions.maxAge === 'string' ? parseDuration(sessions.maxAge) : undefined;
  const isInRange = ageMs === undefined || (ageMs >= 1_000 && ageMs <= 744 * 3_600_000);
  return isInRange ? [] : [invalid([...path, 'maxAge'], 'must be from 1s to 744h')];
}
