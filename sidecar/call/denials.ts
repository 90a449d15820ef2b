// Denials that all front ends share, and that no policy causes.

import { hashString } from '../../core/common/hash-string.ts';
import { unavailable } from '../../core/decide/deny.ts';
import type { Denial, Reason } from '../../core/denial/denial.ts';

/** Input that cannot be read or governed. */
export function malformed(detail: string): Denial {
  return denial('INVALID', 'MALFORMED_REQUEST', detail);
}

/** The caller's identity is missing or contradictory. */
export function identityInvalid(detail: string): Denial {
  return denial('UNAUTHENTICATED', 'IDENTITY_INVALID', detail);
}

/** The process is shutting down. The wait is jittered by connection. */
export function stopping(connectionId: number): Denial {
  return unavailable('SHUTTING_DOWN', hashString(String(connectionId)), 'The sidecar is stopping.');
}

/** A denial without limits, and without a wait. */
export function denial(denyClass: Denial['class'], reason: Reason, detail: string): Denial {
  return { class: denyClass, reason, waitMs: 0, violations: [], detail };
}
