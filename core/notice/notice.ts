// A notice: something that people should know, for as long as it is so. Notices are read off the state of budgets and stops, so
// every process that sees the same state makes the same ones.

/** With the severity of each. The name is that of the alert, and of its section in the runbook. */
export const NOTICE_KINDS = {
  FlyballBudgetWarning: 'info',
  FlyballBudgetUsedUp: 'warning',
  FlyballRunaway: 'warning',
  FlyballRunawayStopped: 'warning',
  FlyballStop: 'info',
} as const;

/** Texts and labels hold names that callers chose, as they came. None holds a prompt, an argument or a key. */
export type Notice = {
  readonly kind: keyof typeof NOTICE_KINDS;
  /** What it is about. With the kind they tell it from all other notices that are active. */
  readonly labels: Readonly<Record<string, string>>;
  /** Tells it from earlier and later notices with the same labels. */
  readonly occasion: string;
  /** What happened. */
  readonly cause: string;
  /** When it is over, and what a person can do. */
  readonly wayOut: string;
  /** By the wall clock; Infinity where it has no end. */
  readonly untilMs: number;
  /** The notices of one group are summed up where they are many. */
  readonly group?: string;
  /** It stands for all of its group. */
  readonly isSummary?: boolean;
  /** What is said when it is over; left out where that is no news. */
  readonly ending?: string;
};

/** How people reach the keeper of budgets and stops: `flyball VERB FLAGS` as a command for them. */
export type ToCommand = (words: string) => string;

/** The same for notices with the same kind and labels. */
export function subjectOf({ kind, labels }: Notice): string {
  return JSON.stringify([kind, labels]);
}

/** The same for the same event, whichever process sees it. */
export function eventOf(notice: Notice): string {
  return JSON.stringify([notice.kind, notice.labels, notice.occasion]);
}
