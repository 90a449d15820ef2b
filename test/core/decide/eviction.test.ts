// Evicting an idle bucket must not change the estimated waits. Simulations rely on that to sweep rarely.

import { expect, it } from 'vitest';
import { createCall, createRule } from '../sample-rules.ts';
import { allowedOf, createDecider, tokenRequest, waitOf } from './obedient-callers.ts';

const ONE_SLOT = createRule({
  unit: 'Concurrency',
  per: ['session'],
  shape: { capacity: 1, limit: 0, windowMs: 0 },
});

const request = (session: string, hash: number) => tokenRequest(1, hash, { call: createCall({ session }) });

/** The wait that is announced behind a running call of `session`, after one call of "slow" has taken 40 s. */
function waitAfterPause(session: string, sweeps: boolean) {
  const decider = createDecider([ONE_SLOT]);
  decider.settle(allowedOf(decider.decide(request('slow', 1), 0)).reservation, undefined, 40_000);
  if (sweeps) decider.sweep(50_000);
  allowedOf(decider.decide(request(session, 2), 60_000));
  return waitOf(decider.decide(request(session, 3), 60_000));
}

it('remembers how long the calls of an evicted key took', () => {
  expect(waitAfterPause('slow', false)).toBeGreaterThanOrEqual(40_000);
  expect(waitAfterPause('slow', true)).toBe(waitAfterPause('slow', false));
});

it('does not apply that to another key that reuses the bucket', () => {
  expect(waitAfterPause('other', true)).toBe(waitAfterPause('other', false));
  expect(waitAfterPause('other', true)).toBeLessThan(40_000);
});
