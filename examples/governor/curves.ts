// The curves of a run, which both the terminal and the report draw.

import { type Books, billAt, jobsPerS, latencyMsOf, type Span, servedPerS } from './books.ts';
import { SLOW_MS } from './findings.ts';
import { type Agent, capacityOf, FRAUD, MEMES, PATIENCE_MS, type Phase } from './scenario.ts';

export type Curve = {
  /** The labels for the terminal and for the report. */
  readonly name: string;
  readonly title: string;
  readonly of: (books: Books, span: Span) => number;
  readonly show: (value: number) => string;
  /** The upper end of the curve's scale. A higher value extends the scale. */
  readonly top: number;
  /** A reference value to compare the curve with. */
  readonly mark?: { readonly name: string; readonly of: (phase: Phase) => number };
};

const perS = (value: number): string => `${Math.round(value)}/s`;

function goodputOf(agent: Agent, priority: string, top: number): Curve {
  return {
    name: agent,
    title: `${agent} (${priority}): jobs done in time`,
    of: (books, span) => jobsPerS(books, agent, 'done', span),
    show: perS,
    top,
    mark: { name: 'wanted', of: (phase) => phase.jobsPerS[agent] },
  };
}

export const CURVES: readonly Curve[] = [
  goodputOf(FRAUD, 'Critical', 30),
  goodputOf(MEMES, 'Background', 160),
  {
    name: 'queries served',
    title: 'Database: queries served',
    of: servedPerS,
    show: perS,
    top: 120,
    mark: { name: 'capacity', of: capacityOf },
  },
  {
    name: 'database p95',
    title: 'Database: latency, 95th percentile',
    of: latencyMsOf,
    show: (ms) => `${(ms / 1_000).toFixed(1)} s`,
    top: 1.2 * PATIENCE_MS,
    mark: { name: 'three times the usual latency', of: () => SLOW_MS },
  },
  {
    name: 'cost of the loop',
    title: 'Model: what the loop has cost',
    of: (books, { toMs }) => billAt(books, toMs).costMicros / 1e6,
    show: (usd) => `$${usd.toFixed(2)}`,
    top: 1.4,
  },
];
