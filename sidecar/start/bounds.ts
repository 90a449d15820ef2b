// Memory bounds of one sidecar for the things that callers can create in any number.

/** docs/reference/control-plane.md#bounds-on-keys-and-buffers lists the total memory that these bounds allow. */
export const DECIDER_BOUNDS = {
  maxBuckets: 163_840,
  maxKeysPerAgent: 131_072,
  maxChains: 4_096,
} as const;
