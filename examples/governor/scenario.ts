// The scenario of `make demo-governor`, the same with and without Flyball. Times count from its start.

export const FRAUD = 'fraud-detection';
export const MEMES = 'meme-generator';
export const AGENTS = [FRAUD, MEMES] as const;
export type Agent = (typeof AGENTS)[number];

/** The mean duration of a query, and the number of queries that a healthy database runs concurrently. */
export const QUERY_MS = 200;
export const WORKERS = 20;

/** An agent abandons a job if its responses have not started within this time. */
export const PATIENCE_MS = 2_000;

export type Phase = {
  /** The name of the phase, in one or two words. */
  readonly name: string;
  readonly event: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly jobsPerS: Readonly<Record<Agent, number>>;
  /** The number of database workers. */
  readonly workers: number;
};

const USUAL = { jobsPerS: { [FRAUD]: 25, [MEMES]: 50 }, workers: WORKERS };

function after(
  before: Pick<Phase, 'toMs'>,
  seconds: number,
  phase: Pick<Phase, 'name' | 'event'> & Partial<Phase>,
): Phase {
  return { ...USUAL, ...phase, fromMs: before.toMs, toMs: before.toMs + 1_000 * seconds };
}

export const ALONE = after({ toMs: 0 }, 8, {
  name: 'alone',
  event: `${FRAUD} (Critical) works alone`,
  jobsPerS: { ...USUAL.jobsPerS, [MEMES]: 0 },
});
const BOTH = after(ALONE, 7, {
  name: 'both',
  event: `${MEMES} (Background) joins; there is enough for both`,
});
export const WEAK = after(BOTH, 26, {
  name: 'database at 40 %',
  event: 'the database loses 60 % of its capacity',
  workers: 0.4 * WORKERS,
});
export const RECOVERED = after(WEAK, 18, { name: 'recovered', event: 'the database recovers' });
export const RUSH = after(RECOVERED, 10, {
  name: 'rush',
  event: `${MEMES} wants three times as much`,
  jobsPerS: { ...USUAL.jobsPerS, [MEMES]: 3 * USUAL.jobsPerS[MEMES] },
});
export const LOOP = after(RUSH, 11, {
  name: 'loop',
  event: `the rush is over; a conversation of ${MEMES} begins to loop`,
});
export const STOPPED = after(LOOP, 4, {
  name: 'stop',
  event: `a person runs: flyball stop --agent ${MEMES} --control URL`,
});

export const PHASES: readonly Phase[] = [ALONE, BOTH, WEAK, RECOVERED, RUSH, LOOP, STOPPED];
export const END_MS = STOPPED.toMs;

/** Returns the number of queries per second that the database can serve. */
export function capacityOf({ workers }: Phase): number {
  return (1_000 * workers) / QUERY_MS;
}
