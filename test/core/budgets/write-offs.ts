// Sample write-offs.

import type { WriteOff } from '../../../core/budgets/write-off.ts';

/** A write-off of one cent for an agent, in the budget `NAMESPACE/money/each`. `more` overrides its fields. */
export function writeOffOf(
  id: string,
  {
    namespace = 'team',
    agent = id,
    ...more
  }: Partial<WriteOff['act']> & { namespace?: string; agent?: string } = {},
): WriteOff {
  const ruleId = `RateLimitPolicy/${namespace}/money/each/USD/agent/Total`;
  return {
    act: {
      kind: 'write-off',
      id,
      cause: 'owner-change',
      bucket: { ruleId, kind: 'key', key: ['trusted', '', agent], payer: '' },
      by: 'flyball',
      reason: 'the owner changed',
      atMs: 0,
      periodEndMs: Number.MAX_SAFE_INTEGER,
      ...more,
    },
    result: { outcome: 'done', units: 10_000, limit: 9e6, extra: 0, spent: 10_000, left: 9e6 - 10_000 },
  };
}
