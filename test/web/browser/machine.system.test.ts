// End to end: a user with two running agents acts in `flyball page`.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createMachine, withCode } from '../../cli/page/machine.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { openTab, PHONE, startChromium } from './chromium.ts';
import { flawsOf, shows } from './screen.ts';

const POLICY = policyOf(
  ['{name: calls, unit: Requests, budget: {limit: 2, period: Total}}'],
  `  restrictedTools: [WebFetch]
  requireApproval: [{tools: ["action:Push"]}, {tools: [Bash], when: 'call.args.command.contains("<b>")'}]`,
);

it('shows who is blocked, and asks for the code of a run once for a tab, until a restart', async () => {
  const [provider, browser] = await Promise.all([createProvider(), startChromium()]);
  onTestFinished(async () => void (await Promise.all([browser.close(), provider.close()])));
  const machine = createMachine(POLICY, { ANTHROPIC_BASE_URL: provider.anthropicBaseUrl });
  const [claude, codex, { address, running }, { page, errors }] = await Promise.all([
    machine.run('claude', withCode('один')),
    machine.run('codex', withCode('two')),
    machine.openPage(),
    openTab(browser, {}),
  ]);
  const statusOf = async (run: typeof claude): Promise<number> => (await run.call()).status;
  for (const run of [claude, codex, claude, codex]) await run.call();
  const enter = (code: string) => page.getByLabel('Confirmation code').fill(code).then(submit);
  const submit = () => page.keyboard.press('Enter');

  await page.goto(`${address}?agent=claude&agentNamespace=default`);
  await shows(page.locator('h1'), /^2 agents are blocked\./);
  await page.getByRole('button', { name: 'Stop… claude' }).click();
  await submit();
  await shows(page.locator('dialog.ask'), `code of flyball run of claude (pid ${claude.process.pid})`);
  await enter('two');
  await shows(page.getByRole('alert'), 'Incorrect confirmation code.');
  await enter('один');
  await shows(page.getByRole('status'), 'Stopped claude');
  await page.getByRole('button', { name: 'Undo' }).click();
  await shows(page.getByRole('status'), 'Resumed claude');

  await page.goto(address);
  await shows(page.locator('.blocked'), 'Allow more');
  await page.getByRole('button', { name: /^Allow more… for/ }).click();
  await submit();
  await shows(page.getByRole('status'), 'Allowed 1 request more');
  expect([await statusOf(codex), await statusOf(claude)]).toEqual([200, 429]);

  // The open tab recovers from a restart by itself, but its token is now worthless.
  running.process.kill('SIGINT');
  await shows(page.getByRole('alert'), 'Flyball is not responding.');
  await running.finished;
  await machine.openPage();
  await page.getByRole('alert').waitFor({ state: 'detached' });
  await page.locator('.spend').getByRole('link', { name: 'codex' }).click();
  await page.getByRole('button', { name: 'Stop… codex' }).click();
  await submit();
  await shows(page.locator('dialog.ask'), `code of flyball run of codex (pid ${codex.process.pid})`);
  await enter('two');
  await shows(page.getByRole('status'), 'Stopped codex');
  await until(
    () => statusOf(codex),
    (status) => status === 403,
  );
  expect(await statusOf(claude)).toBe(429);

  await page.goto(`${address}?view=limits`);
  await shows(page.locator('main'), /Denies WebFetch.*Requires approval of action:Push.*contains\("<b>"\)/s);
  await page.setViewportSize(PHONE);
  expect(await flawsOf(page)).toEqual([]);
  expect(await page.context().cookies()).toEqual([]);
  expect(await page.evaluate('JSON.stringify([sessionStorage, localStorage])')).not.toContain('один');
  expect(errors).toEqual([]);
});
