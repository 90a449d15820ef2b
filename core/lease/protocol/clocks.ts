// Times that a sidecar and an owner both count, each by its own clock.

/** What is granted must be used within this time after the sending of the newest report that the owner had seen. */
export const GRANT_MS = 1_000;

/**
 * A lease is over so long after the sending of the newest report that the owner had seen. A sidecar that is cut off goes on for
 * so long, and what a dead one held is missing for so long.
 */
export const LEASE_MS = 10_000;

/**
 * A sidecar that is cut off keeps its floor for so long after its lease is over (`failureMode: Share`). That of a dead one is
 * missing for so long.
 */
export const FLOOR_MS = 600_000;

/**
 * By how much two clocks may differ: each may be wrong by a thousandth. Crystals are off by a tenth of that, and NTP slews by
 * half of it.
 */
export const CLOCK_ERROR = 2e-3;

/**
 * How long an owner counts for what lasts `ms` at a sidecar. The sidecar counts from the sending of a report, the owner from
 * its receipt, which is later. So the owner always forgets later.
 */
export function atOwnerMs(ms: number): number {
  return Math.ceil(ms * (1 + CLOCK_ERROR)) + 50;
}

/** So long after a grant was sent it may be used. */
export const GRANT_MEMORY_MS = atOwnerMs(GRANT_MS);

/** So long after a lease is over for its owner its floor may be in use. */
const FLOOR_MEMORY_MS = atOwnerMs(FLOOR_MS);

/** So long after its last word a sidecar can use nothing any more that any owner has lent it: neither a lease nor a floor. */
export const LENT_MEMORY_MS = atOwnerMs(LEASE_MS) + FLOOR_MEMORY_MS;
