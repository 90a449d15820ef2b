// The backoff between attempts to connect to a replica.

const FIRST_MS = 1_000;

/** The longest backoff. It is shorter for a replica that was connected before, so that its sidecars return soon. */
const LONGEST_MS = { known: 5_000, unknown: 15_000 };

/**
 * The milliseconds before the next attempt after `failures` in a row. `chance` is random in [0, 1), so that thousands
 * of sidecars do not reconnect together. The first waits are uniform up to a growing bound ("full jitter", Brooker
 * 2015). After that the sidecars are spread out, and a fixed interval keeps them so.
 */
export function backoffMs(failures: number, chance: number, replica: keyof typeof LONGEST_MS): number {
  const boundMs = FIRST_MS * 2 ** (failures - 1);
  const longestMs = LONGEST_MS[replica];
  return boundMs < longestMs ? Math.floor(chance * boundMs) : longestMs;
}
