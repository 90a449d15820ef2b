// Spend by team in a browser, from calls through a real sidecar.

import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { startFlyball } from '../../cli/flyball.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { openTab, startChromium } from './chromium.ts';
import { flawsOf, shows } from './screen.ts';

const POLICY = policyOf([
  `{name: teams, per: ["tag:team"], unit: USD, budget: {limit: "500.00", period: Total},
      overrides: [{key: {"tag:team": research}, limit: "2000.00"}]}`,
]);
const MARKUP = '<img src=x onerror=alert(1)>';

it('the tab for a custom key shows each value as plain text, with its amount', async () => {
  const [provider, browser] = await Promise.all([createProvider(), startChromium()]);
  const folder = folderOf({ 'policy.yaml': POLICY });
  const ports = ['--port', '0', '--health-port', '0', '--page-port', '0'];
  const serve = startFlyball(['serve', ...ports, '--policies', folder.pathOf('policy.yaml')], {
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl },
  });
  onTestFinished(async () => {
    serve.process.kill();
    await Promise.all([serve.finished, browser.close(), provider.close()]);
  });
  const said = await serve.said('To connect an agent');
  const openaiBaseUrl = `${/listening on (\S+),/.exec(said)?.[1]}/openai/v1`;
  for (const team of ['research', 'research', MARKUP])
    await askChat({ openaiBaseUrl }, chatBody({}), { 'flyball-tag-team': team });
  await askChat({ openaiBaseUrl }, chatBody({}));

  const { page, errors } = await openTab(browser, {});
  await page.goto(/The web UI is at (\S+)/.exec(said)?.[1] ?? '');
  await page.getByLabel('Group by').getByRole('button', { name: 'tag:team' }).click();
  await page.reload();
  const rowOf = (hasText: string) => page.locator('.spend tbody tr', { hasText });
  await shows(rowOf('research'), 'of $2,000');
  await shows(rowOf(MARKUP), 'of $500');
  await shows(rowOf('no tag:team'), 'of $500');
  expect([errors, await flawsOf(page)]).toEqual([[], []]);
});
