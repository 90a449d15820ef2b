// Which part of the shared limits belongs together: all limits of one policy are in one shard, and each shard has one owner.

import { hashString } from '../../common/hash-string.ts';
import { policyLabel } from '../../denial/denial.ts';
import type { LimitRule } from '../../policy/plan.ts';

/** Shards, however many owners there are. Fixed for ever: it is part of where use is saved. */
export const SHARDS = 64;

/** The shard of a rule, 0 to SHARDS - 1. */
export function shardOf({ namespace, policy }: Pick<LimitRule, 'namespace' | 'policy'>): number {
  return (hashString(policyLabel({ namespace, name: policy })) >>> 0) % SHARDS;
}

/**
 * The member that should own a shard: the one with the highest score (rendezvous hashing, Thaler and Ravishankar 1998), so
 * that a member that comes or goes moves only its own shards. Undefined without members.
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
 * The finalizer of MurmurHash3 (Appleby): FNV alone hardly carries the last characters into the high bits, which decide
 * here, so that one member would win nearly all shards.
 */
function scatter(hash: number): number {
  let mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
