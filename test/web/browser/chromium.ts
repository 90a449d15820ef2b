// Chromium for web UI tests, with tabs that record their requests and errors.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';

/** Shorter than the test timeout, but long enough for a stalled machine. */
const WAIT_MS = 60_000;

export const DESKTOP = { width: 1440, height: 900 };
export const PHONE = { width: 390, height: 844 };

export type Tab = {
  readonly page: Page;
  /** The URL of each request so far. */
  readonly requests: URL[];
  /** Exceptions, and what the content security policy has blocked. */
  readonly errors: string[];
};

export function startChromium(): Promise<Browser> {
  const executablePath = (process.env.PATH ?? '')
    .split(delimiter)
    .map((folder) => join(folder, 'chromium'))
    .find(existsSync);
  if (executablePath === undefined)
    throw new Error('The tests of the page need chromium on PATH, on Debian: apt-get install chromium');
  const args = ['--disable-gpu', '--disable-quic', '--font-render-hinting=none', '--disable-lcd-text'];
  return chromium.launch({ executablePath, args });
}

/** Opens a tab with isolated cookies. Close it with `page.context().close()`. */
export async function openTab(browser: Browser, options: BrowserContextOptions): Promise<Tab> {
  const context = await browser.newContext({ viewport: DESKTOP, reducedMotion: 'reduce', ...options });
  context.setDefaultTimeout(WAIT_MS);
  const tab: Tab = { page: await context.newPage(), requests: [], errors: [] };
  tab.page.on('request', (request) => tab.requests.push(new URL(request.url())));
  tab.page.on('pageerror', (error) => tab.errors.push(String(error)));
  tab.page.on('dialog', (dialog) => {
    tab.errors.push(`a script has opened a dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  tab.page.on('console', (message) => {
    if (message.text().includes('Content Security Policy')) tab.errors.push(message.text());
  });
  return tab;
}
