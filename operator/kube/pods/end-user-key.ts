// Tells the limit of one end user from a limit that blocks a workload. In a service with many users, some of them are
// always at their limit, which is no reason to alert anybody.

import { type KeyPart, UNKNOWN } from '../../../core/call/call.ts';

/**
 * Whether a key belongs to one user, session or customer. `valueFor` returns the key's value for a part of `per`. Calls
 * that name nobody share one key, which therefore belongs to the workload.
 */
export function isEndUserKey(
  per: readonly KeyPart[],
  valueFor: (part: KeyPart) => string | undefined,
): boolean {
  return per.some(
    (part) => /^(?:user$|session$|claim:|tag:)/.test(part) && (valueFor(part) ?? UNKNOWN) !== UNKNOWN,
  );
}
