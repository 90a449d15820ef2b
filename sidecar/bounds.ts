// How much one sidecar keeps of what callers can make many of.

/** docs/threat-model.md says what these come to in memory. */
export const DECIDER_BOUNDS = {
  maxBuckets: 163_840,
  maxKeysPerAgent: 131_072,
  maxChains: 4_096,
  spreads: true,
} as const;
