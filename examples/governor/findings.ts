// The verdict of `make demo-governor`, from the records of both runs.

import type { Finding } from '../demo/verdict.ts';
import {
  type Books,
  billAt,
  jobsPerS,
  latencyMsOf,
  type Runs,
  type Span,
  secondsOf,
  servedPerS,
} from './books.ts';
import {
  ALONE,
  capacityOf,
  END_MS,
  FRAUD,
  MEMES,
  PHASES,
  type Phase,
  QUERY_MS,
  RECOVERED,
  RUSH,
  WEAK,
} from './scenario.ts';

/** A figure that could not be measured is NaN, for which `isMet` is false. */
type Figure = {
  readonly what: string;
  readonly of: (books: Books) => number;
  readonly show: (value: number, books: Books) => string;
  readonly demand?: readonly [text: string, isMet: (value: number, books: Books) => boolean];
};

/** Three times the usual latency. */
export const SLOW_MS = 3 * QUERY_MS;

const LOADED = PHASES.filter((phase) => phase !== ALONE);
const SCARCE = [WEAK, RUSH];
/** A Background agent counts as starved if it completes no job for this long. */
const STARVED_S = 5;

const percent = (part: number): string =>
  Number.isFinite(part) ? `${(Math.floor(1_000 * part) / 10).toFixed(1)} %` : '-';
const seconds = (value: number): string => (Number.isFinite(value) ? `${value} s` : 'never');

const FIGURES: readonly Figure[] = [
  {
    what: 'Critical: worst goodput, relative to running alone',
    of: (books) =>
      Math.min(...LOADED.map((phase) => jobsPerS(books, FRAUD, 'done', phase))) /
      (jobsPerS(books, FRAUD, 'done', ALONE) || Number.NaN),
    show: percent,
    demand: ['95 % or more', (part) => part >= 0.95],
  },
  {
    what: 'Background: jobs shed during overload',
    of: (books) =>
      Math.min(...SCARCE.map((phase) => jobsPerS(books, MEMES, 'shed', phase) / phase.jobsPerS[MEMES])),
    show: percent,
    demand: ['some', (part) => part > 0],
  },
  {
    what: `Background: jobs done in its worst ${STARVED_S} s of overload`,
    of: (books) =>
      Math.min(
        ...SCARCE.flatMap(stretchesOf).map((span) =>
          Math.round(STARVED_S * jobsPerS(books, MEMES, 'done', span)),
        ),
      ),
    show: String,
    demand: ['some', (jobs) => jobs > 0],
  },
  {
    what: `database: p95 above ${SLOW_MS} ms, from degradation to the rush`,
    of: (books) =>
      secondsOf({ fromMs: WEAK.fromMs, toMs: RUSH.fromMs }).filter(
        (second) => latencyMsOf(books, second) > SLOW_MS,
      ).length,
    show: seconds,
    demand: ['4 s or less', (slowS) => slowS <= 4],
  },
  {
    what: 'database: utilisation at 40 % capacity',
    of: (books) => servedPerS(books, WEAK) / capacityOf(WEAK),
    show: percent,
  },
  {
    what: 'database: serves all jobs again after',
    of: backS,
    show: seconds,
    demand: ['15 s or less', (afterS) => afterS <= 15],
  },
  {
    what: 'loop: model calls, and their cost',
    of: (books) => billAt(books, END_MS).calls,
    show: (calls, books) => `${calls}, $${(billAt(books, END_MS).costMicros / 1e6).toFixed(2)}`,
    demand: ['1 to 9 calls', (calls) => calls >= 1 && calls <= 9],
  },
  {
    what: 'stop: from the command to the last byte',
    of: lastByteMs,
    show: (ms, { stop }) =>
      stop === undefined ? 'not stopped' : `${Math.round(ms)} ms, ${stop.openStreams} streams`,
    demand: ['1 s or less', (ms, { stop }) => ms <= 1_000 && stop?.openStreams !== 0],
  },
  {
    what: 'jobs that failed for any other reason',
    of: ({ jobs }) => jobs.filter(({ outcome }) => outcome === 'failed').length,
    show: String,
    demand: ['none', (jobs) => jobs === 0],
  },
];

/** Returns the findings of a completed scenario. */
export function findingsOf({ governed, without }: Runs): readonly Finding[] {
  return FIGURES.map(({ what, of, show, demand }) => ({
    what,
    governed: show(of(governed), governed),
    without: show(of(without), without),
    ...(demand && { demand: { text: demand[0], isMet: demand[1](of(governed), governed) } }),
  }));
}

/** Every interval of STARVED_S whole seconds in the phase. */
function stretchesOf(phase: Phase): readonly Span[] {
  return secondsOf(phase)
    .map(({ fromMs }) => ({ fromMs, toMs: fromMs + 1_000 * STARVED_S }))
    .filter(({ toMs }) => toMs <= phase.toMs);
}

/** The recovery time: until the end of the first second in which at least 95 % of the jobs were done. */
function backS(books: Books): number {
  const wanted = RECOVERED.jobsPerS[FRAUD] + RECOVERED.jobsPerS[MEMES];
  const first = secondsOf(RECOVERED).findIndex(
    (second) =>
      jobsPerS(books, FRAUD, 'done', second) + jobsPerS(books, MEMES, 'done', second) >= 0.95 * wanted,
  );
  return first < 0 ? Number.POSITIVE_INFINITY : first + 1;
}

/** Returns the time from the stop to the last streamed byte, including the startup time of the stop command. */
function lastByteMs({ jobs, stop }: Books): number {
  const lastMs = jobs.reduce(
    (last, job) => (job.agent === MEMES ? Math.max(last, job.lastByteMs ?? 0) : last),
    0,
  );
  return stop === undefined ? Number.NaN : lastMs - stop.atMs;
}
