// Listing keys must be fast: it blocks the event loop, and views, metrics and notices all do it.

import { expect, it } from 'vitest';
import { allowedOf, createDecider, tokenRequest } from '../decide/obedient-callers.ts';
import { planned } from '../decide/planned-sessions.ts';
import { amounts, costOf, createCall } from '../sample-rules.ts';

const KEYS = 500;

/** A budget of 100 tokens for each of `KEYS` agents, which have one open call each. */
function createKeys(tokensOf: (key: number) => number) {
  const { rules } = planned(
    '{limits: [{name: day, unit: TotalTokens, per: [agent], budget: {limit: 100, period: Day}, warnAt: [80]}]}',
  );
  const decider = createDecider(rules);
  decider.setWallClock(0, 0);
  const reserve = (key: number, tokens: number) => {
    const given = { call: createCall({ agent: `a${key}` }), cost: costOf({ TotalTokens: tokens }, {}) };
    return allowedOf(decider.decide(tokenRequest(tokens, key, given), 0));
  };
  return {
    decider,
    reserve,
    calls: Array.from({ length: KEYS }, (_, key) => reserve(key, tokensOf(key))),
    list: () => rules.flatMap((rule) => [...decider.statusesByKey(rule, 0)]),
  };
}

it.each([
  ['below', 10],
  ['above', 90],
])('lists keys %s their warning level without scanning all open calls for each key', (_, tokens) => {
  const { calls, list } = createKeys(() => tokens);
  let reads = 0;
  for (const { chain } of calls) {
    const { rows } = chain;
    const get = () => {
      reads += 1;
      return rows;
    };
    Object.defineProperty(chain, 'rows', { get });
  }
  expect(list()).toHaveLength(KEYS);
  expect(reads / calls.length).toBeGreaterThanOrEqual(1);
  expect(reads / calls.length).toBeLessThan(25);
});

it("lists each key's open reservations as calls start and end", () => {
  const { decider, reserve, list } = createKeys((key) => 1 + (key % 50));
  const expected = Array.from({ length: KEYS }, (_, key) => 1 + (key % 50));
  const reserved = () => list().map(({ budget }) => budget?.reserved);
  expect(reserved()).toEqual(expected);
  const second = reserve(KEYS - 1, 7);
  expect(reserved()).toEqual(expected.with(-1, 57));
  decider.settle(second.reservation, amounts({ TotalTokens: 7 }), 0);
  expect(reserved()).toEqual(expected);
});
