// How `flyball usage` shows sessions, projects and subscriptions.

import { expect, it } from 'vitest';
import type { Terminal } from '../../../cli/command/command.ts';
import { PLAIN } from '../../../cli/command/output-style.ts';
import { FOCUS_GROUPS } from '../../../cli/history/focus.ts';
import type { UsageRequest } from '../../../cli/history/history-flags.ts';
import type { HistorySource } from '../../../cli/history/history-source.ts';
import { describeRecentSpending } from '../../../cli/history/recent-spending.ts';
import { showHistory } from '../../../cli/history/show-history.ts';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { expectGolden } from '../../golden-file.ts';
import { answerOf, START_MS, sumOf } from '../../lib/history/sums.ts';

const during = (from: number, to: number) => ({
  firstMs: START_MS + from * 60_000,
  lastMs: START_MS + to * 60_000,
});
const SUMS = [
  sumOf({ ...during(5, 20), project: 'shop', spendMicros: 4_000_000, subscriptionMicros: 3_000_000 }),
  sumOf({
    ...during(70, 75),
    hourMs: START_MS + HOUR_MS,
    project: '=api',
    model: 'o3',
    inputTokens: 900,
    cacheWriteTokens: 700,
    spendMicros: 190_000,
  }),
  sumOf({ ...during(30, 32), session: 's2', agent: 'me', client: 'claude', spendMicros: 5_000_000 }),
  sumOf({ session: 'earlier', spendMicros: 20_000 }),
  sumOf({ ...during(1, 2), session: '(others)', project: 'shop', spendMicros: 10_000 }),
];
const source: HistorySource = {
  name: '',
  query: async (query) => answerOf(SUMS, query),
  openJobs: async () => [],
};
const now = { wallMs: START_MS + 2 * HOUR_MS, timeZone: 'Asia/Kolkata' };

async function show(form: UsageRequest['form'], ...groups: UsageRequest['groups']): Promise<string> {
  const printed: string[] = [];
  const terminal = {
    env: {},
    size: () => undefined,
    out: (text: string) => void printed.push(text),
  } as Terminal;
  await showHistory(
    source,
    { now, span: { fromMs: START_MS, toMs: START_MS + DAY_MS }, form, groups },
    terminal,
  );
  return printed.join('');
}

it('a session has one row, with its projects, agent, local start, duration and models', async () => {
  const texts = [
    await describeRecentSpending(source, now, PLAIN),
    await show('table', 'session'),
    await show('table', 'project'),
    (await show('csv', 'session')).replaceAll('\r', ''),
  ];
  expectGolden(import.meta.url, 'sessions.txt', texts.join('\n'));
});

it('sessions show their cache writes', async () => {
  expect(await show('table', 'session')).toMatch(/cache writes.* 700 /s);
  expect(JSON.parse(await show('json', 'session')).total.cacheWriteTokens).toBe(700);
});

it('JSON and FOCUS mark the dollars that a subscription covers', async () => {
  expect(JSON.parse(await show('json', 'agent')).total.subscriptionMicros).toBe(3_000_000);
  expect(await show('focus', ...FOCUS_GROUPS)).toMatch(
    /,x_SubscriptionCost,x_UnpricedCalls\r\n.*,3\.0*,0\r\n/s,
  );
});
