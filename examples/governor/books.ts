// The records of one run, from the mocks and the agents, and figures per second. None of the data comes from Flyball.

import type { Query } from './database.ts';
import type { Agent } from './scenario.ts';

/**
 * The outcome of a job. `shed`: Flyball denied or aborted one of its calls. `late`: the agent timed out. `failed`: any
 * other error.
 */
export type Outcome = 'done' | 'shed' | 'late' | 'failed';

/** One job, as its agent counted it. */
export type Job = {
  readonly agent: Agent;
  /** The job's scheduled start time. */
  readonly dueMs: number;
  readonly outcome: Outcome;
  /** When the last byte of a response arrived, or a stream ended. Undefined if the job got only a denial. */
  readonly lastByteMs: number | undefined;
};

/** The cumulative bill for the looping conversation at a point in time. */
export type Bill = { readonly atMs: number; readonly calls: number; readonly costMicros: number };

/** The records of one run. Times are relative to the start of the scenario. */
export type Books = {
  readonly jobs: readonly Job[];
  readonly queries: readonly Query[];
  /** The bills, in chronological order. */
  readonly bills: readonly Bill[];
  /**
   * When `flyball stop` was started, and how many responses the model was streaming to the agent then. Undefined
   * without Flyball.
   */
  readonly stop: { readonly atMs: number; readonly openStreams: number } | undefined;
};

/** The same scenario, with and without Flyball. */
export type Runs = { readonly governed: Books; readonly without: Books };

export type Span = { readonly fromMs: number; readonly toMs: number };

/** Splits a span into complete one-second intervals. */
export function secondsOf({ fromMs, toMs }: Span): readonly Span[] {
  const length = Math.floor((toMs - fromMs) / 1_000);
  return Array.from({ length }, (_, i) => ({ fromMs: fromMs + 1_000 * i, toMs: fromMs + 1_000 * (i + 1) }));
}

/** Jobs per second that were due in this span and had this outcome. */
export function jobsPerS({ jobs }: Books, agent: Agent, outcome: Outcome, span: Span): number {
  return perS(
    jobs.filter((job) => job.agent === agent && job.outcome === outcome && isIn(span, job.dueMs)),
    span,
  );
}

/** Returns the number of queries served per second in this span. */
export function servedPerS({ queries }: Books, span: Span): number {
  return perS(
    queries.filter(({ isServed, leftMs }) => isServed && isIn(span, leftMs)),
    span,
  );
}

/**
 * The 95th percentile of the database latency of the queries that ended in this span, including abandoned ones. 0 if
 * there are none.
 */
export function latencyMsOf({ queries }: Books, span: Span): number {
  const timesMs = queries
    .filter(({ leftMs }) => isIn(span, leftMs))
    .map(({ cameMs, leftMs }) => leftMs - cameMs)
    .sort((a, b) => a - b);
  return timesMs[Math.ceil(0.95 * timesMs.length) - 1] ?? 0;
}

/** The cost of the loop up to `atMs`. */
export function billAt({ bills }: Books, atMs: number): Bill {
  return bills.findLast((bill) => bill.atMs <= atMs) ?? { atMs, calls: 0, costMicros: 0 };
}

function isIn({ fromMs, toMs }: Span, atMs: number): boolean {
  return atMs >= fromMs && atMs < toMs;
}

function perS(events: readonly unknown[], { fromMs, toMs }: Span): number {
  return (1_000 * events.length) / (toMs - fromMs);
}
