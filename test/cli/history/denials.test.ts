// `usage --user NAME --by reason,limit`, after the sidecar that made the decisions has been replaced.

import { describe, expect, it, onTestFinished } from 'vitest';
import type { Terminal } from '../../../cli/command/command.ts';
import { PLAIN } from '../../../cli/command/output-style.ts';
import { type HistoryFlags, readHistoryFlags } from '../../../cli/history/history-flags.ts';
import { adminHistory, folderHistory, type HistorySource } from '../../../cli/history/history-source.ts';
import { describeRecentSpending } from '../../../cli/history/recent-spending.ts';
import { showHistory } from '../../../cli/history/show-history.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { type HourSum, OTHERS } from '../../../core/history/hour-sum.ts';
import { answerOf, sumOf } from '../../lib/history/sums.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf, startGoverned } from '../../sidecar/governed.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

const POLICY = policyOf([
  '{name: daily, per: [user], unit: Requests, budget: {limit: 3, period: Total}}',
  '{name: pace, per: [user], unit: Requests, rates: [{limit: 12, window: 1m, burst: 2}], onLimit: {maxWait: 10s}}',
  '{name: trial, mode: Shadow, per: [user], unit: Requests, budget: {limit: 1, period: Total}}',
]);

const tomorrow = () => ({ wallMs: clock.wallMs() + DAY_MS, timeZone: 'UTC' });

/** Runs the command a day from now. Returns both of its output streams. */
async function usage(source: HistorySource, given: Partial<HistoryFlags>): Promise<string> {
  const printed: string[] = [];
  const print = (text: string): void => void printed.push(text);
  const terminal = { env: {}, size: () => undefined, out: print, err: print } as unknown as Terminal;
  const flags = { period: 'yesterday', json: false, csv: false, focus: false, ...given } as HistoryFlags;
  await showHistory(source, readHistoryFlags(flags, tomorrow()), terminal);
  return printed
    .join('')
    .replaceAll(/ +/g, ' ')
    .replaceAll(/\d{4}-\d\d-\d\d \d\d:\d\d/g, 'TIME');
}

async function makeCalls(sidecar: Governed): Promise<void> {
  const statuses: number[] = [];
  for (const user of ['ann', 'ann', 'ann', 'bob', 'ann', 'ann'])
    statuses.push((await call(sidecar, { 'flyball-user': user })).status);
  expect(statuses).toEqual([200, 200, 200, 200, 429, 429]);
  await sidecar.close();
}

async function onOneMachine(): Promise<HistorySource> {
  const state = temporaryFolder();
  const start = () => startGoverned({ policies: POLICY, settings: { state } });
  await makeCalls(await start());
  await (await start()).close();
  return folderHistory(state);
}

async function underControlPlane(): Promise<HistorySource> {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const first = await world.start(POLICY);
  await settled();
  await makeCalls(await startControlled([first.address]));
  await advance(60_000);
  await first.close();
  const second = await world.start(POLICY);
  await startControlled([second.address]);
  return adminHistory('in the control plane', second.admin);
}

it.each([
  ['on one machine', onOneMachine],
  ['under a control plane', underControlPlane],
])('one command tells why a user was denied yesterday %s', async (_name, start) => {
  const source = await start();
  expect((await usage(source, { user: 'ann', by: ['reason', 'limit'] })).split('\n')).toEqual([
    'Denials, long holds and Shadow results for user ann from 2026-12-16 through 2026-12-16 (UTC)',
    '',
    'reason limit denied would deny long holds time held first last',
    expect.stringMatching(/^-+ /),
    'BUDGET_EXHAUSTED test/daily 2 0 0 0 s TIME TIME',
    'BUDGET_EXHAUSTED test/trial 0 2 0 0 s TIME TIME',
    expect.stringMatching(/^REQUEST_RATE_EXCEEDED test\/pace 0 0 1 [56] s TIME TIME$/),
    expect.stringMatching(/^total 2 2 1 /),
    '',
    'REQUEST_RATE_EXCEEDED: The rate limit on requests was reached.',
    'BUDGET_EXHAUSTED: A budget is used up.',
    '',
  ]);
  expect(await usage(source, { user: 'bob', by: ['reason'] })).toMatch(/^No denials, .* for user bob from/);
  expect(await usage(source, { by: ['user'] })).toMatch(
    /^user calls held denied would deny .*\n.*\nann 3 1 2 2 /m,
  );
  expect(JSON.parse(await usage(source, { user: 'ann', json: true })).total).toMatchObject({
    calls: 3,
    denied: 2,
    shadowDenied: 2,
    longHolds: 1,
  });
  expect(await describeRecentSpending(source, tomorrow(), PLAIN)).toContain('would have denied 2 calls');
});

it('records the long hold of a call whose caller gave up', async () => {
  const state = temporaryFolder();
  const sidecar = await startGoverned({ policies: POLICY, settings: { state } });
  for (const _ of [1, 2]) await call(sidecar);
  const leaving = new AbortController();
  const held = fetch(`${sidecar.openaiBaseUrl}/models`, { signal: leaving.signal }).catch(() => undefined);
  await advance(3_000);
  leaving.abort();
  await held;
  await settled();
  await sidecar.close();
  expect(await usage(folderHistory(state), { by: ['limit'] })).toMatch(/^test\/pace 0 1 3 s /m);
});

describe('a report on one user', () => {
  const sourceOf = (...given: Partial<HourSum>[]): HistorySource => ({
    name: '',
    query: async (query) =>
      answerOf(
        given.map((each) => sumOf({ hourMs: clock.wallMs(), ...each })),
        query,
      ),
    openJobs: async () => [],
  });
  const denials = { user: 'ann', by: ['reason', 'limit'] } as const;

  it('warns only if calls of the kind that it shows have lost their user', async () => {
    const warning = 'this report may be incomplete';
    expect(await usage(sourceOf({ user: OTHERS }), { user: 'ann' })).toContain(warning);
    expect(await usage(sourceOf({ user: OTHERS }), denials)).not.toContain(warning);
    expect(await usage(sourceOf({ user: OTHERS, reason: 'STOPPED', denied: 1 }), denials)).toContain(warning);
  });

  it('shows the denials that an earlier version recorded without a reason', async () => {
    expect(await usage(sourceOf({ user: 'ann', denied: 4 }), denials)).toMatch(/^unknown - 4\b/m);
  });
});
