// The constants on which "a shared limit is never exceeded" depends. Owners and sidecars of all versions rely on each
// other's values, so changing one changes the protocol. Constants that only affect speed, fairness or how fully a limit
// is used are in owner/tuning.ts and sidecar/tuning.ts. Times are integer monotonic milliseconds.

// ---- Clocks. Each end measures a timeout with its own clock. A grant must expire later at the owner. ----

/** The largest drift between two clocks: 0.1 % each. Crystals drift by a tenth of that, and NTP slews by half of it. */
const CLOCK_DRIFT = 2e-3;

/** Covers the rounding of both clocks, and the time from a sidecar's check of a timeout to its call. */
const CLOCK_MARGIN_MS = 50;

/**
 * Converts a sidecar's timeout to the owner's. The sidecar measures from sending a report, and the owner from receiving
 * it, which is later.
 */
export function atOwnerMs(ms: number): number {
  return Math.ceil(ms * (1 + CLOCK_DRIFT)) + CLOCK_MARGIN_MS;
}

// ---- Grants ----

/** A grant expires this long after the sidecar sent the newest report that the owner had received. */
export const GRANT_MS = 1_000;

/** A sidecar may still use a grant this long after the owner sent it. So a new owner waits this long. */
export const GRANT_MEMORY_MS = atOwnerMs(GRANT_MS);

/** A new owner waits this long for sidecars to report their running calls, unless `failureMode` is `Closed`. */
export const REPORT_TIMEOUT_MS = atOwnerMs(10_000);

// ---- Fallback allowances. The owner must set one aside before its sidecar starts to use it. ----

/**
 * The equal allowances of a rate add up to at most this, and so do the usage-based allowances of each key. Together
 * they never exceed the rate. A new owner bounds the allowances of missing sidecars by what is left of each half.
 */
export const HALF_OF_RATE = 0.5;

/** The tolerance for floating-point sums of allowances. */
export const ROUNDING = 1e-9;

/**
 * A reply is valid for the bucket's fill time, clamped to [MIN_VALIDITY_MS, MAX_VALIDITY_MS], or for IDLE_VALIDITY_MS
 * if the sidecar is idle. The sidecar uses its allowance only after the reply expires. The minimum leaves room for the
 * detection delays below.
 */
export const MIN_VALIDITY_MS = 1_500;
export const MAX_VALIDITY_MS = 10_000;
export const IDLE_VALIDITY_MS = 30_000;

/**
 * The owner considers a sidecar disconnected after this fraction of a reply's validity, which is at least 300 ms before
 * the reply expires.
 */
export const DISCONNECTED_AFTER = 0.8;

/**
 * How often the owner checks for disconnected sidecars, and the length of the intervals into which it groups them. Both
 * delays plus clock drift must fit into the 300 ms margin of DISCONNECTED_AFTER.
 */
export const DISCONNECTION_SWEEP_MS = 150;
export const DISCONNECTION_STEP_MS = 50;

/** A sidecar that is silent for this long is forgotten. So a new owner assumes that no outage lasts longer. */
export const LONGEST_OUTAGE_MS = 86_400_000;

/**
 * A dead sidecar's allowance is charged to every bucket of its limit. If more than this many buckets are tracked, the
 * charge to the remaining ones is not saved immediately. docs/kubernetes/guarantees.md lists that exception.
 */
export const MAX_CHARGED_BUCKETS = 4_096;

// ---- Shares. A new owner, and a restore, assume that missing sidecars hold the most that these allow. ----

/** Sidecars together hold this fraction of the unspent units of a fast rate. */
export const LEASED_FRACTION = 0.9;

/**
 * The lower bound on the leased amount, as a fraction of the burst. It is also the upper bound for a slow rate or a
 * budget.
 */
export const SMALL_LEASED_FRACTION = 0.25;

/** A share is lost if its sidecar dies, so a slow rate leases at most its refill over this time. */
export const LEASED_REFILL_MS = 6 * 3_600_000;

/** A sidecar may hold this multiple of its target share. SLACK × LEASED_FRACTION must not exceed 1. */
export const SLACK = 1.1;

// ---- Budgets. If a connected sidecar dies, the owner takes back the part of its share that is certainly unspent. ----

/** A connected sidecar spends at most this fraction of its share, or one call, before the owner acknowledges it. */
export const UNREPORTED_FRACTION = 1 / 64;

/** The fill time assumed for a budget. It must make a budget a slow limit, whose replies have MAX_VALIDITY_MS. */
export const BUDGET_FILL_MS = 360_000;

/**
 * Once its reply expires, a sidecar can spend its whole share without reporting. That happens 2 s after it is
 * considered disconnected; this margin is those 2 s minus clock drift.
 */
export const BUDGET_MARGIN_MS = 1_900;

/**
 * After a restore, the maximum that sidecars could have leased from a budget stays set aside for at least this long.
 * Sidecars started after the backup are unknown until they connect, and the kubelet may need 90 s to deliver a new CA
 * to them.
 */
export const RESTORE_MARGIN_MS = 120_000;

// ---- Upgrades ----

/** A sidecar of an earlier version uses a timed lease for 10 s, and then its allowance for 10 minutes. */
export const LEASE_MEMORY_MS = atOwnerMs(10_000) + atOwnerMs(600_000);
