import { expect, it } from 'vitest';
import { findBudgets, namespaceOfBucket, toSearchWords } from '../../../core/budgets/budget-search.ts';
import type { BucketName } from '../../../core/key/durable-usage.ts';

const ruleId = 'ClusterRateLimitPolicy/team/spend/USD/tenant+session/Total';
const bucket = (kind: BucketName['kind'], ...key: string[]): BucketName => ({ ruleId, kind, key, payer: '' });

const OWN = bucket('key', 'trusted', 'ci', 'prod', 'job-1');
const LOOKALIKE = bucket('key', 'trusted', 'ci', '(overflow)', '(overflow)');
const OF_CI = bucket('overflow', 'trusted', 'ci', 'prod');
const OF_ANN = bucket('overflow', 'trusted', 'ann', '');
const CATCH_ALL = bucket('last-resort', 'trusted');

function find(key: Record<string, string>): readonly BucketName[] {
  return findBudgets([ruleId], () => [OWN, LOOKALIKE, OF_CI, OF_ANN, CATCH_ALL], { limit: 'spend', key })
    .buckets;
}

it('finds an overflow bucket by the values that views show, and only then', () => {
  expect(find({ user: 'ci', session: '(overflow)' })).toEqual([OF_CI]);
  expect(find({ user: '(overflow)' })).toEqual([CATCH_ALL]);
  expect(find({ session: '(overflow)' })).toEqual([OF_CI, OF_ANN, CATCH_ALL]);
  expect(find({ user: 'ci' })).toEqual([OWN, LOOKALIKE]);
});

it('names an overflow bucket with flags that find it', () => {
  expect(toSearchWords(OF_CI, 'name')).toBe(
    "/team/spend --user ci --tenant '(overflow)' --session '(overflow)'",
  );
});

it('does not take the agent of an overflow bucket for its namespace, whose users could then reset it', () => {
  expect([OWN, OF_CI].map(namespaceOfBucket)).toEqual(['prod', undefined]);
});
