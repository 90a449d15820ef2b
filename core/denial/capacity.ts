// The denial for a call that Flyball itself has no capacity for, whatever the policies allow.

import type { Denial, DenyClass, Reason } from './denial.ts';
import { jitteredWaitMs } from './retry-after.ts';

/** The class of each reason. It determines the HTTP status and the gRPC code, which must not change. */
const CLASSES = {
  TOO_MANY_CALLS: 'THROTTLED',
  TOO_MANY_RESERVATIONS: 'THROTTLED',
  TOO_MANY_WATCHERS: 'THROTTLED',
  TOO_MANY_TASKS: 'THROTTLED',
  TASKS_UNAVAILABLE: 'UNAVAILABLE',
  TOO_MUCH_HELD: 'UNAVAILABLE',
  APPROVAL_UNAVAILABLE: 'UNAVAILABLE',
} as const satisfies Partial<Record<Reason, DenyClass>>;

export type CapacityReason = keyof typeof CLASSES;

/** The reasons that an internal bound can cause. */
export const CAPACITY_REASONS: readonly CapacityReason[] = Object.keys(CLASSES) as CapacityReason[];

/** A denial at an internal bound. */
export type CapacityDenial = Denial & { readonly reason: CapacityReason };

/** Whether an internal bound can cause a denial with this reason. */
export function isCapacityReason(reason: Reason): reason is CapacityReason {
  return reason in CLASSES;
}

/**
 * Denies a call at an internal bound. `jitter` selects the wait, and must be uniformly distributed over 32 bits. `detail`
 * names the bound and the fix.
 */
export function denyAtCapacity(reason: CapacityReason, jitter: number, detail = ''): CapacityDenial {
  return { class: CLASSES[reason], reason, waitMs: jitteredWaitMs(jitter), violations: [], detail };
}
