// What happens to calls under a shared limit while its owner is unavailable.
//
// `ShardClient` detects the outage, and `ReservingCall` stops waiting for the owner. `ShareFallback` then
// refills the sidecar's bucket from its fallback allowance; `Closed` and `Share` differ only there. The rule of a budget
// always has `failureMode: Closed` (core/policy/plan.ts).

import { isLeasable } from '../../../core/lease/protocol/shared-limit.ts';
import type { ShareHolder } from '../../../core/lease/sidecar/share-holder.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';

/**
 * The effect of an unavailable owner on the calls under `rule`, as the metrics label it.
 * - `part`: this process uses its fallback allowance, or its leased slots.
 * - `unshared`: this process enforces the whole limit by itself.
 * - `refused`: the calls are denied.
 *
 * `shares` are the shares in the rule's shard.
 */
export function effectWithoutOwner(
  rule: LimitRule,
  shares: ShareHolder | undefined,
): 'part' | 'unshared' | 'refused' {
  if (mayEnforceAlone(rule)) return 'unshared';
  return shares?.isOn === true && (isLeasable(rule) || shares.slots.hasLeasedSlots(rule))
    ? 'part'
    : 'refused';
}

/**
 * Whether this process may enforce the full limit locally while the owner is unavailable. A Shadow limit never denies.
 */
export function mayEnforceAlone({ failureMode, shadow }: LimitRule): boolean {
  return failureMode === 'Open' || shadow;
}
