// End to end: agents call the mock provider through `flyball serve`, and a user acts in its web UI with the terminal's
// confirmation code.

import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import type { Totals } from '../../../examples/provider/meter.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { agentUrl } from '../../../lib/agent-env/base-urls.ts';
import { startOnTerminal } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { middayZone } from '../../midday-zone.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { openTab, startChromium } from './chromium.ts';
import { CANARY } from './scenes.ts';
import { shows } from './screen.ts';

const POLICY = policyOf(['{name: calls, per: [agent], unit: Requests, budget: {limit: 3, period: Total}}']);

/** These models cost a whole number of micro-dollars per token, so rounding cannot make the two totals differ. */
const MODELS = { coder: 'claude-haiku-4-5', writer: 'claude-sonnet-4-5' } as const;
type Agent = keyof typeof MODELS;

async function startAll() {
  const [provider, browser] = await Promise.all([
    createProvider({ behaviour: { cacheReadTokens: 10 } }),
    startChromium(),
  ]);
  const folder = createFolder({ 'policy.yaml': POLICY });
  const ports = ['--port', '0', '--health-port', '0', '--page-port', '0'];
  const serve = startOnTerminal(['serve', ...ports, '--policies', folder.pathOf('policy.yaml')], {
    ANTHROPIC_BASE_URL: provider.anthropicBaseUrl,
  });
  onTestFinished(async () => {
    serve.process.kill('SIGTERM');
    await Promise.all([serve.finished, browser.close(), provider.close()]);
    folder.remove();
  });
  const screen = await serve.printed('To connect an agent');
  const printed = (pattern: RegExp): string => pattern.exec(screen)?.[1] ?? '';
  const call = (agent: Agent): Promise<number> =>
    readStatus(
      sendCall(
        `${agentUrl(printed(/listening on (\S+),/), agent)}/anthropic/v1/messages`,
        {
          model: MODELS[agent],
          max_tokens: 50,
          messages: [{ role: 'user', content: `Say ${CANARY}, and then say it a second and a third time.` }],
        },
        { 'x-api-key': `${CANARY}-${agent}`, 'anthropic-version': '2023-06-01' },
      ),
    );
  return {
    ...(await openTab(browser, { timezoneId: middayZone() })),
    meter: provider.meter,
    call,
    url: printed(/The web UI is at (\S+)/),
    code: printed(/the code (\w{5}-\w{5})/),
  };
}

/** Spend for today, 7 days and the month in micro-dollars (from the tooltips), and the call count. */
async function figuresOf(page: Page, name: string): Promise<number[]> {
  const row = page.locator('.spend tbody tr', { hasText: name }).first();
  const titles = await Promise.all(
    (await row.locator('td [title]').all()).map((each) => each.getAttribute('title')),
  );
  const calls = await row.locator('td.num').nth(3).innerText();
  return [...titles.map((title) => Math.round(1e6 * Number(title?.slice(1)))), Number(calls)];
}

it("displayed figures match the provider's, and the confirmation code authorizes top-ups and stops", async () => {
  const { page, requests, errors, meter, call, url, code } = await startAll();
  const statuses: number[] = [];
  for (const agent of ['coder', 'coder', 'writer', 'writer', 'writer', 'writer'] as const)
    statuses.push(await call(agent));
  expect(statuses).toEqual([200, 200, 200, 200, 200, 429]);
  const agrees = (name: string, { costMicros, calls }: Totals) =>
    until(
      () => figuresOf(page, name),
      (shown) => shown.join() === [costMicros, costMicros, costMicros, calls].join(),
    );

  await page.goto(url);
  await shows(page.locator('h1'), /^1 agent is blocked\. Spent \$0\.00\d*[1-9] so far today\.$/);
  for (const agent of ['coder', 'writer'])
    await agrees(agent, meter.total({ account: `${CANARY}-${agent}` }));
  for (const by of ['Agent', 'Model', 'User', 'Session', 'Tool']) {
    await page.getByLabel('Group by').getByRole('button', { name: by }).click();
    await shows(page.locator('.spend thead th'), by);
    // The first row is the total, or the only row.
    await agrees('', meter.total());
  }

  await page.getByRole('button', { name: 'Allow more… for writer' }).click();
  await page.keyboard.press('Enter');
  await page.getByLabel('Confirmation code').pressSequentially(`${code}\n`);
  await shows(page.getByRole('status'), 'Allowed 1 request more for writer');
  expect([await call('writer'), await call('writer')]).toEqual([200, 429]);

  await page.goto(`${url}?agent=coder&agentNamespace=default`);
  const { inputTokens, cacheReadTokens } = meter.total({ account: `${CANARY}-coder` });
  const cached = Math.floor((100 * cacheReadTokens) / (inputTokens + cacheReadTokens));
  await shows(page.locator('dialog .facts'), new RegExp(`Cached input today\\s*${cached} %`));
  await page.getByRole('button', { name: 'Stop… coder' }).click();
  await page.keyboard.press('Enter');
  await shows(page.getByRole('status'), 'Stopped coder');
  expect(await call('coder')).toBe(403);
  await page.getByRole('button', { name: 'Undo' }).click();
  await shows(page.getByRole('status'), 'Resumed coder');
  expect(await call('coder')).toBe(200);

  const reads = new Set(requests.map(String).filter((href) => /overview|rows|agents/.test(href)));
  const bodies = await Promise.all([...reads].map(async (href) => (await fetch(href)).text()));
  expect(bodies.join()).toContain(MODELS.coder);
  expect(bodies.join()).not.toContain(CANARY);
  expect([errors, requests.filter(({ href }) => !href.startsWith(url))]).toEqual([[], []]);
});
