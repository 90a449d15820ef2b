// Limits on the state that callers can create in one sidecar. These limits bound the sidecar's memory usage.

/** docs/reference/control-plane.md#bounds-on-keys-and-buffers lists the total memory that these bounds allow. */
export const DECIDER_BOUNDS = {
  maxBuckets: 163_840,
  maxKeysPerAgent: 131_072,
  maxChains: 4_096,
} as const;
