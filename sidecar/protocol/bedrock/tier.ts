// Reads the Converse service tier. Both requests and responses specify it in `serviceTier` and `performanceConfig`.

import { JsonKeyTable } from '../json/json-keys.ts';
import { toTier } from '../tier.ts';

/** The keys inside `serviceTier` and `performanceConfig`. */
export const TIER_KEYS = new JsonKeyTable(['type', 'latency']);

export type TierFields = { [Name in (typeof TIER_KEYS.names)[number]]?: string | undefined };

/** Optimized latency is priced as a service tier, unless the call already specifies a different tier. */
export function tierOf({ type, latency }: TierFields): string | undefined {
  return toTier(type) ?? toTier(latency);
}
