// Decides one approval request in a browser. Run it beside the cluster's kubectl: main.ts SEARCH BUTTON COMMAND...
// The command prints a link to the web UI, and keeps running.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chromium } from 'playwright-core';

const [search = '', button = '', program = '', ...words] = process.argv.slice(2);
const command = spawn(program, words, { stdio: ['ignore', 'pipe', 'inherit'] });
const browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
try {
  const link = String((await once(command.stdout, 'data'))[0]).trim();
  const page = await browser.newPage();
  await page.goto(link);
  await page.locator('.asks').filter({ hasText: search }).getByRole('button', { name: button }).click();
  await page.locator('.asks').filter({ hasText: search }).waitFor({ state: 'detached' });
} finally {
  command.kill();
  await browser.close();
}
