// Session limits charge only the call that starts a session. They do not charge later calls while the session is
// active.

import type { BucketTable } from '../bucket/bucket-table.ts';
import { NOTHING } from '../call/cost.ts';
import type { Chain } from './chain.ts';

/** Returns the chain for a call in this session. A limit charges nothing if it already counts the session as active. */
export function chainOfSession(chain: Chain, session: string, buckets: BucketTable, nowMs: number): Chain {
  const active = chain.sessions.filter((at) =>
    buckets.sessionsOf(chain.rows[at] as number)?.has(session, nowMs),
  );
  if (active.length === 0) return chain;
  const chargeAt = chain.chargeAt.slice();
  for (const at of active) chargeAt[at] = NOTHING;
  return { ...chain, chargeAt };
}

/** Marks the session of an allowed call as active. Shadow rules that would have denied the call are skipped. */
export function addSession(
  chain: Chain,
  session: string,
  buckets: BucketTable,
  { nowMs, shadowed }: { readonly nowMs: number; readonly shadowed: readonly number[] },
): void {
  for (const at of chain.sessions) {
    if (!shadowed.includes(at)) buckets.sessionsOf(chain.rows[at] as number)?.add(session, nowMs);
  }
}
