// One generated state of a daily budget, as every screen shows it. The expected figures come from the provider's bill.

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { periodAt } from '../../../core/common/calendar.ts';
import type { LimitsReply } from '../../../core/page/page-api.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { middayZone } from '../../midday-zone.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { pageAt } from '../../web/server/page-client.ts';
import { createMachine } from './machine.ts';

const AGENTS = ['claude', 'codex'] as const;
type Agent = (typeof AGENTS)[number];

/** Amounts are in micro-dollars. After `calls`, each agent tries a free call. The top-up comes last. */
type State = { readonly calls: readonly (readonly [Agent, number])[]; readonly topUp: number };

const LIMIT = 1_000_000;
const MICROS_PER_TOKEN = 5;
const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000];

const NAMED: Readonly<Record<string, State>> = {
  'partly used': { calls: [['codex', 155_000]], topUp: 0 },
  spent: {
    calls: [
      ['codex', 400_000],
      ['claude', 600_000],
    ],
    topUp: 0,
  },
  overdrawn: { calls: [['claude', 1_155_000]], topUp: 0 },
  'overdrawn for days': { calls: [['codex', 3_400_000]], topUp: 0 },
  'topped up': { calls: [['codex', 1_155_000]], topUp: 2_000_000 },
  'topped up too little': { calls: [['claude', 1_500_000]], topUp: 200_000 },
};

// No sum ends within a cent below a whole tenth, where the estimate of a free call would decide.
const COST = fc.integer({ min: 1, max: 9 }).map((tenths) => 100_000 * tenths + 5_000);
const STATE: fc.Arbitrary<State> = fc.record({
  calls: fc.array(fc.tuple(fc.constantFrom(...AGENTS), COST), { minLength: 1, maxLength: 4 }),
  topUp: fc.constantFrom(0, 100_000, 1_000_000),
});

const toUsd = (micros: number): string => (Math.round(micros / 10_000) / 100).toFixed(2);

/** Parses a duration such as `11 h 25 min` or `2 d 11 h`. */
function toMs(text = ''): number {
  const part = (unit: string): number => Number(new RegExp(`(\\d+) ${unit}`).exec(text)?.[1] ?? 0);
  return DAY_MS * part('d') + 60 * MINUTE_MS * part('h') + MINUTE_MS * part('min');
}

async function reach({ calls, topUp }: State) {
  const TZ = middayZone();
  const spent = { claude: 0, codex: 0 };
  const provider = createServer(async (request, response) => {
    const { agent, micros } = (await json(request)) as { agent: Agent; micros: number };
    spent[agent] += micros;
    response.writeHead(200, { 'content-type': 'application/json' });
    response.end(JSON.stringify({ usage: { input_tokens: 0, output_tokens: micros / MICROS_PER_TOKEN } }));
  });
  onTestFinished(() => void provider.close().closeAllConnections());
  const machine = createMachine(
    policyOf([`{name: day, unit: USD, budget: {limit: "1.00", period: Day, timeZone: ${TZ}}}`]),
    { TZ, ANTHROPIC_BASE_URL: `http://127.0.0.1:${await listen(provider, '127.0.0.1', 0)}` },
  );
  const [claude, codex, page] = await Promise.all([
    machine.run('claude', ['--confirmation', 'none', '--open']),
    machine.run('codex', ['--confirmation', 'none']),
    machine.openPage(TZ),
  ]);
  const call = (agent: Agent, micros: number) =>
    ({ claude, codex })[agent].call({ agent, micros }, { 'user-agent': 'claude-cli/2.1 (external, cli)' });
  for (const [agent, micros] of calls) await call(agent, micros);
  await call('codex', 0);
  const { text: lastResponse } = await call('claude', 0);
  if (topUp > 0) await machine.type(`budget add day ${toUsd(topUp)}`);
  const ownPort = /web UI is at http:\S+:(\d+)/.exec(await claude.said('web UI is at'))?.[1];
  const { endMs: midnightMs } = periodAt({ period: 'Day', timeZone: TZ }, Date.now());
  const used = spent.claude + spent.codex;
  // A debt is repaid from the following days.
  const endMs = midnightMs + Math.max(0, Math.floor(used / LIMIT) - 1) * DAY_MS;
  const truth = { spent, used, quota: LIMIT + topUp, wasDenied: used >= LIMIT, midnightMs, endMs };
  return { machine, claude, page, ownPage: pageAt(Number(ownPort), TZ), lastResponse, truth };
}

