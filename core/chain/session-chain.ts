// A limit on sessions asks something of a newcomer alone: the chain of a call whose session is active charges it nothing
// there.

import type { BucketTable } from '../bucket/bucket-table.ts';
import { NOTHING } from '../call/cost.ts';
import type { Chain } from './chain.ts';

/** The chain as it is for a call of this session. */
export function chainOfSession(chain: Chain, session: string, buckets: BucketTable, nowMs: number): Chain {
  const active = chain.sessions.filter((at) =>
    buckets.sessionsOf(chain.slots[at] as number)?.has(session, nowMs),
  );
  if (active.length === 0) return chain;
  const chargeAt = chain.chargeAt.slice();
  for (const at of active) chargeAt[at] = NOTHING;
  return { ...chain, chargeAt };
}

/** A call of this session was admitted: it is active from now on, but for the Shadow rules that would have refused it. */
export function addSession(
  chain: Chain,
  session: string,
  buckets: BucketTable,
  { nowMs, shadowed }: { readonly nowMs: number; readonly shadowed: readonly number[] },
): void {
  for (const at of chain.sessions) {
    if (!shadowed.includes(at)) buckets.sessionsOf(chain.slots[at] as number)?.admit(session, nowMs);
  }
}
