// What a call needs from a sidecar's share.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Margins } from '../../bucket/margins.ts';
import type { CallCost } from '../../call/cost.ts';
import { chargeAtOf, knownAtOf } from '../../chain/chain.ts';
import type { LimitRule } from '../../policy/plan.ts';

/** The units that a call reserves, and what it may cost in addition under a budget that keeps margins. */
export type CallNeed = { readonly units: number; readonly margin: number };

/** What a new call needs from the share of this bucket. */
export function needOf(
  margins: Margins,
  { rule, row }: { readonly rule: LimitRule; readonly row: BucketIndex },
  cost: CallCost,
): CallNeed {
  return { units: unitsOf(rule, cost), margin: margins.neededFor(row, rule, cost) };
}

/** The units that a call reserves from a share. */
export function unitsOf(rule: LimitRule, cost: CallCost): number {
  const charged = cost[chargeAtOf(rule)] as number;
  // The engine caps the charge at the bucket's capacity, unless the call can never fit.
  return charged <= rule.shape.capacity
    ? charged
    : Math.max(rule.shape.capacity, cost[knownAtOf(rule)] as number);
}
