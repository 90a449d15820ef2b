// Weeks of calls of one tool in virtual time, each kind with several seeds.

import { describe, expect, it } from 'vitest';
import type { Call } from '../../../core/call/call.ts';
import { CreepWatch, DAY_MS, MAX_TARGETS } from '../../../core/runaways/creep-watch.ts';
import { createCall } from '../sample-rules.ts';

const DAYS = 35;
const SEEDS = Array.from({ length: 14 }, (_, at) => at + 1);
/** The day on which the traffic changes. */
const CHANGE = 10;

/**
 * A group of users and their combined daily call rate at a given time. `day` is fractional, and 0 is midnight on a
 * Monday.
 */
type Crowd = { readonly users: number; perDay(day: number, sinceChange: number): number };

const steady = (users: number, calls: number): Crowd => ({ users, perDay: () => calls });
const later = (users: number, calls: number): Crowd => ({
  users,
  perDay: (_, since) => (since < 0 ? 0 : calls),
});
const growing = (users: number, factor: number): Crowd => ({
  users,
  perDay: (_, since) => 1_000 * factor ** Math.min(14, Math.max(0, since)),
});
const isDaytime = (day: number): boolean => day % 1 >= 0.375 && day % 1 < 0.75;
const OFFICE: Crowd = { users: 200, perDay: (day) => (isDaytime(day) && day % 7 < 5 ? 3_000 : 50) };

/**
 * Returns the days after the traffic change on which notices are sent. Each seed starts at a different half day of the
 * week.
 */
function play(crowds: readonly Crowd[], seed: number): number[] {
  let state = seed;
  const random = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return (state + 1) / 2 ** 32;
  };
  const gap = (): number => -Math.log(random());
  const callers = crowds.map(({ users }, crowd) =>
    Array.from({ length: users }, (_, at) => toolCall('search', `${seed}-${crowd}-${at}`)),
  );
  const watch = new CreepWatch();
  const notified: number[] = [];
  for (let hour = 0; hour < 24 * DAYS; hour += 1) {
    const since = hour / 24 - CHANGE;
    // Vary the load from hour to hour beyond the random arrival noise.
    const mood = 0.5 + random();
    for (const [at, { users, perDay }] of crowds.entries()) {
      const rate = (mood * perDay(seed / 2 + hour / 24, since)) / 24;
      for (let time = gap(); time < rate; time += gap()) {
        const call = callers[at]?.[Math.ceil(random() * users) - 1] as Call;
        if (watch.count(call, (hour * DAY_MS) / 24) !== undefined) notified.push(since);
      }
    }
  }
  return notified;
}

function toolCall(tool: string, user: string): Call {
  return createCall({ kind: 'Tool', tool, user });
}

describe('a notice about gradually rising usage is sent', () => {
  it.each<[string, number, Crowd[]]>([
    ['200 users who each call 10 % more a day', 11, [growing(200, 1.1)]],
    ['500 new users with two calls a day each', 3, [steady(200, 1_000), later(500, 1_000)]],
    ['a round-the-clock trickle alongside office-hours traffic', 7, [OFFICE, later(500, 1_500)]],
    [
      'many new callers alongside a consistently heavy user',
      2,
      [steady(1, 3_000), steady(50, 300), later(500, 600)],
    ],
  ])('for %s within %d days', (_, days, crowds) => {
    for (const seed of SEEDS) {
      const [first] = play(crowds, seed);
      expect(first).toBeGreaterThan(0);
      expect(first).toBeLessThan(days);
    }
  });

  it('only once when usage stays at the higher level', () => {
    expect(play([steady(200, 1_000), later(500, 2_000)], 1)).toHaveLength(1);
  });
});

it.each<[string, Crowd[]]>([
  ['steady use from a cold start', [steady(200, 1_000)]],
  ['a few calls a day', [steady(200, 3)]],
  ['office-hours traffic with quiet nights and weekends', [OFFICE]],
  [
    'a weekly job that ran on the first day',
    [steady(200, 300), { users: 200, perDay: (_, since) => ((since + CHANGE) % 7 < 0.5 ? 2_000 : 0) }],
  ],
  ['a week of holidays', [{ users: 200, perDay: (_, since) => (since >= 0 && since < 9 ? 50 : 1_000) }]],
  ['growth of 2 % a day', [growing(200, 1.02)]],
  ['one user who becomes heavy', [steady(200, 500), later(1, 3_000)]],
  ['two of six users who become heavy', [steady(4, 1_000), later(2, 3_000)]],
  ['a tool that all users adopt', [later(200, 1_000)]],
])('sends no notice for %s', (_, crowds) => {
  expect(SEEDS.flatMap((seed) => play(crowds, seed))).toEqual([]);
});

describe('after four quiet days', () => {
  function learn(): CreepWatch {
    const watch = new CreepWatch();
    for (let day = 0; day < 4; day += 1) watch.count(toolCall('search', 'ann'), day * DAY_MS);
    return watch;
  }
  const isNotified = (watch: CreepWatch, toCall: (name: string) => Call): boolean =>
    Array.from({ length: 300 }, (_, at) => watch.count(toCall(`n${at}`), 4 * DAY_MS)).some(Boolean);

  it.each<[string, boolean, (name: string) => Partial<Call>]>([
    ['users', true, (user) => ({ user })],
    ['agents without users', true, (agent) => ({ agent, user: 'unknown' })],
    ['agents and sessions of one user', false, (name) => ({ agent: name, session: name })],
    ['users of another tool', false, (user) => ({ user, tool: 'mail' })],
    ['users of another upstream', false, (user) => ({ user, upstream: 'other' })],
  ])('decides whether 300 %s count as gradually rising usage: %s', (_, expected, vary) => {
    expect(isNotified(learn(), (name) => ({ ...toolCall('search', 'ann'), ...vary(name) }))).toBe(expected);
  });

  it('a tool is evicted once too many other tools have been called', () => {
    const watch = learn();
    for (let at = 0; at < 2 * MAX_TARGETS; at += 1) watch.count(toolCall(`t${at}`, 'ann'), 4 * DAY_MS);
    expect(isNotified(watch, (user) => toolCall('search', user))).toBe(false);
  });
});
