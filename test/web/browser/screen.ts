// Helpers that inspect a tab and operate it by keyboard. Browser scripts are strings, because the tests have no DOM
// types.

import axe from 'axe-core';
import type { Locator, Page } from 'playwright-core';
import { until } from '../../sidecar/until.ts';

/** An upper bound on the number of tab stops on any screen. */
const MAX_TABS = 80;

/** Resolves once the first matching element has the text. */
export async function shows(locator: Locator, text: string | RegExp): Promise<void> {
  const read = async (): Promise<string> =>
    (await locator.allInnerTexts())[0]?.replace(/\s+/g, ' ').trim() ?? '';
  await until(read, (shown) => (typeof text === 'string' ? shown.includes(text) : text.test(shown)));
}

/** The name of the focused element, or `nothing` if the body has focus. */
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

/** Returns axe violations and elements that scroll horizontally. */
export async function flawsOf(page: Page): Promise<string[]> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(axe.source);
  return page.evaluate(`axe.run({ resultTypes: ['violations'], preload: false }).then(({ violations }) => [
    ...violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => id + ': ' + html + failureSummary)),
    ...${SIDEWAYS},
  ])`);
}

const SIDEWAYS = `[document.documentElement, ...document.querySelectorAll('dialog, main .name, dialog .name, .button')]
  .filter((it) => it.scrollWidth > it.clientWidth || it.clientWidth > it.closest('.buttons')?.clientWidth)
  .map((it) => it.tagName + ' of ' + it.scrollWidth + ' px does not fit: ' + it.textContent.slice(0, 80))`;

/** Lists the page, and any dialogs, names and buttons, that overflow horizontally. */
export function sidewaysOf(page: Page): Promise<string[]> {
  return page.evaluate(SIDEWAYS);
}

/** The row names in the spend table, excluding the total. */
export function rowNames(page: Page): Promise<string[]> {
  return page.locator('.spend tbody tr:not(.sum) th').allInnerTexts();
}
