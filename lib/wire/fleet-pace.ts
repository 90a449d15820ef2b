// How the sidecars of a large fleet pace themselves, given `Owners.sidecars`. If all of them reconnected at once or
// repeated their reports every second, a replica that fell behind would never catch up.

/** Sidecars spread their connections over this time in a fleet of any size. */
export const CONNECT_JITTER_MS = 1_000;

/** Per millisecond, a replica accepts this many connections and repeated reports with a fraction of its core. */
const CONNECTIONS_PER_MS = 0.2;
const REPEATS_PER_MS = 1;

/** The window for the most connections that a replica accepts. */
export const MAX_CONNECT_WINDOW_MS = 100_000;

/** A third of the time for which a reply about a large fleet's budget is valid. */
export const MAX_REPEAT_PAUSE_MS = 10_000;

/**
 * The time over which sidecars spread their connections to a replica that owns no shard yet. It is 0 if the usual
 * jitter is enough.
 */
export function connectWindowMs(sidecars: number): number {
  const windowMs = Math.min(MAX_CONNECT_WINDOW_MS, sidecars / CONNECTIONS_PER_MS);
  return windowMs > CONNECT_JITTER_MS ? windowMs : 0;
}

/** How long a sidecar waits for the reply to a report about budgets before it reports again. */
export function repeatPauseMs(sidecars: number): number {
  return Math.min(MAX_REPEAT_PAUSE_MS, sidecars / REPEATS_PER_MS);
}
