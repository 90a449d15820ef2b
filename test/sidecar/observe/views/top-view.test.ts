import { describe, expect, it } from 'vitest';
import type { KeyStatus } from '../../../../core/view/limit-status.ts';
import { toAllLimits } from '../../../../core/view/limit-view.ts';
import { toAgentViews } from '../../../../sidecar/observe/views/top-view.ts';
import { createRule } from '../../../core/sample-rules.ts';

const RULE = createRule({ per: ['user'], shape: { capacity: 10, limit: 10, windowMs: 60_000 } });

function entry(user: string, usedPercent: number, verifiedUser?: string): KeyStatus {
  const status = { rule: RULE, remaining: 10 - usedPercent / 10, usedPercent, resetMs: 0 };
  const trust = verifiedUser === undefined ? 'claimed' : 'trusted';
  return { key: [user], trust, verifiedUser, isOverflow: false, status, usedPerS: 0 };
}

function limitsOf(entries: readonly KeyStatus[]) {
  return toAllLimits({ revision: 1, rules: [RULE], statusesByKey: () => entries });
}

describe('the limits in the top view', () => {
  it('distinguish the key of a verified user from that of an unverified one', () => {
    const { limits } = limitsOf([entry('ann', 10), entry('ann', 40, 'ann')]);
    expect(limits.map(({ key, usedPercent, verifiedUser }) => [key.user, usedPercent, verifiedUser])).toEqual(
      [
        ['ann', 40, 'ann'],
        ['ann', 10, undefined],
      ],
    );
  });

  it('are truncated to the 500 with the highest usage, with a count of those omitted', () => {
    const { limits, omittedKeys } = limitsOf(Array.from({ length: 600 }, (_, i) => entry(`u${i}`, i % 101)));
    expect([limits.length, omittedKeys, limits[0]?.usedPercent]).toEqual([500, 100, 100]);
    expect(limits.at(-1)?.usedPercent).toBeGreaterThan(10);
  });

  it('show an unused limit once, with its full amount remaining and no key', () => {
    expect(limitsOf([]).limits).toMatchObject([{ limit: 'limit', key: {}, remaining: 10, usedPercent: 0 }]);
  });
});

describe('the agents in the top view', () => {
  it('include past and active callers, with totals across models', () => {
    const row = { upstream: 'openai', heldMs: 5, held: 1, refusals: {}, inputTokens: 10, outputTokens: 2 };
    const use = { ...row, admitted: 3, refused: 1, wouldRefuse: 0, spendMicros: 7 };
    const views = toAgentViews(
      [
        { ...use, agent: 'b', subject: 'm1' },
        { ...use, agent: 'b', subject: 'm2' },
      ],
      new Map([['a', { open: 2, held: 1 }]]),
    );
    const idle = { held: 0, refused: 0, wouldRefuse: 0, inputTokens: 0, outputTokens: 0, spendMicros: 0 };
    expect(views).toEqual([
      { agent: 'a', openCalls: 2, heldNow: 1, admitted: 0, ...idle },
      {
        agent: 'b',
        openCalls: 0,
        heldNow: 0,
        admitted: 6,
        held: 2,
        refused: 2,
        wouldRefuse: 0,
        inputTokens: 20,
        outputTokens: 4,
        spendMicros: 14,
      },
    ]);
  });
});
