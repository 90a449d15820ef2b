// The top-ups granted to one key of a budget in its current period.
// Invariant: values are immutable, so they can be compared by identity.

/**
 * One admin action. `units` is the amount added or revoked. `kept` is the part of the added amount that has not been
 * revoked.
 */
export type ExtraEntry = {
  readonly id: string;
  readonly isReset: boolean;
  readonly atMs: number;
  readonly units: number;
  readonly kept: number;
};

export type Extras = {
  /** The total units above the limit, and the portion granted by resets. */
  readonly units: number;
  readonly resetUnits: number;
  /** Actions before this time may be missing from `entries`. */
  readonly fromMs: number;
  /** Ordered oldest first. */
  readonly entries: readonly ExtraEntry[];
};

/** The units that were added since the last reset, or in the whole period if there was no reset. */
export function topUpsOf(extras: Extras | undefined): number {
  if (extras === undefined || extras.resetUnits === 0) return extras?.units ?? 0;
  return extras.entries.reduce((sum, { isReset, kept }) => (isReset && kept > 0 ? 0 : sum + kept), 0);
}
