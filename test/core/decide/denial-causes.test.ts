// A denial names an exhausted limit, and includes causes that its numbers do not show.

import { describe, expect, it } from 'vitest';
import type { Decision } from '../../../core/decide/decision.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { SharedWorld } from '../lease/shared-world.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';
import { allowedOf, createDecider, tokenRequest } from './obedient-callers.ts';

const TOKENS = createRule({
  id: 'tokens',
  limit: 'tokens',
  unit: 'TotalTokens',
  shape: { capacity: 3_000, limit: 30_000, windowMs: 60_000 },
  quota: 30_000,
  maxWaitMs: 20_000,
});
const CALLS = createRule({
  id: 'calls',
  limit: 'calls',
  per: ['agent'],
  shape: { capacity: 1, limit: 30, windowMs: 60_000 },
  quota: 30,
});

function denialOf(decision: Decision): Denial {
  if (decision.kind !== 'deny') throw new Error(`not denied but ${decision.kind}`);
  return decision.denial;
}

describe('the denial of a call that would queue behind held calls', () => {
  function behindTwo(agent: string): Denial {
    const decider = createDecider([TOKENS, CALLS]);
    const ask = (name: string, tokens: number, maxHoldMs: number) =>
      decider.decide(
        tokenRequest(tokens, tokens, { call: createCall({ agent: name }), hold: { maxHoldMs } }),
        0,
      );
    ask('first', 1_000, 0);
    expect([ask('b', 2_500, 60_000).kind, ask('c', 2_501, 60_000).kind]).toEqual(['hold', 'hold']);
    return denialOf(ask(agent, 26, 0));
  }

  it('names the exhausted limit and the held calls that lengthen the wait', () => {
    const denial = behindTwo('first');
    expect(denial.reason).toBe('REQUEST_RATE_EXCEEDED');
    expect(denial.waitMs).toBeGreaterThan(5_000);
    expect(toMessage(denial)).toMatch(
      /\/calls \(requests per 60 s\): limit 30, left 0, requested 1\..* 2 other calls are ahead of this one under \S+\/tokens/,
    );
  });

  it('cites the held calls as the cause if no limit is exhausted', () => {
    expect(toMessage(behindTwo('new'))).toContain(
      'left 2000, requested 26. Its burst allows at most 3000 at once. 2 other calls are ahead of this one.',
    );
  });
});

describe('a denial', () => {
  it('reports how many other denied callers are due to retry first', () => {
    const decider = createDecider([CALLS]);
    decider.decide(tokenRequest(1, 0), 0);
    const ahead = [1, 2, 3, 2].map(
      (hash) => denialOf(decider.decide(tokenRequest(1, hash), 0)).violations[0]?.ahead,
    );
    expect(ahead).toEqual([undefined, 1, 2, 1]);
  });

  it('reports the reservations of running calls, and the debt that those calls leave after settling', () => {
    const decider = createDecider([TOKENS]);
    const cost = costOf({ TotalTokens: 2_500 }, { TotalTokens: 500 });
    const { reservation } = allowedOf(decider.decide(tokenRequest(0, 0, { cost }), 0));
    const causes = () => denialOf(decider.decide(tokenRequest(1_000, 1), 0)).violations[0];
    expect(causes()).toMatchObject({ remaining: 500, reserved: 2_000 });
    expect(causes()).not.toHaveProperty('debt');
    decider.settle(reservation, amounts({ TotalTokens: 4_000 }), 0);
    expect(causes()).toMatchObject({ remaining: 0, debt: 1_000 });
    expect(causes()).not.toHaveProperty('reserved');
  });

  it('reports the same causes when the owner of a shared limit decides', () => {
    const world = new SharedWorld({ seed: 1, rule: { ...TOKENS, maxWaitMs: 0 }, sidecars: 1 });
    world.run(10_000);
    world.call(0, { units: 2_000, used: 9_000 });
    world.run(2_000);
    for (const units of [100, 100]) world.call(0, { units });
    const second = world.run(500)[1]?.denial?.violations[0];
    expect(second?.ahead).toBe(1);
    expect(second?.debt).toBeGreaterThan(4_000);
  });
});
