// `flyball usage` while another process saves calls to the history.

import { expect, it } from 'vitest';
import type { Terminal } from '../../../cli/command/command.ts';
import { PLAIN } from '../../../cli/command/output-style.ts';
import type { HistorySource } from '../../../cli/history/history-source.ts';
import { describeRecentSpending } from '../../../cli/history/recent-spending.ts';
import { showHistory } from '../../../cli/history/show-history.ts';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { answerOf, START_MS, sumOf } from '../../lib/history/sums.ts';

const now = { wallMs: START_MS, timeZone: 'UTC' };

const dollarAt = (hourMs: number, agent: string) =>
  sumOf({
    hourMs,
    firstMs: hourMs,
    lastMs: hourMs,
    agent,
    session: agent,
    spendMicros: 1_000_000,
    subscriptionMicros: 1_000_000,
  });

/** A history with one dollar yesterday and one today. `late` is saved after this many queries. */
function savingAfter(queries: number, late: HourSum): HistorySource {
  const sums = [dollarAt(START_MS - DAY_MS, 'coder'), dollarAt(START_MS, 'coder')];
  let answered = 0;
  return {
    name: '',
    query: async (query) => answerOf(answered++ < queries ? sums : [...sums, late], query),
    openJobs: async () => [],
  };
}

it.each([
  ['a new agent', dollarAt(START_MS, 'editor')],
  ['a listed agent', dollarAt(START_MS, 'coder')],
  ['the last hour of yesterday', dollarAt(START_MS - HOUR_MS, 'editor')],
])('recent spending includes a call of %s in every table or in none', async (_, late) => {
  const show = (queries: number) => describeRecentSpending(savingAfter(queries, late), now, PLAIN);
  const [included, omitted] = [await show(0), await show(Number.POSITIVE_INFINITY)];
  expect(included).not.toBe(omitted);
  for (const queries of [1, 2]) expect(await show(queries)).toBeOneOf([included, omitted]);
});

it("a report's subscription note never exceeds its total", async () => {
  const printed: string[] = [];
  await showHistory(
    savingAfter(1, dollarAt(START_MS, 'coder')),
    { now, span: { fromMs: START_MS, toMs: START_MS + DAY_MS }, form: 'table', groups: ['agent'] },
    { env: {}, size: () => undefined, out: (text: string) => void printed.push(text) } as Terminal,
  );
  const dollars = (pattern: RegExp) => Number(pattern.exec(printed.join(''))?.[1]);
  expect(dollars(/\$([\d.]+) at openai/)).toBeLessThanOrEqual(dollars(/^coder .* \$?(\d\.\d\d)/m));
});
