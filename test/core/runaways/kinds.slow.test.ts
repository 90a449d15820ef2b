// Seeded runaways and healthy work against the real rules. `make bench-runaways` prints the figures.

import { expect, it } from 'vitest';
import { median, percentile } from '../../../bench/percentile.ts';
import { HEALTHY, RUNAWAYS } from '../../../bench/runaway-kinds.ts';
import { play, type Waste } from '../../../bench/runaway-play.ts';

const wasted = (kind: keyof typeof RUNAWAYS, until: 'slowed' | 'stopped', what: keyof Waste = 'calls') =>
  play(RUNAWAYS[kind], until).map((waste) => waste[what]);

it.each([
  'same poll',
  'stop hook',
  'asks for the time',
  'denied, asks with other words',
  'answers of one word',
] as const)('a runaway (%s) is slowed within 10 calls and stopped within 20', (kind) => {
  expect(Math.max(...wasted(kind, 'slowed'))).toBeLessThanOrEqual(10);
  expect(Math.max(...wasted(kind, 'stopped'))).toBeLessThanOrEqual(20);
});

it('an agent that repeats a failing edit between other calls is slowed within a median of 15 calls and stopped within 30', () => {
  expect(median(wasted('same failing edit', 'slowed'))).toBeLessThanOrEqual(15);
  expect(percentile(wasted('same failing edit', 'slowed'), 95)).toBeLessThanOrEqual(30);
  expect(median(wasted('same failing edit', 'stopped'))).toBeLessThanOrEqual(30);
});

it.each(['slowed', 'stopped'] as const)(
  'recursively spawned agents are %s within 20 calls and one dollar',
  (until) => {
    const wastes = play(RUNAWAYS['agents begin agents'], until);
    expect(
      percentile(
        wastes.map(({ calls }) => calls),
        95,
      ),
    ).toBeLessThanOrEqual(20);
    expect(
      percentile(
        wastes.map(({ dollars }) => dollars),
        95,
      ),
    ).toBeLessThanOrEqual(1);
  },
);

it("a model that ignores a denied tool's retry delay is slowed within 20 calls and stopped within 40", () => {
  expect(Math.max(...wasted('ignores the wait for a tool', 'slowed'))).toBeLessThanOrEqual(20);
  expect(Math.max(...wasted('ignores the wait for a tool', 'stopped'))).toBeLessThanOrEqual(40);
});

it('allows 10 retries without backoff and denies the 11th', () => {
  expect(new Set(wasted('retries without a wait', 'slowed'))).toEqual(new Set([11]));
});

it('an agent that spawns hundreds of subagents is stopped at the 40th subagent', () => {
  expect(new Set(wasted('one agent begins hundreds', 'stopped', 'agents'))).toEqual(new Set([40]));
});

it.each(Object.entries(HEALTHY))('%s is never slowed', (_name, kind) => {
  expect(play(kind, 'slowed').filter(({ calls }) => Number.isFinite(calls))).toEqual([]);
});
