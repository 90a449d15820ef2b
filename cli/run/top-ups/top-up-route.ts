// How a person can top up the budgets of a run.

/** The information that `flyball budget` needs to top up a run's budgets. */
export type TopUpRoute = {
  /** The flags that `flyball budget` needs to find the budgets. */
  readonly flags: string;
  /** Whether the run accepts a confirmation code. If not, a top-up must wait until the run ends. */
  readonly canConfirm: boolean;
};
