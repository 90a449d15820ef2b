// `flyball page`, during and after real runs.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { ActivityReply } from '../../../core/page/action-api.ts';
import type { AgentReply, LimitsReply } from '../../../core/page/page-api.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { pageAt } from '../../web/server/page-client.ts';
import { flyball, nodeCommand, type Running, runWords, startFlyball, startServe } from '../flyball.ts';

const POLICY = policyOf(['{name: calls, per: [agent], unit: Requests, budget: {limit: 3, period: Total}}']);

function endWithTest(running: Running): void {
  onTestFinished(async () => {
    running.process.kill('SIGTERM');
    await running.finished;
  });
}

/** A user with an empty state folder. */
async function createUser() {
  const [home, provider] = [temporaryFolder(), await createProvider()];
  onTestFinished(() => provider.close());
  const policies = join(home, 'policy.yaml');
  writeFileSync(policies, POLICY);
  const env = { XDG_STATE_HOME: home, BROWSER: 'true', ANTHROPIC_BASE_URL: provider.anthropicBaseUrl };
  const run = (agent: string, calls: number, ...flags: string[]) => {
    const script = `for (let call = 0; call < ${calls}; call++)
      await (await fetch(process.env.ANTHROPIC_BASE_URL + '/v1/messages', {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'x-api-key': 'k', 'anthropic-version': '2023-06-01' },
        body: '{"model":"claude-haiku-4-5","max_tokens":50,"messages":[{"role":"user","content":"Hi"}]}',
      })).text();`;
    return flyball(runWords(policies, ['--agent', agent, ...flags], nodeCommand(script)), { env });
  };
  const open = async (...flags: string[]) => {
    const running = startFlyball(['page', ...flags], { env });
    endWithTest(running);
    const address = (await running.printed('/\n')).trim();
    return { running, address, ...pageAt(Number(new URL(address).port)) };
  };
  return { home, policies, env, meter: provider.meter, run, open };
}

it('shows the spending, budget and denied calls of a finished run without modifying any state', async () => {
  const { run, open, meter } = await createUser();
  await run('coder', 5);
  const page = await open();
  expect(await page.overview()).toMatchObject({
    savedNote: expect.stringMatching(/^This is the usage saved in \S+\. Earlier denied .* flyball run\.$/),
    month: { spent: meter.total().costMicros },
    may: { stop: false },
  });
  expect(await page.send<AgentReply>('agents/coder')).toMatchObject({
    state: 'denied',
    calls: 3,
    denied: 2,
    limits: [{ name: 'calls', key: { agent: 'coder' }, used: 3, quota: 3, period: 'Total', mayAdd: false }],
  });
  expect((await page.send<ActivityReply>('activity')).denials).toMatchObject([
    {
      agent: { name: 'coder' },
      call: 'claude-haiku-4-5',
      count: 2,
      why: expect.stringContaining('budget test/calls (3 requests'),
    },
  ]);
  expect(await page.stop('default', 'coder')).toMatchObject({ status: 403 });
  page.running.process.kill('SIGINT');
  expect((await page.running.finished).code).toBe(0);
});

it('creates no files and picks up later runs and stops', async () => {
  const { run, open, home, env } = await createUser();
  const page = await open();
  expect(await page.overview()).toMatchObject({ agents: { count: 0 } });
  await page.send('activity');
  expect(existsSync(join(home, 'flyball'))).toBe(false);
  expect(await run('coder', 1)).toMatchObject({ code: 0, err: expect.not.stringContaining('warning') });
  await flyball(['stop', '--agent', 'coder'], { env });
  const { blocked } = await until(
    page.overview,
    ({ agents, blocked }) => agents.count + blocked.length === 2,
  );
  expect(blocked).toMatchObject([{ state: 'stopped', mayAct: false }]);
});

it('keeps its address across restarts, and warns if that address is in use', async () => {
  const { open, home } = await createUser();
  const first = await open();
  const [second, other] = await Promise.all([open(), open('--state', home)]);
  expect(new Set([first.address, second.address, other.address]).size).toBe(3);
  expect(await second.running.said('Ctrl-C')).toContain(`${first.address} is in use`);
  expect(await other.running.said('Ctrl-C')).not.toContain('in use');
  first.running.process.kill('SIGINT');
  await first.running.finished;
  expect((await open()).address).toBe(first.address);
});

it('with --state, shows only that folder, even when flyball serve has locked its budgets', async () => {
  const { run, open, home, env, policies } = await createUser();
  const state = join(home, 'other');
  mkdirSync(state);
  await Promise.all([run('coder', 4), run('writer', 4, '--state', state)]);
  const page = await open('--state', state);
  expect((await page.send<ActivityReply>('activity')).denials).toMatchObject([{ agent: { name: 'writer' } }]);
  expect((await page.send<LimitsReply>('limits')).limits).toMatchObject([{ key: { agent: 'writer' } }]);
  endWithTest(await startServe(['--policies', policies, '--state', state, '--page-port', '0'], env));
  const { processes = [] } = await until(page.overview, (seen) =>
    Boolean(seen.processes?.[0]?.pageUrl && seen.processes[0].isResponding),
  );
  expect(processes).toMatchObject([{ name: expect.stringMatching(/^flyball serve \(pid \d+\)$/) }]);
  const livePage = pageAt(Number(new URL(processes[0]?.pageUrl ?? '').port));
  // The service has seen no call, but knows from the saved usage whom it would deny.
  expect(await livePage.overview()).toMatchObject({
    sidecars: { connected: 1 },
    agents: { count: 1 },
    blocked: [{ agents: [{ name: 'writer' }], state: 'denied' }],
  });
  expect((await page.send<LimitsReply>('limits')).limits).toMatchObject([{ key: { agent: 'writer' } }]);
});

it('reports a corrupt state file in the web UI, and rejects an invalid state folder', async () => {
  const { open, home, env } = await createUser();
  writeFileSync(join(home, 'use.db'), 'not a database, '.repeat(100));
  expect((await (await open('--state', home)).overview()).gaps?.join()).toContain('use.db is corrupt');
  for (const state of ['none', join(home, 'missing'), join(home, 'use.db')])
    expect(await flyball(['page', '--state', state], { env })).toMatchObject({ code: 2, out: '' });
});
