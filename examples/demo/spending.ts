// Compares the spending of each agent in the provider's meter with flyball's summary.

import type { Meter, Totals } from '../provider/meter.ts';
import { renderColumns } from './columns.ts';

/** The actual cost of one agent, as the provider recorded it. */
export type Spending = Pick<Totals, 'calls' | 'inputTokens' | 'outputTokens' | 'costMicros'>;

/** One row of flyball's `--summary json`. */
export type UsageRow = {
  readonly agent: string;
  readonly admitted: number;
  readonly held: number;
  readonly refused: number;
  readonly inputTokens: number;
  readonly outputTokens: number;
  readonly spendMicros: number;
};

/** One agent's figures from both runs. */
export type Comparison = {
  readonly agent: string;
  readonly without: Spending;
  readonly governed: Spending;
  readonly flyball: UsageRow;
};

export const AGENTS = ['researcher', 'reviewer', 'runaway'] as const;

/** The provider's figures for every agent. The provider identifies an agent by its API key. */
export function readSpending(meter: Meter): ReadonlyMap<string, Spending> {
  return new Map(AGENTS.map((agent) => [agent, meter.total({ account: agent })]));
}

/** The provider's figures as text, one line for each agent. */
export function describeSpending(meter: Meter): readonly string[] {
  return [...readSpending(meter)].map(
    ([agent, { calls, inputTokens, outputTokens }]) =>
      `${agent} ${calls} calls ${inputTokens + outputTokens} tokens`,
  );
}

/** The differences between the provider's figures and flyball's, one sentence each. */
export function findDifferences(rows: readonly Comparison[]): string[] {
  return rows.flatMap(({ agent, governed, flyball }) => {
    const pairs: readonly (readonly [what: string, provider: number, ours: number, tolerance: number])[] = [
      ['calls', governed.calls, flyball.admitted, 0],
      ['input tokens', governed.inputTokens, flyball.inputTokens, 0],
      ['output tokens', governed.outputTokens, flyball.outputTokens, 0],
      // Flyball rounds each call up to a whole micro-dollar; the provider rounds only the sum.
      ['micro-dollars', governed.costMicros, flyball.spendMicros, governed.calls],
    ];
    return pairs
      .filter(([, provider, ours, tolerance]) => Math.abs(provider - ours) > tolerance)
      .map(([what, provider, ours]) => `${agent}: the provider counted ${provider} ${what}, flyball ${ours}`);
  });
}

const HEAD = ['', 'calls', 'held', 'denied', 'input', 'output', 'USD', 'calls', 'tokens', 'USD'];

/** The final table of the provider's figures: the governed run on the left, the run without flyball on the right. */
export function renderComparison(rows: readonly Comparison[]): string {
  const cells = [...rows, sum(rows)].map(({ agent, without, governed, flyball }) => [
    agent,
    ...[governed.calls, flyball.held, flyball.refused, governed.inputTokens, governed.outputTokens].map(
      String,
    ),
    toUsd(governed.costMicros),
    String(without.calls),
    String(without.inputTokens + without.outputTokens),
    toUsd(without.costMicros),
  ]);
  const groups = [
    { title: 'with flyball (input and output in tokens)', fromColumn: 0 },
    { title: 'without', fromColumn: 7 },
  ];
  return renderColumns(groups, [HEAD, ...cells]);
}

function sum(rows: readonly Comparison[]): Comparison {
  const add = (a: Spending, b: Spending): Spending => ({
    calls: a.calls + b.calls,
    inputTokens: a.inputTokens + b.inputTokens,
    outputTokens: a.outputTokens + b.outputTokens,
    costMicros: a.costMicros + b.costMicros,
  });
  return rows.reduce((total, row) => ({
    agent: 'together',
    without: add(total.without, row.without),
    governed: add(total.governed, row.governed),
    flyball: {
      ...row.flyball,
      held: total.flyball.held + row.flyball.held,
      refused: total.flyball.refused + row.flyball.refused,
    },
  }));
}

function toUsd(micros: number): string {
  return (micros / 1_000_000).toFixed(4);
}
