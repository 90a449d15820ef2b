// Which bucket a session uses under `per: [session]`.

import { expect, it } from 'vitest';
import type { Call } from '../../../core/call/call.ts';
import { createRequestCost } from '../../../core/call/cost.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { planShard } from '../../../core/lease/owner/shard-rules.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { PolicySet } from '../../../core/policy/plan.ts';
import { createCall } from '../sample-rules.ts';
import { BOUNDS, planned, policyWith } from './planned-sessions.ts';

const specOf = (per: string): string =>
  `{limits: [{name: three, per: [${per}], unit: Requests, budget: {limit: 3, period: Total}}]}`;

const atOwner = (per = 'session'): PolicySet =>
  planShard([policyWith(specOf(per))], shardOf({ namespace: 'default', policy: 'test' }), 1);

function start(policySet: PolicySet, saved: readonly UsageRecord[] = []) {
  const decider = new Decider(BOUNDS, { saved });
  decider.apply(policySet, 0);
  /** Makes the calls and returns how many were allowed. */
  const spend = (given: Partial<Call> = {}, calls = 4): number => {
    const request = {
      call: createCall(given),
      cost: createRequestCost(),
      hold: { maxHoldMs: 0 },
      callerHash: () => 0,
    };
    return Array.from({ length: calls }).filter(() => {
      const decision = decider.decide({ ...request, metering: 'complete' }, 0);
      return decision.kind === 'allow' && decider.settle(decision.reservation, undefined, 0);
    }).length;
  };
  return { spend, save: () => decider.durable?.exact(0)?.records ?? [] };
}

it.each([
  ['session', 0],
  ['pod, session', 3],
])('with per: [%s], another pod that reuses an exhausted session id gets %d calls', (per, calls) => {
  const { spend } = start(atOwner(per));
  expect([spend(), spend({ pod: 'other' })]).toEqual([3, calls]);
});

it("other callers cannot consume a verified user's session limit by sending the same session id", () => {
  const { spend } = start(atOwner());
  expect([spend(), spend({ user: 'ann', userVerified: true })]).toEqual([3, 3]);
});

it('a later run on the same machine continues the same session, even under another agent name', () => {
  const first = start(planned(specOf('session')));
  first.spend({}, 2);
  expect(start(planned(specOf('session')), first.save()).spend({ pod: 'later', agent: 'b' })).toBe(1);
});
