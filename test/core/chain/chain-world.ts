// Chains over buckets that are never pinned.

import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { ChainCache } from '../../../core/chain/chain-cache.ts';
import { KeyTable } from '../../../core/key/key-table.ts';
import type { LimitRule, ToolRule } from '../../../core/policy/plan.ts';

/** The size of the chain cache. */
export const MAX_CHAINS = 8;

/** Creates a chain cache for these rules. */
export function createChains(
  rules: readonly LimitRule[],
  tools: readonly ToolRule[] = [],
  bounds = { maxBuckets: 1_000, maxKeysPerAgent: 1_000 },
): { readonly buckets: BucketTable; readonly keys: KeyTable; readonly chains: ChainCache } {
  const buckets = new BucketTable();
  const keys = new KeyTable(buckets, bounds, {
    isPinned: () => false,
    made: () => undefined,
    forget: () => undefined,
    reshaped: () => undefined,
  });
  keys.apply(rules, 0);
  const chains = new ChainCache(keys, MAX_CHAINS);
  chains.apply({ revision: 1, rules, tools });
  return { buckets, keys, chains };
}
