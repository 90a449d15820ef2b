// How much one sidecar keeps of what callers can make many of.

import type { DeciderBounds } from '../core/decide/decider.ts';

/** docs/threat-model.md says what these come to in memory. */
export const DECIDER_BOUNDS: DeciderBounds = {
  maxBuckets: 163_840,
  maxKeysPerAgent: 131_072,
  maxChains: 4_096,
  spreads: true,
};
