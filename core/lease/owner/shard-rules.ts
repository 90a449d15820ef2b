// Builds the rules that a shard's owner enforces. The sidecar determines which of them apply to a call. Invariant: the
// rules cover every shared limit in the shard, regardless of selectors, and have the same ids as at the sidecars.

import { isShareable, type PolicySet, toRules, withFallbackRule } from '../../policy/plan.ts';
import type { Policy } from '../../policy/policy.ts';
import { type PriorityRule, priorityRulesOf } from '../../policy/priority.ts';
import { shardOf } from '../protocol/shard.ts';

/** The rules of one shard. */
export function planShard(policies: readonly Policy[], shard: number, revision: number): PolicySet {
  return {
    revision,
    rules: policiesOfShard(policies, shard).flatMap((policy) =>
      policy.limits
        .filter(isShareable)
        .flatMap((limit) => toRules(policy, limit, revision, false))
        .flatMap(withFallbackRule),
    ),
    tools: [],
    priorityRules: divide(policies).priorityRules,
  };
}

/** The policies whose limits are in this shard. */
export function policiesOfShard(policies: readonly Policy[], shard: number): readonly Policy[] {
  return divide(policies).byShard.get(shard) ?? [];
}

type Division = {
  readonly byShard: ReadonlyMap<number, readonly Policy[]>;
  readonly priorityRules: readonly PriorityRule[];
};

/** Cached, because all shards are planned from the same policy list. */
const divisions = new WeakMap<readonly Policy[], Division>();

function divide(policies: readonly Policy[]): Division {
  const division = divisions.get(policies) ?? {
    byShard: Map.groupBy(policies, ({ namespace, name }) => shardOf({ namespace, policy: name })),
    priorityRules: priorityRulesOf(policies),
  };
  divisions.set(policies, division);
  return division;
}
