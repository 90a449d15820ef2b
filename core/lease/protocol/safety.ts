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
 * How long a reply is valid: the bucket's fill time within the first two bounds, or the third for an idle sidecar. The
 * sidecar uses its allowance only after that. The lower bound leaves room for the delays below.
 */
export const MIN_VALIDITY_MS = 1_500;
export const MAX_VALIDITY_MS = 10_000;
export const IDLE_VALIDITY_MS = 30_000;

/** The owner counts a sidecar as disconnected after this fraction of the validity: at least 300 ms before it is over. */
export const DISCONNECTED_AFTER = 0.8;

/**
 * The owner looks for disconnected sidecars this often, and groups them in steps of this length. Both delays and the
 * clock drift must fit into those 300 ms.
 */
export const DISCONNECTION_SWEEP_MS = 150;
export const DISCONNECTION_STEP_MS = 50;

/** A sidecar that is silent for this long is forgotten. So a new owner assumes that no outage lasts longer. */
export const LONGEST_OUTAGE_MS = 86_400_000;

/**
 * A dead sidecar's allowance is charged to every bucket of its limit. Above this number of tracked buckets, the charge
 * of the others is not saved immediately. docs/kubernetes/guarantees.md lists that exception.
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

/** A share is lost with its sidecar, so a slow rate leases only what refills in this time. */
export const LEASED_REFILL_MS = 6 * 3_600_000;

/** A sidecar may hold this multiple of its target share. SLACK × LEASED_FRACTION must not exceed 1. */
export const SLACK = 1.1;

// ---- Budgets. If a connected sidecar dies, the owner takes back the part of its share that is certainly unspent. ----

/** A connected sidecar spends at most this fraction of its share, or one call, before the owner acknowledges it. */
export const UNREPORTED_FRACTION = 1 / 64;

/** The fill time assumed for a budget. It must make a budget a slow limit, whose replies have MAX_VALIDITY_MS. */
export const BUDGET_FILL_MS = 360_000;

/**
 * A sidecar spends its whole share unreported once its reply has expired. That is 2 s after it counts as disconnected,
 * of which this much remains after clock drift.
 */
export const BUDGET_MARGIN_MS = 1_900;

/**
 * After a restore, the most that sidecars may hold of a budget stays set aside at least this long. Those that started
 * after the backup are unknown until they connect, and the kubelet may need 90 s to deliver a new CA to them.
 */
export const RESTORE_MARGIN_MS = 120_000;

// ---- Upgrades ----

/** A sidecar of an earlier version uses a timed lease for 10 s, and then its allowance for 10 minutes. */
export const LEASE_MEMORY_MS = atOwnerMs(10_000) + atOwnerMs(600_000);
