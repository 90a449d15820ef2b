// Maps shared limits to shards, and shards to owners. Invariant: all limits of one policy are in one shard, and every
// process and version computes the same shard.

import { hashString } from '../../common/hash-string.ts';
import { policyLabel } from '../../denial/denial.ts';
import type { LimitRule } from '../../policy/plan.ts';

/**
 * The number of shards, regardless of the number of replicas. It must never change, because saved usage is stored by
 * shard.
 */
export const SHARDS = 64;

/** The shard of a rule, 0 to SHARDS - 1. */
export function shardOf({ namespace, policy }: Pick<LimitRule, 'namespace' | 'policy'>): number {
  return (hashString(policyLabel({ namespace, name: policy })) >>> 0) % SHARDS;
}

/**
 * The member that should own a shard: the one with the highest score (rendezvous hashing, Thaler and Ravishankar 1998).
 * So a member that joins or leaves moves only its own shards. Undefined if there are no members.
 */
export function preferredOwner(shard: number, members: readonly string[]): string | undefined {
  let best: string | undefined;
  let bestScore = -1;
  for (const member of [...members].sort()) {
    const score = scatter(hashString(`${member} ${shard}`));
    if (score > bestScore) [best, bestScore] = [member, score];
  }
  return best;
}

/**
 * The finalizer of MurmurHash3 (Appleby). With FNV alone, the last characters barely affect the high bits, so one
 * member would win nearly all shards.
 */
function scatter(hash: number): number {
  let mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
