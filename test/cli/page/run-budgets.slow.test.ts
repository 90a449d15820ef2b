// `flyball page` with several runs that each have their own `--budget`.

import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import type { AgentReply } from '../../../core/page/page-api.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { createMachine } from './machine.ts';

/** The response costs $0.70. */
const USAGE = { input_tokens: 0, output_tokens: 140_000 };

it("shows each run's own budget, and tops up only that run", async () => {
  const provider = createServer((_, response) =>
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ usage: USAGE })),
  );
  onTestFinished(() => void provider.close().closeAllConnections());
  const machine = createMachine(
    policyOf(['{name: calls, unit: Requests, budget: {limit: 99, period: Total}}']),
    {
      ANTHROPIC_BASE_URL: `http://127.0.0.1:${await listen(provider, '127.0.0.1', 0)}`,
    },
  );
  const [writer, tester, page] = await Promise.all([
    machine.run('writer', ['--budget', '2', '--confirmation', 'none']),
    machine.run('tester', ['--budget', '0.5', '--confirmation', 'none']),
    machine.openPage(),
  ]);
  for (const run of [writer, tester]) await until(run.call, ({ status }) => status === 429);
  await until(page.overview, ({ headline }) => headline.blocked === 2);
  const viewOf = (name: string) => page.send<AgentReply>(`agents/${name}`);
  const limitOf = async (name: string) => (await viewOf(name)).blocked?.limit;
  const limit = await limitOf('writer');
  expect([limit, await limitOf('tester')]).toMatchObject([
    { used: 2_100_000, quota: 2_000_000 },
    { used: 700_000, quota: 500_000 },
  ]);

  expect(await page.post('extras', { limit: limit?.id, amount: 1_000_000 })).toMatchObject({ status: 200 });
  expect([(await writer.call()).status, (await tester.call()).status]).toEqual([200, 429]);

  const { acts, limits } = await viewOf('writer');
  expect([acts[0]?.what, limits[0]?.runOf]).toEqual([
    expect.stringMatching(/for writer \(run \d+\)$/),
    'writer',
  ]);
  expect((await machine.type('usage')).out).toMatch(/run-budget +USD\/Total +agent=tester run=\d+ /);

  // A run's own budget ends with it.
  tester.process.kill('SIGTERM');
  await tester.finished;
  const ended = await until(
    () => viewOf('tester'),
    ({ state }) => state === 'idle',
  );
  expect(ended.limits.map(({ name }) => name)).toEqual(['calls']);
});
