// Passes a request that changes when a cache expires, and moves the end of the cache's record accordingly.
//
// Invariant: the record has no end while the provider may have applied an expiry that the gateway does not know.

import type { JsonObject } from '../../../protocol/json/json.ts';
import { obsoleteMsOf } from './object-fields.ts';
import type { OwnedResponses } from './owned-responses.ts';
import type { Owners } from './owners.ts';

export type CacheExtension = {
  readonly id: string;
  /** The cache's owner. */
  readonly user: string;
  readonly owners: Owners;
  readonly responses: OwnedResponses;
};

/** @throws Problem (as a rejection) if the store is unavailable. The request has not been forwarded then. */
export async function passExtension({ id, user, owners, responses }: CacheExtension): Promise<void> {
  // The store does not return a record's end, so this lookup is what restores it if the provider rejects the change.
  const before = await responses.describeOrRespond(id);
  if (before === undefined) return;
  await owners.claim(id, { user, obsoleteMs: undefined });

  // After a failure the record stays without an end, which shares nothing.
  const endAt = (obsoleteMs: number | undefined) =>
    owners.claim(id, { user, obsoleteMs }).catch(() => undefined);
  const endWith = async (cache: JsonObject): Promise<void> => {
    const obsoleteMs = obsoleteMsOf(cache);
    await endAt(obsoleteMs);
    if (obsoleteMs === undefined) return;
    // That write may have replaced the one for a later change.
    const latest = await responses.describe(id);
    const latestMs = latest === 'gone' ? undefined : obsoleteMsOf(latest);
    if (latestMs !== undefined && latestMs !== obsoleteMs) await endAt(latestMs);
  };
  await responses.passChange((outcome) => {
    // A parallel change may have given the record an end in the meantime.
    if (outcome === 'unknown') return endAt(undefined);
    return endWith(outcome === 'rejected' ? before : outcome);
  });
}
