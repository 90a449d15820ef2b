// What a tab shows, and a keyboard to work it with. Scripts for the tab are text: the tests have no types of the DOM.

import axe from 'axe-core';
import type { Locator, Page } from 'playwright-core';
import { until } from '../../sidecar/until.ts';

/** More stops of the focus than any screen has. */
const MAX_TABS = 80;

/** Resolves once the first of these has the text. */
export async function shows(locator: Locator, text: string | RegExp): Promise<void> {
  const read = async (): Promise<string> =>
    (await locator.allInnerTexts())[0]?.replace(/\s+/g, ' ').trim() ?? '';
  await until(read, (shown) => (typeof text === 'string' ? shown.includes(text) : text.test(shown)));
}

/** The name of what has the focus; of the body, where nothing has, `nothing`. */
export function focused(page: Page): Promise<string> {
  return page.evaluate(`(({ activeElement: it, body }) =>
    it === body ? 'nothing' : (it.ariaLabel ?? it.labels?.[0]?.textContent ?? it.textContent).trim())(document)`);
}

/** Presses Tab until the button or link with this name has the focus, then Enter. */
export async function pressByKeys(page: Page, name: string): Promise<void> {
  const named = { name, exact: true };
  await page.getByRole('button', named).or(page.getByRole('link', named)).first().waitFor();
  for (let tabs = 0; (await focused(page)) !== name; tabs++) {
    if (tabs > MAX_TABS) throw new Error(`Tab does not reach "${name}"`);
    await page.keyboard.press('Tab');
  }
  await page.keyboard.press('Enter');
}

/** What axe finds, and whatever scrolls sideways. */
export async function flawsOf(page: Page): Promise<string[]> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(axe.source);
  return page.evaluate(`axe.run({ resultTypes: ['violations'], preload: false }).then(({ violations }) => [
    ...violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => id + ': ' + html + failureSummary)),
    ...${SIDEWAYS},
  ])`);
}

const SIDEWAYS = `[document.documentElement, ...document.querySelectorAll('dialog')]
  .filter((it) => it.scrollWidth > it.clientWidth)
  .map((it) => it.tagName + ' of ' + it.clientWidth + ' px scrolls to ' + it.scrollWidth)`;

/** The page and its dialogs, where they are wider than their window. */
export function sidewaysOf(page: Page): Promise<string[]> {
  return page.evaluate(SIDEWAYS);
}

/** The names in the table of who spends what, without its sum. */
export function rowNames(page: Page): Promise<string[]> {
  return page.locator('.spend tbody tr:not(.sum) th').allInnerTexts();
}
