// How `flyball usage` shows the calls whose cost is unknown.

import { expect, it } from 'vitest';
import type { Terminal } from '../../../cli/command/command.ts';
import { PLAIN } from '../../../cli/command/output-style.ts';
import type { UsageRequest } from '../../../cli/history/history-flags.ts';
import type { HistorySource } from '../../../cli/history/history-source.ts';
import { describeRecentSpending } from '../../../cli/history/recent-spending.ts';
import { showHistory } from '../../../cli/history/show-history.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { answerOf, START_MS, sumOf } from '../../lib/history/sums.ts';

const SUMS = [
  sumOf({ agent: 'mixed', spendMicros: 2_000_000, unpricedCalls: 1 }),
  sumOf({ agent: 'unpriced', spendMicros: 0, unpricedCalls: 2 }),
  sumOf({ agent: 'free', spendMicros: 0 }),
];
const source: HistorySource = {
  name: '',
  query: async (query) => answerOf(SUMS, query),
  openJobs: async () => [],
};
const now = { wallMs: START_MS + 1, timeZone: 'UTC' };

async function show(form: UsageRequest['form']): Promise<string> {
  const printed: string[] = [];
  const terminal = {
    env: {},
    size: () => undefined,
    out: (text: string) => void printed.push(text),
  } as Terminal;
  await showHistory(
    source,
    { now, span: { fromMs: START_MS, toMs: START_MS + DAY_MS }, form, groups: ['agent'] },
    terminal,
  );
  return printed.join('');
}

it('tables tell an unknown cost from a free call, and mark a sum that lacks one', async () => {
  for (const table of [await show('table'), await describeRecentSpending(source, now, PLAIN)]) {
    expect(table).toMatch(/^mixed .*2\.00\+/m);
    expect(table).toMatch(/^unpriced .*unknown/m);
    expect(table).toMatch(/^free .*0\.00/m);
    expect(table).toContain('The cost of 3 calls is unknown');
  }
});

it('JSON counts the calls whose cost is unknown', async () => {
  expect(JSON.parse(await show('json'))).toMatchObject({
    total: { spendMicros: 2_000_000, unpricedCalls: 3 },
  });
});
