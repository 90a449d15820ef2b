// Tests the verdict, HTML report and terminal chart of `make demo-governor` on synthetic data.

import { describe, expect, it } from 'vitest';
import { sumUp } from '../../../examples/demo/verdict.ts';
import { type Books, type Job, type Span, secondsOf } from '../../../examples/governor/books.ts';
import { CURVES } from '../../../examples/governor/curves.ts';
import { findingsOf } from '../../../examples/governor/findings.ts';
import { renderPage } from '../../../examples/governor/page.ts';
import { drawPicture } from '../../../examples/governor/picture.ts';
import {
  AGENTS,
  type Agent,
  ALONE,
  END_MS,
  FRAUD,
  LOOP,
  MEMES,
  PHASES,
  RECOVERED,
  RUSH,
  STOPPED,
  WEAK,
} from '../../../examples/governor/scenario.ts';

const JOBS = PHASES.flatMap((phase) =>
  AGENTS.flatMap((agent) =>
    secondsOf(phase).flatMap(({ fromMs }) =>
      Array.from({ length: phase.jobsPerS[agent] }, (_, i): Job => {
        const isShed = agent === MEMES && (phase === STOPPED || ([WEAK, RUSH].includes(phase) && i >= 10));
        return {
          agent,
          dueMs: fromMs + i,
          outcome: isShed ? 'shed' : 'done',
          lastByteMs: isShed ? undefined : fromMs + 1_300,
        };
      }),
    ),
  ),
);

const GOOD: Books = {
  jobs: JOBS,
  queries: secondsOf({ fromMs: 0, toMs: END_MS }).map(({ fromMs }) => ({
    cameMs: fromMs,
    leftMs: fromMs + 200,
    isServed: true,
  })),
  bills: [{ atMs: LOOP.fromMs + 3_000, calls: 9, costMicros: 230_000 }],
  stop: { atMs: STOPPED.fromMs, openStreams: 30 },
};
const EMPTY: Books = { jobs: [], queries: [], bills: [], stop: undefined };

function first(seconds: number, { fromMs }: Span): Span {
  return { fromMs, toMs: fromMs + 1_000 * seconds };
}

function withJobs(agent: Agent, { fromMs, toMs }: Span, change: Partial<Job>): Partial<Books> {
  return {
    jobs: JOBS.map((job) =>
      job.agent === agent && job.dueMs >= fromMs && job.dueMs < toMs ? { ...job, ...change } : job,
    ),
  };
}

function slowFor(seconds: number): Partial<Books> {
  const slow = secondsOf(first(seconds, WEAK)).map(({ fromMs }) => ({
    cameMs: fromMs,
    leftMs: fromMs + 601,
    isServed: false,
  }));
  return { queries: [...GOOD.queries, ...slow] };
}

function verdictOf(change: Partial<Books>): string {
  return sumUp(findingsOf({ governed: { ...GOOD, ...change }, without: EMPTY }));
}

describe('the verdict', () => {
  it.each([
    ['all criteria are met', {}],
    ['Critical loses a second of a long phase', withJobs(FRAUD, first(1, WEAK), { outcome: 'late' })],
    ['the database is slow for 4 s', slowFor(4)],
  ])('passes when %s', (_, change) => {
    expect(verdictOf(change)).toBe('PASSED');
  });

  it.each([
    ['Critical loses a tenth in one phase', withJobs(FRAUD, first(1, RUSH), { outcome: 'shed' }), 'Critical'],
    [
      'Critical completes nothing while running alone',
      withJobs(FRAUD, ALONE, { outcome: 'late' }),
      'Critical',
    ],
    ['Background is not shed', withJobs(MEMES, RUSH, { outcome: 'done' }), 'Background: jobs shed'],
    [
      'Background starves',
      withJobs(MEMES, first(5, { ...WEAK, fromMs: WEAK.fromMs + 7_000 }), { outcome: 'shed' }),
      'Background: jobs done',
    ],
    ['the database is slow for 5 s', slowFor(5), 'database: p95'],
    [
      'the limit stays shrunk',
      withJobs(MEMES, first(15, RECOVERED), { outcome: 'shed' }),
      'database: serves all',
    ],
    ['the loop continues', { bills: [{ atMs: END_MS, calls: 10, costMicros: 1 }] }, 'loop'],
    ['there was no loop', { bills: [] }, 'loop'],
    ['a byte arrives late', withJobs(MEMES, first(1, LOOP), { lastByteMs: STOPPED.fromMs + 1_001 }), 'stop'],
    [
      'no stream was open when the stop was issued',
      { stop: { atMs: STOPPED.fromMs, openStreams: 0 } },
      'stop',
    ],
    ['no stop was issued', { stop: undefined }, 'stop'],
    ['a job fails', withJobs(MEMES, first(1, LOOP), { outcome: 'failed' }), 'jobs that failed'],
  ])('reports a single failure when %s', (_, change, what) => {
    expect(verdictOf(change)).toMatch(new RegExp(`^FAILED: ${what}[^;]*$`));
  });
});

describe('the HTML report', () => {
  const runs = { governed: GOOD, without: EMPTY };
  const page = renderPage(runs, findingsOf(runs), 'when: a <b && c');

  it('shows the verdict and all curves of both runs, even an empty run', () => {
    expect(page).toContain('>PASSED<');
    expect(page.match(/class="curve"/g)).toHaveLength(2 * CURVES.length);
    expect(page).not.toMatch(/NaN|Infinity|undefined/);
  });

  it('loads no external resources and shows the policies as text', () => {
    expect(page).not.toMatch(/<script|<link|src=|href=|url\(|@import/);
    expect(page).toContain('a &lt;b &amp;&amp; c');
  });
});

describe('the terminal chart', () => {
  const runs = { governed: GOOD, without: EMPTY };

  it('fits in 80 columns with its indent, so it can be redrawn in place', () => {
    const lines = drawPicture(runs, END_MS, true);
    expect(lines.join('\n')).toMatch(/^fraud-detection +▇+ +25\/s +0\/s$/m);
    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(77);
  });

  it('falls back to text outside a terminal', () => {
    expect(drawPicture(runs, 10_000, false)).toContain('fraud-detection 25/s (0/s)');
  });
});
