// Denials that no policy causes and every front end knows.

import { hashString } from '../../core/common/hash-string.ts';
import { unavailable } from '../../core/decide/deny.ts';
import type { Reason, Refusal } from '../../core/denial/denial.ts';

/** Input that cannot be read or governed. */
export function malformed(detail: string): Refusal {
  return refusal('INVALID', 'MALFORMED_REQUEST', detail);
}

/** Who is calling is missing or contradictory. */
export function identityInvalid(detail: string): Refusal {
  return refusal('UNAUTHENTICATED', 'IDENTITY_INVALID', detail);
}

/** The process is stopping. Callers on different connections are told different waits. */
export function stopping(connectionId: number): Refusal {
  return unavailable('SHUTTING_DOWN', hashString(String(connectionId)), 'The sidecar is stopping.');
}

/** A denial without limits, and without a wait. */
export function refusal(denyClass: Refusal['class'], reason: Reason, detail: string): Refusal {
  return { class: denyClass, reason, waitMs: 0, violations: [], detail };
}
