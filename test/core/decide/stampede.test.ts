// A thousand agents start in the same second, under a limit of a hundred calls a second that sets no `maxWait`.

import { describe, expect, it } from 'vitest';
import type { HoldPolicy } from '../../../core/chain/hold-policy.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { HeldCall } from '../../../core/queue/hold-queue.ts';
import { mostInASecond } from '../../../examples/crowd/busiest-second.ts';
import { Agenda } from '../lease/agenda.ts';
import { createCall, createRule } from '../sample-rules.ts';
import { createDecider, tokenRequest } from './obedient-callers.ts';

const AGENTS = 1_000;
const RULE = createRule({
  shape: { capacity: 1, limit: 100, windowMs: 1_000 },
  maxWaitMs: 2_000,
  maxEndWaitMs: 60_000,
});

/** When calls were allowed, and how many were denied. Denied callers retry on time. */
function stampede(client: Partial<HoldPolicy>) {
  const decider = createDecider([RULE]);
  const agenda = new Agenda();
  const held = new Map<HeldCall, number>();
  const seen = { allowedMs: [] as number[], denials: 0 };
  const next = (agent: number, decision: Decision): void => {
    if (decision.kind === 'hold') held.set(decision.held, agent);
    if (decision.kind === 'allow') seen.allowedMs.push(agenda.nowMs);
    if (decision.kind !== 'deny') return;
    seen.denials += 1;
    agenda.at(agenda.nowMs + decision.denial.waitMs, () => call(agent));
  };
  const call = (agent: number): void => {
    const given = { call: createCall({ agent: `a${agent}` }), hold: { maxHoldMs: 60_000, ...client } };
    next(agent, decider.decide(tokenRequest(1, agent, given), agenda.nowMs));
  };
  for (let agent = 0; agent < AGENTS; agent++) agenda.at(agent, () => call(agent));
  while (agenda.nowMs < 15_000) {
    for (const woken of decider.wake(agenda.nowMs)) next(held.get(woken.held) ?? -1, woken.decision);
    agenda.run(1);
  }
  return seen;
}

describe('a thousand agents that start in the same second', () => {
  it('are held, never denied, and finish in 10 s if they send a deadline', () => {
    const { allowedMs, denials } = stampede({ hasKnownTimeout: true, prefersHold: true });
    expect(denials).toBe(0);
    expect(allowedMs).toHaveLength(AGENTS);
    expect(allowedMs.at(-1)).toBeLessThanOrEqual(10_000);
    expect(mostInASecond(allowedMs)).toBe(100);
  });

  it('finish in 15 s if they send no deadline and retry on time', () => {
    const { allowedMs, denials } = stampede({});
    expect(denials).toBeGreaterThan(0);
    expect(allowedMs).toHaveLength(AGENTS);
    expect(mostInASecond(allowedMs)).toBe(100);
  });
});
