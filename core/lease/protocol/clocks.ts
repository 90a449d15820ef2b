// Timeouts of the protocol. Times in core/lease/ are whole monotonic milliseconds, unless they say "wall".
// Invariant: a sidecar and an owner measure each timeout with their own clocks, and it always ends later at the owner.

/** A grant expires this long after the sidecar sent the newest report that the owner had received. */
export const GRANT_MS = 1_000;

/**
 * A timed lease of an earlier version expires this long after the sidecar sent the newest report that the owner had
 * received. A disconnected sidecar uses the lease for this long, and the units of a dead one are blocked as long.
 */
export const LEASE_MS = 10_000;

/**
 * A disconnected sidecar of an earlier version uses its fallback allowance (`floor`) for this long after its lease
 * expires, under `failureMode: Share`. The allowance of a dead sidecar is blocked as long.
 */
export const OLD_ALLOWANCE_MS = 600_000;

/**
 * The largest relative drift between two clocks: each may be off by 0.1 %. Crystals drift by a tenth of that, and NTP
 * slews by half of it.
 */
export const CLOCK_ERROR = 2e-3;

/**
 * Converts a sidecar's timeout to the owner's. The sidecar measures from sending a report, and the owner from receiving
 * it, which is later.
 */
export function atOwnerMs(ms: number): number {
  return Math.ceil(ms * (1 + CLOCK_ERROR)) + 50;
}

/** A sidecar may still use a grant this long after the owner sent it. */
export const GRANT_MEMORY_MS = atOwnerMs(GRANT_MS);

/** A fallback allowance may still be in use this long after its lease expired at the owner. */
const OLD_ALLOWANCE_MEMORY_MS = atOwnerMs(OLD_ALLOWANCE_MS);

/** This long after a sidecar was last seen, both its timed leases and their fallback allowances have expired. */
export const LEASE_MEMORY_MS = atOwnerMs(LEASE_MS) + OLD_ALLOWANCE_MEMORY_MS;
