// Denials that all front ends share. None of them is caused by a policy.

import { hashString } from '../../core/common/hash-string.ts';
import { unavailable } from '../../core/decide/deny.ts';
import type { Denial, Reason } from '../../core/denial/denial.ts';

/** The denial for input that cannot be parsed or governed. */
export function malformed(detail: string): Denial {
  return denial('INVALID', 'MALFORMED_REQUEST', detail);
}

/** The denial for a missing or contradictory caller identity. */
export function identityInvalid(detail: string): Denial {
  return denial('UNAUTHENTICATED', 'IDENTITY_INVALID', detail);
}

/** The denial during shutdown. The retry delay is jittered per connection. */
export function stopping(connectionId: number): Denial {
  return unavailable('SHUTTING_DOWN', hashString(String(connectionId)), 'The sidecar is stopping.');
}

/** The jitter of a retry delay. It is random because a flood may consist of identical calls on one connection. */
export function randomJitter(): number {
  return Math.floor(Math.random() * 2 ** 32);
}

/** The context of a denial that is not recorded as a decision. */
export const UNRECORDED = { decisionId: 'none', attempt: 1 } as const;

/** Builds a denial with no limits and no retry delay. */
export function denial(denyClass: Denial['class'], reason: Reason, detail: string): Denial {
  return { class: denyClass, reason, waitMs: 0, violations: [], detail };
}
