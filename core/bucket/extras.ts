// The extra amounts that people have given to one key of a budget in its running period.
// Invariant: a value never changes, so the same object means the same extras.

/** One admin action. `units`: what it added or took back. `kept`: the added units that were not taken back since. */
export type ExtraEntry = {
  readonly id: string;
  readonly isReset: boolean;
  readonly atMs: number;
  readonly units: number;
  readonly kept: number;
};

export type Extras = {
  /** All units beyond the limit, and those of them that resets gave. */
  readonly units: number;
  readonly resetUnits: number;
  /** Actions from before this time may have happened without being among the entries. */
  readonly fromMs: number;
  /** The oldest first. */
  readonly entries: readonly ExtraEntry[];
};
