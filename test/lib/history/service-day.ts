// The usage of a service with 10,000 users and 200 customers.

import { hash } from 'node:crypto';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { toColumns } from '../../../core/history/custom-columns.ts';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { sumOf } from './sums.ts';

export const USERS = 10_000;

/** An id that is as long and as random as a UUID. */
export const idOf = (text: string): string =>
  hash('md5', text).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

/** One row of this user's calls. */
export function sumOfUser(user: number, given: Partial<HourSum>): HourSum {
  const keys = toColumns({ 'label:team': 'support', 'tag:customer': `customer-${user % 200}` });
  return sumOf({ agent: 'support', user: idOf(`user-${user}`), ...keys, ...given });
}

/** A row with one denial of this user. */
export function denialOf(user: number, hourMs: number): HourSum {
  const cause = { reason: 'BUDGET_EXHAUSTED', limit: 'default/users/daily' };
  const times = { firstMs: hourMs + (user % 3_600) * 1_000, lastMs: hourMs + (user % 3_600) * 1_000 };
  const session = idOf(`${hourMs} ${user}`);
  return sumOfUser(user, { hourMs, session, calls: 0, spendMicros: 0, denied: 1, ...cause, ...times });
}

/** A UTC day of conversations, each of which uses two models and a tool. */
export function serviceDay(dayMs: number, conversations = 5_000): HourSum[] {
  return Array.from({ length: conversations }, (_, at) => {
    const session = idOf(`${dayMs} ${at}`);
    const random = (from: number, below: number): number =>
      Number.parseInt(session.slice(from, from + 7), 16) % below;
    const hourMs = dayMs + (at % 24) * HOUR_MS;
    const firstMs = hourMs + random(1, 3_000) * 1_000;
    const names = { hourMs, session, firstMs, lastMs: firstMs + random(2, 500) * 1_000 };
    const [user, inputTokens, outputTokens] = [random(24, USERS), random(25, 50_000), random(26, 5_000)];
    const tokens = { calls: 1 + random(27, 9), inputTokens, outputTokens };
    return [
      sumOfUser(user, { ...names, ...tokens, spendMicros: 2 * inputTokens + 10 * outputTokens }),
      sumOfUser(user, {
        ...names,
        model: 'gpt-5-mini',
        inputTokens: random(28, 3_000),
        spendMicros: random(29, 900),
      }),
      sumOfUser(user, { ...names, model: 'unknown', tool: 'search', upstream: 'kb', spendMicros: 0 }),
    ];
  }).flat();
}
