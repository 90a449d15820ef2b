// Tests many unverified users of one busy agent: each has separate limits, and their memory usage is bounded.

import { expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { DECIDER_BOUNDS } from '../../../sidecar/start/bounds.ts';
import { heapBytes } from '../heap-bytes.ts';
import { costOf, createCall, createRule } from '../sample-rules.ts';

const USERS = 100_000;
const SWEEP_MS = 600_000;

/** See docs/reference/control-plane.md for the memory breakdown. */
const MOST_BYTES = 160 * 2 ** 20;

it(`each of ${USERS} daily users is allowed up to their hourly limit and daily budget`, async ({
  annotate,
}) => {
  const decider = new Decider(DECIDER_BOUNDS, { saved: [] });
  const rules = [
    createRule({ limit: 'hour', per: ['user'], shape: { capacity: 2, limit: 2, windowMs: HOUR_MS } }),
    createRule({
      limit: 'day',
      per: ['user'],
      shape: {
        capacity: 3,
        limit: 3,
        windowMs: BUDGET_WINDOW_MS,
        calendar: { period: 'Day', timeZone: 'UTC' },
      },
    }),
  ];
  decider.apply({ revision: 1, rules, tools: [] }, 0);
  const emptyBytes = heapBytes();
  const cost = costOf({ Requests: 1 });
  const ask = (user: number, nowMs: number): string => {
    const call = createCall({ user: `user-${user}@example.com` });
    const decision = decider.decide(
      { call, cost, metering: 'complete', hold: { maxHoldMs: 0 }, callerHash: () => user },
      nowMs,
    );
    if (decision.kind === 'allow') decider.settle(decision.reservation, undefined, nowMs);
    return decision.kind;
  };
  const answers = new Set<string>();
  let nextSweepMs = 0;
  for (let user = 0; user < USERS; user++) {
    const nowMs = Math.floor((user * (DAY_MS - 1)) / USERS);
    for (; nextSweepMs <= nowMs; nextSweepMs += SWEEP_MS) decider.sweep(nowMs);
    answers.add([ask(user, nowMs), ask(user, nowMs), ask(user, nowMs)].join());
  }
  expect([...answers]).toEqual(['allow,allow,deny']);
  const grownBytes = heapBytes() - emptyBytes;
  const { keys, overflow } = decider.counts;
  await annotate(`${keys.claimed} buckets, ${Math.round(grownBytes / 2 ** 20)} MiB`);
  expect(keys.claimed).toBeGreaterThan(USERS);
  expect(overflow.claimed).toBe(0);
  expect(grownBytes).toBeLessThan(MOST_BYTES);
  expect(ask(0, DAY_MS - 1)).toBe('allow');
  expect(ask(0, DAY_MS - 1)).toBe('deny');
});

it('a denial caused by a shared overflow bucket reports the sharing and the key limit', () => {
  const decider = new Decider({ maxBuckets: 10, maxKeysPerAgent: 2, maxChains: 10 });
  const rule = createRule({ per: ['user'], shape: { capacity: 1, limit: 1, windowMs: HOUR_MS } });
  decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
  const ask = (user: string): string => {
    const [call, cost] = [createCall({ user }), costOf({ Requests: 1 })];
    const decision = decider.decide(
      { call, cost, metering: 'complete', hold: { maxHoldMs: 0 }, callerHash: () => 1 },
      0,
    );
    return decision.kind === 'deny' ? toMessage(decision.denial) : decision.kind;
  };
  expect(['ann', 'ben', 'cem'].map(ask)).toEqual(['allow', 'allow', 'allow']);
  expect(ask('ann')).not.toContain('share one bucket');
  expect(ask('dan')).toContain('some share one bucket');
});
