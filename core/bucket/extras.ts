// The extra amounts that people have given to one key of a budget in its running period.

/** One act. `units`: what it added or took back. `kept`: how many of the added units were not taken back since. */
export type ExtraEntry = {
  readonly id: string;
  readonly isReset: boolean;
  readonly atMs: number;
  readonly units: number;
  readonly kept: number;
};

/** Immutable: the same object means the same extras. */
export type Extras = {
  /** All units beyond the limit, and those of them that resets gave. */
  readonly units: number;
  readonly resetUnits: number;
  /** Acts from before this time may have happened without being among the entries. */
  readonly fromMs: number;
  /** The oldest first. */
  readonly entries: readonly ExtraEntry[];
};
