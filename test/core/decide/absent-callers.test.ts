// Callers that never retry after a denial, like users of a web service: 20 per second against a refill rate of 6.

import { describe, expect, it } from 'vitest';
import type { Decider } from '../../../core/decide/decider.ts';
import { Agenda } from '../lease/agenda.ts';
import { SharedWorld } from '../lease/shared-world.ts';
import { createRule } from '../sample-rules.ts';
import { createDecider, tokenRequest, waitOf } from './obedient-callers.ts';

const RULE = createRule({ shape: { capacity: 12, limit: 360, windowMs: 60_000 }, unit: 'Requests' });

/** Sends a new caller every `everyMs`. Returns the longest wait that was announced in the second half. */
function flood(decider: Decider, everyMs: number, untilMs: number): number {
  let longestMs = 0;
  for (let nowMs = 0; nowMs < untilMs; nowMs += everyMs) {
    const waitMs = waitOf(decider.decide(tokenRequest(1, nowMs), nowMs)) ?? 0;
    if (2 * nowMs >= untilMs) longestMs = Math.max(longestMs, waitMs);
  }
  return longestMs;
}

describe('denied callers that never retry', () => {
  it.each([
    ['20 callers a second', RULE, 50, 200],
    ['500 callers a second, more than are tracked', RULE, 2, 200],
    ['under a burst of 1', { ...RULE, shape: { capacity: 1, limit: 30, windowMs: 60_000 } }, 50, 2_200],
  ])('do not lengthen the announced wait: %s', (_, rule, everyMs, mostMs) => {
    expect(flood(createDecider([rule]), everyMs, 24_000)).toBeLessThanOrEqual(mostMs);
  });

  it('do not lengthen the wait at the owner of a shared limit', () => {
    const world = new SharedWorld({ seed: 1, rule: RULE, sidecars: 2 });
    for (const at of [0, 1]) world.keepCalling(at, 10);
    world.run(20_000);
    const waits = world.run(10_000).flatMap(({ denial }) => denial?.waitMs ?? []);
    expect(waits.length).toBeGreaterThan(100);
    expect(Math.max(...waits)).toBeLessThanOrEqual(2_000);
  });

  it('do not change the order of retrying callers, and cause each at most one more denial', () => {
    const decider = createDecider([RULE]);
    flood(decider, 50, 20_000);
    const agenda = new Agenda();
    const announced: number[][] = Array.from({ length: 40 }, () => []);
    const passed: number[] = [];
    const call = (at: number): void => {
      const waitMs = waitOf(decider.decide(tokenRequest(1, 1e6 + at), agenda.nowMs));
      if (waitMs === undefined) passed.push(at);
      else {
        announced[at]?.push(waitMs);
        agenda.at(agenda.nowMs + waitMs, () => call(at));
      }
    };
    for (const at of announced.keys()) agenda.at(20_000 + at, () => call(at));
    agenda.run(20_000 + (1.25 * 40 * 60_000) / 360);
    expect(passed).toEqual([...announced.keys()]);
    expect(Math.max(...announced.map(({ length }) => length))).toBe(2);
  });

  it('do not displace other callers when only a few never retry', () => {
    const decider = createDecider([RULE]);
    const come = (hash: number, nowMs: number) => waitOf(decider.decide(tokenRequest(1, hash), nowMs)) ?? 0;
    const dues = Array.from({ length: 212 }, (_, hash) => come(hash, 0));
    for (const [hash, dueMs] of dues.entries())
      if (dueMs > 0 && dueMs < 20_000 && hash % 10 !== 0) expect(come(hash, dueMs)).toBe(0);
    const waits = Array.from({ length: 13 }, (_, n) => come(1_000 + n, 20_000));
    expect(20_000 + Math.max(...waits)).toBeGreaterThan(Math.max(...dues) - 2_000);
  });
});
