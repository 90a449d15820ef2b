import { expect, it } from 'vitest';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { KeyStatus } from '../../../core/view/limit-status.ts';
import { toFullestLimits } from '../../../core/view/limit-view.ts';
import { createRule } from '../sample-rules.ts';

const shape = { capacity: 100, limit: 100, windowMs: 60_000 };

/** The percentage that each user has used, by limit. */
const USE = new Map<LimitRule, readonly number[]>([
  [createRule({ policy: 'crowd', limit: 'calls', per: ['user'], shape }), Array(5_000).fill(99)],
  [createRule({ policy: 'quiet', limit: 'calls', per: ['user'], shape }), [5, 10]],
  [createRule({ policy: 'quiet', limit: 'spend', per: ['user'], shape }), [7, 30, 2]],
  [createRule({ policy: 'unused', limit: 'calls', per: ['user'], shape }), []],
]);

function statusesByKey(rule: LimitRule): KeyStatus[] {
  return (USE.get(rule) ?? []).map((usedPercent, at) => ({
    key: [`user-${at}`],
    trust: 'claimed',
    verifiedUser: undefined,
    isOverflow: false,
    status: { rule, remaining: 100 - usedPercent, usedPercent, resetMs: 0 },
    usedPerS: 0,
  }));
}

it("reports each policy's most utilized limit without user names, even if other policies have thousands of keys with higher usage", () => {
  const { limits } = toFullestLimits({ revision: 1, rules: [...USE.keys()], statusesByKey });
  expect(limits.map(({ policy, limit, usedPercent }) => `${policy} ${limit} ${usedPercent}`)).toEqual([
    'agents/crowd calls 99',
    'agents/quiet spend 30',
    'agents/unused calls 0',
  ]);
  expect(JSON.stringify(limits)).not.toContain('user-');
});