type Truth = Awaited<ReturnType<typeof reach>>['truth'];

/** Runs save their history after a short delay, and their budgets at once. */
function untilSpent(page: ReturnType<typeof pageAt>, micros: number) {
  return until(page.overview, ({ hours }) => hours.reduce((sum, each) => sum + each, 0) === micros);
}

/** `agents` are those whose calls the page's processes see. */
async function expectPage(
  page: ReturnType<typeof pageAt>,
  agents: readonly Agent[],
  { used, quota, endMs }: Truth,
) {
  await until(
    () => page.send<LimitsReply>('limits'),
    ({ limits: [row] }) => row?.used === used && row.quota === quota,
  );
  const { blocked } = await page.overview();
  const shown = blocked.flatMap((row) => row.agents.map(({ name }) => [name, Date.parse(row.until ?? '')]));
  expect(shown.sort()).toEqual(used >= quota ? agents.map((name) => [name, endMs]) : []);
}

function expectTop(text: string, { used, quota, wasDenied, midnightMs }: Truth): void {
  const [, left, resets] = /test\/day .* % +(\S+)(?: \(.*\))? +(.*)/.exec(text) ?? [];
  expect(left).toBe(toUsd(quota - used));
  expect(Math.abs(Date.now() + toMs(resets) - midnightMs)).toBeLessThan(3 * MINUTE_MS);
  expect(text).toContain(`Spent today: $${toUsd(used)}`);
  for (const agent of AGENTS)
    expect(Number(new RegExp(`^${agent}(?: +\\S+){3} +(\\d+)`, 'm').exec(text)?.[1]) > 0).toBe(wasDenied);
}

function expectDenial(explained: string, response: string, { midnightMs, endMs }: Truth): void {
  const isTonight = endMs === midnightMs;
  expect(explained).toMatch(/for agent claude.*\$1\.00 per day .*, left \$0\.00,/s);
  const waitMs = toMs(/retry after (.*)/.exec(explained)?.[1]);
  // A duration of days has no minutes.
  expect(Math.abs(Date.now() + waitMs - endMs)).toBeLessThan((isTonight ? 3 : 63) * MINUTE_MS);
  expect(JSON.parse(response).error.message).toMatch(
    new RegExp(`^The budget of \\$1.00 for today is used up until 00:00 ${isTonight ? '\\(UTC' : 'on '}`),
  );
}

it.each([
  ...Object.entries(NAMED),
  ...(await fc.sample(STATE, { numRuns: 3 })).map((state) => [JSON.stringify(state), state] as const),
])('all screens agree on a budget that is %s', async (_, state) => {
  const { machine, claude, page, ownPage, lastResponse, truth } = await reach(state);
  const { spent, used, quota } = truth;
  await expectPage(page, AGENTS, truth);
  await expectPage(ownPage, ['claude'], truth);
  for (const each of [page, ownPage]) await untilSpent(each, used);
  const [top, usage, explained] = await Promise.all([
    machine.type('top --once'),
    machine.type('usage'),
    machine.type('explain'),
  ]);
  expectTop(top.out, truth);
  expect(usage.out).toMatch(new RegExp(`test/day +all +\\$${toUsd(used)} +\\$1.00 .* 00:00 UTC`));
  expect(usage.out).toMatch(new RegExp(`^(?:total|claude|codex) +\\$${toUsd(used)} `, 'm'));
  expect(usage.out).not.toContain('outside the daily budget');
  expect(explained.code).toBe(truth.wasDenied ? 0 : 1);
  if (truth.wasDenied) expectDenial(explained.out, lastResponse, truth);
  claude.process.stdin?.end();
  const { err } = await claude.finished;
  expect(err.trim().split('\n').at(-1)).toContain(
    `this run cost $${toUsd(spent.claude)}; $${toUsd(Math.max(0, quota - used))} of $${toUsd(quota)} left today`,
  );
  expect([top.out, usage.out, explained.out, err].join()).not.toMatch(/\bdefault\b|unknown|revision/);
});

it('usage says why it shows more spending than the daily budget has counted', async () => {
  const { machine, page } = await reach({ calls: [['claude', 150_000]], topUp: 0 });
  const outside = await machine.run('codex', [], { FLYBALL_ALWAYS_ON: 'false' });
  await outside.call({ agent: 'codex', micros: 7_000 });
  await untilSpent(page, 157_000);
  expect((await machine.type('usage')).out).toMatch(/\$0\.15 .*total +\$0\.16 .*outside the daily budget/s);
});
