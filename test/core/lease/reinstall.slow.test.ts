// The control plane is reinstalled. A new sidecar connects immediately, but old ones reconnect late because they need
// the new CA first.

import { describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createRate } from './figures.ts';
import { excessOf } from './meter.ts';
import { type DecidedCall, SharedWorld } from './shared-world.ts';

const RULE = createRate(600, MINUTE_MS);
const OLD = [0, 1, 2];
const NEW = 3;

type Reinstall = {
  /** With `stopOwner`, the owner hands its levels over. With `killOwner` it cannot, as when etcd stops first. */
  readonly end?: 'killOwner' | 'stopOwner';
  /** The time without an owner. */
  readonly outageMs?: number;
  /** The time from the new sidecar's start until the first old one reconnects. */
  readonly backMs: number;
  /** Calls per second for each sidecar. */
  readonly perS?: number;
  readonly rule?: LimitRule;
};

function reinstall(given: Reinstall): readonly DecidedCall[] {
  const { end = 'killOwner', outageMs = 25_000, backMs, perS = 1, rule = RULE } = given;
  const world = new SharedWorld({ seed: 1, rule, sidecars: OLD.length });
  const pace = (at: number): void => {
    world.call(at);
    world.agenda.at(world.nowMs + 1_000 / perS, () => pace(at));
  };
  for (const at of OLD) world.agenda.at(1_000, () => pace(at));
  world.run(20_000);
  world[end]();
  for (const at of OLD) world.cutOff(at);
  world.run(outageMs);
  world.startOwner();
  world.run(3_000);
  world.start(NEW, undefined);
  world.agenda.at(world.nowMs + 500, () => pace(NEW));
  for (const at of OLD) world.agenda.at(world.nowMs + backMs + 4_000 * at, () => world.heal(at));
  world.run(backMs + 40_000);
  return world.calls;
}

const waitsOf = (calls: readonly DecidedCall[]): number[] =>
  calls.filter(({ sidecar }) => sidecar === NEW).map(({ atMs, cameMs }) => atMs - cameMs);

describe('a new sidecar at a new owner, before old sidecars have reported', () => {
  it.each<Reinstall>([
    { backMs: 600 },
    { backMs: 5_000 },
    { backMs: 70_000 },
    { backMs: 600, end: 'stopOwner' },
    { backMs: 12_000, end: 'stopOwner' },
    { backMs: 70_000, end: 'stopOwner' },
    { backMs: 70_000, end: 'stopOwner', outageMs: 0 },
    { backMs: 600, end: 'stopOwner', outageMs: 90_000 },
  ])('gets no denials under a lightly used limit: %j', (given) => {
    const calls = reinstall(given);
    expect(waitsOf(calls).length).toBeGreaterThan(35);
    expect(calls.filter(({ reason }) => reason !== '')).toEqual([]);
  });

  it('is not held under failureMode Open, which would allow the call locally anyway', () => {
    const calls = reinstall({ backMs: 5_000, rule: { ...RULE, failureMode: 'Open' } });
    expect(Math.max(...waitsOf(calls))).toBeLessThan(2_000);
  });

  it.each(['killOwner', 'stopOwner'] as const)(
    'cannot exceed a saturated limit, is denied by that limit, and waits at most 15 s (%s)',
    (end) => {
      const calls = reinstall({ end, backMs: 20_000, perS: 4 });
      expect(excessOf(RULE, calls)).toBe(0);
      const reasons = calls.filter(({ sidecar }) => sidecar === NEW).map(({ reason }) => reason);
      expect(new Set(reasons)).toEqual(new Set(['', 'TOKEN_RATE_EXCEEDED']));
      expect(Math.max(...waitsOf(calls))).toBeLessThan(16_000);
    },
  );

  it('does not wait for a limit in Shadow mode', () => {
    const calls = reinstall({ backMs: 12_000, rule: { ...RULE, shadow: true } });
    expect(Math.max(...waitsOf(calls))).toBeLessThan(1_000);
  });
});
