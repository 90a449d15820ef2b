// The waits announced by a strict limit that tracks individual calls. Each call's unit is freed one window later.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Decider } from '../../../core/decide/decider.ts';
import { strictRule } from '../policy/planned-rules.ts';
import { amounts } from '../sample-rules.ts';
import {
  allowedOf,
  type Caller,
  createDecider,
  sendTogether,
  tokenRequest,
  waitOf,
} from './obedient-callers.ts';

const WINDOW_MS = 1_000;

type Crowd = {
  readonly limit: number;
  readonly gapsMs: readonly number[];
  readonly count: number;
  readonly seed: number;
  readonly maxWaitMs: number;
};

describe('callers that a strict limit denies at the same time', () => {
  const anyCrowd: fc.Arbitrary<Crowd> = fc.record({
    limit: fc.integer({ min: 1, max: 100 }),
    // The gaps between the calls that exhausted the limit.
    gapsMs: fc.array(fc.nat({ max: 400 }), { minLength: 1, maxLength: 20 }),
    count: fc.integer({ min: 1, max: 250 }),
    seed: fc.nat(),
    maxWaitMs: fc.constantFrom(0, 0, 100, 2_000),
  });

  const send = (
    { limit, gapsMs, count, seed, maxWaitMs }: Crowd,
    returnsAfterMs: (waitMs: number, at: number) => number,
  ) => {
    const decider = createDecider([{ ...strictRule('Requests', limit), maxWaitMs }]);
    // Start before time 0, so that the limit is exhausted at 0.
    let atMs = -gapsMs.reduce((sum, gap) => sum + gap, 0);
    for (let used = 0; used < limit; used++) {
      decider.decide(tokenRequest(0, -1), atMs);
      atMs += gapsMs[used] ?? 0;
    }
    const callers = Array.from(
      { length: count },
      (_, at): Caller => ({
        amount: 0,
        hash: Math.imul(seed + at, 2_654_435_761),
        returnsAfterMs: (waitMs) => returnsAfterMs(waitMs, at),
      }),
    );
    return sendTogether(decider, callers);
  };

  const lastOf = (journeys: ReturnType<typeof send>) => Math.max(...journeys.map(({ passedMs }) => passedMs));
  const mostDenials = (journeys: ReturnType<typeof send>) =>
    Math.max(...journeys.map(({ refusals }) => refusals));

  it('are all allowed at their retry time, with no second denial and no unnecessary delay', async () => {
    await fc.assert(
      fc.property(anyCrowd, (crowd) => {
        const journeys = send(crowd, (waitMs) => waitMs);
        expect(mostDenials(journeys)).toBeLessThanOrEqual(1);
        const rounds = Math.ceil(crowd.count / crowd.limit);
        // One queue position is the window divided by the limit. Spacing and jitter each add a tenth to that.
        expect(lastOf(journeys)).toBeLessThanOrEqual(
          rounds * (WINDOW_MS + (0.2 * WINDOW_MS) / crowd.limit + 2),
        );
      }),
      { numRuns: 200 },
    );
  });

  it('are all allowed if they retry up to a tenth of an interval late', async () => {
    await fc.assert(
      fc.property(anyCrowd, fc.array(fc.nat({ max: 1_000 }), { minLength: 1 }), (crowd, latePermille) => {
        const lateMs = (0.1 * WINDOW_MS) / crowd.limit;
        const late = (at: number) =>
          Math.floor((lateMs * (latePermille[at % latePermille.length] ?? 0)) / 1_000);
        const journeys = send({ ...crowd, maxWaitMs: 0 }, (waitMs, at) => waitMs + late(at));
        expect(mostDenials(journeys)).toBeLessThanOrEqual(1);
      }),
      { numRuns: 200 },
    );
  });
});

/** Makes a call. If denied, it waits the announced time and must then pass. Returns the time and the reservation. */
function expectToPass(
  decider: Decider,
  nowMs: number,
): { readonly nowMs: number; readonly reservation: number } {
  const request = tokenRequest(0, 7);
  const decision = decider.decide(request, nowMs);
  const laterMs = nowMs + (waitOf(decision) ?? 0);
  const passed = decision.kind === 'allow' ? decision : decider.decide(request, laterMs);
  expect(passed.kind).toBe('allow');
  return { nowMs: laterMs, reservation: allowedOf(passed).reservation };
}

describe('the retry delay from a strict limit', () => {
  it('is sufficient for a single caller, even when unsent calls are refunded', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 10 }),
        fc.array(
          fc.record({ elapsedMs: fc.nat({ max: 300 }), unsent: fc.option(fc.nat(), { nil: undefined }) }),
          { maxLength: 60 },
        ),
        (limit, past) => {
          const decider = createDecider([strictRule('Requests', limit)]);
          const open: number[] = [];
          let nowMs = 0;
          for (const { elapsedMs, unsent } of past) {
            const passed = expectToPass(decider, nowMs + elapsedMs);
            open.push(passed.reservation);
            nowMs = passed.nowMs;
            const ended = unsent === undefined ? [] : open.splice(unsent % open.length, 1);
            for (const one of ended) decider.settle(one, amounts({}), nowMs);
          }
        },
      ),
      { numRuns: 300 },
    );
  });
});
