// How the web UI refreshes: what it requests and when, and which state survives an update.

import { expect, it } from 'vitest';
import { until } from '../../sidecar/until.ts';
import { busyScene, crowdScene, dayBudget, longNamesScene, NOW_MS, oneAgentScene, sumOf } from './scenes.ts';
import { flawsOf, rowNames, shows } from './screen.ts';
import type { Stage } from './stage.ts';
import { useStages } from './staged.ts';

const open = useStages();
const THIS_HOUR_MS = NOW_MS - 32 * 60_000;

const routesOf = (urls: readonly URL[]): string[] =>
  urls.map(({ pathname }) => pathname.replace('/v1/page/', ''));
const row = ({ page }: Stage, name: string) => page.locator('.spend tbody tr', { hasText: name });

it('the first screen shows blocked agents with cause and end time, the monthly forecast, and spend by agent', async () => {
  const stage = await open(busyScene());
  const { page } = stage;
  await stage.visit();
  await shows(
    page.locator('h1'),
    /^4 agents are blocked, 1 of them waiting for your approval\. December will cost about \$2,\d[05]0; its budget is \$3,500\.$/,
  );
  await shows(
    page.locator('.blocked li', { hasText: 'code-review' }),
    /Denied in platform The limit .* too low for the next call, with \$0\.04 left\..* at least \$0\.16\. Until 00:00 in 9 h 28 min/,
  );
  await shows(
    row(stage, 'researcher'),
    /^researcher Asks \$24\.87 .* \$24\.87 of \$25\.00 today, blocking calls$/,
  );
  for (const part of ['.blocked li:last-child', '.month figcaption', '.spend tbody tr:nth-child(3)']) {
    const { y = Number.NaN, height = 0 } = (await page.locator(part).boundingBox()) ?? {};
    expect(y + height, part).toBeLessThan(900);
  }
});

it("shows times in the viewer's time zone", async () => {
  const stage = await open(busyScene(), { timezoneId: 'Asia/Tokyo' });
  await stage.visit();
  await shows(stage.page.locator('.blocked li', { hasText: 'test-fixer' }), 'at 22:40');
  await shows(stage.page.locator('.blocked li', { hasText: 'code-review' }), 'Until 15 Dec, 09:00');
});

it('tables are updated and sorted as often as the headline, and keep their page after a reload', async () => {
  const stage = await open(longNamesScene());
  const { page, history, source } = stage;
  const [firstRow, pager] = [page.locator('tbody tr:not(.sum)').first(), page.locator('.pager')];
  await stage.visit();
  await shows(firstRow, 'west-10');
  const newcomer = { agent: 'newcomer', namespace: 'default', today: 900, budget: 1 };
  await history.add([sumOf(newcomer, THIS_HOUR_MS, 900_000_000)]);
  await stage.pass(2_000);
  await shows(firstRow, /^newcomer .*\$900\.00/);

  await page.getByRole('link', { name: 'Limits', exact: true }).click();
  await shows(firstRow, /^customer.*daily-spend/);
  source.scene.limits.push(dayBudget(newcomer));
  await stage.pass(2_000);
  await shows(firstRow, 'newcomer');
  await page.getByRole('button', { name: 'Next' }).click();
  await page.reload();
  await shows(pager, '51–61');

  await page.getByRole('link', { name: 'Overview' }).click();
  await shows(pager, '1–50 of 61');
  await page.getByRole('button', { name: 'Next' }).click();
  await page.getByRole('link', { name: 'west-69' }).click();
  await page.getByRole('button', { name: 'Close' }).click();
  await shows(pager, '51–61 of 61');
  // A saved link may name a page that no longer exists.
  await stage.visit('?page=9');
  await shows(pager, '1–50 of 61');
});

it('the URL stores view, grouping, order, search and selected agent, and Back restores them', async () => {
  const stage = await open(busyScene());
  const { page } = stage;
  await stage.visit('?by=nonsense&order=up&view=none');
  await page.getByLabel('Find an agent').fill('TRI');
  await until(
    () => rowNames(page),
    (names) => names.join() === 'support-triage',
  );
  await page.getByRole('button', { name: 'Denied', exact: true }).click();
  await page.getByRole('link', { name: 'support-triage' }).click();
  expect(new URL(page.url()).search).toBe(
    '?by=agent&order=-denied&q=TRI&agent=support-triage&agentNamespace=support',
  );

  await page.reload();
  await shows(page.getByRole('dialog'), '79 available now, at 120 calls per minute');
  await page.goBack();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  expect(await page.getByLabel('Find an agent').inputValue()).toBe('TRI');
});

it('unchanged responses are not resent, and a hidden tab sends no requests', async () => {
  const stage = await open(oneAgentScene());
  const { page, requests } = stage;
  await stage.visit();
  await shows(page.locator('h1'), 'Spent $0.0042 so far today.');
  await row(stage, 'All 2').waitFor();
  const unchanged = page.waitForResponse(
    (response) => response.url().includes('/rows?') && response.status() === 304,
  );
  await stage.pass(2_000);
  await unchanged;

  // Headless Chromium never hides a tab by itself. Effects run after the next frame.
  const setHidden = (isHidden: boolean) =>
    page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'))`);
  const mark = async (): Promise<number> => {
    await Promise.all([page.waitForRequest('**/mark'), page.evaluate(`fetch('mark').then(() => 0)`)]);
    return requests.length;
  };
  await setHidden(true);
  await page.clock.runFor(1_000);
  const hiddenAt = await mark();
  await stage.history.add([sumOf({ agent: 'coder', namespace: 'default' }, THIS_HOUR_MS, 1_000_000)]);
  await stage.pass(60_000);
  expect(await mark()).toBe(hiddenAt + 1);
  await setHidden(false);
  await shows(page.locator('h1'), 'Spent $1.00 so far today.');
});

it('keeps showing figures that cannot be refreshed, marked as stale', async () => {
  const stage = await open(busyScene());
  const { page } = stage;
  await stage.visit();
  await row(stage, 'researcher').waitFor();
  await page.context().setOffline(true);
  await stage.pass(2_000);
  await shows(page.getByRole('alert'), 'Flyball is not responding.');
  await stage.pass(38_000);
  await shows(page.locator('.live'), /^Not updated for (38|40) s$/);
  await shows(row(stage, 'researcher'), '$24.87');

  stage.source.scene.sidecars = { connected: 39, silent: 2, behind: 0 };
  await page.context().setOffline(false);
  await stage.pass(2_000);
  await shows(page.getByRole('alert'), '2 of 41 sidecars not reporting: spend may be higher.');
  await shows(page.locator('.live'), 'Live');
});

it('with 10,000 agents, the UI uses three routes with small responses and makes no per-row requests', async () => {
  const stage = await open(crowdScene());
  const { page, requests } = stage;
  const overview = page.waitForResponse('**/overview?*');
  await stage.visit();
  expect((await (await overview).body()).length).toBeLessThan(20_000);
  await row(stage, 'All 40').waitFor();
  await shows(
    page.locator('.blocked'),
    /^13 agents .* Allow \$65\.00 250 agents namespace team-22 Stopped by sre/,
  );
  expect(await flawsOf(page)).toEqual([]);

  await page.getByRole('link', { name: '13 agents' }).click();
  await shows(page.locator('.pager'), '1–50 of 10,000');
  await shows(page.locator('.spend tbody tr').nth(1), 'Asks');
  const first = await rowNames(page);
  await page.getByRole('button', { name: 'Next' }).click();
  await until(
    () => rowNames(page),
    (names) => names.every((name) => !first.includes(name)),
  );
  await shows(page.locator('.pager'), '51–100 of 10,000');
  await page.getByLabel('Find an agent').fill('-4711');
  await until(
    () => rowNames(page),
    (names) => names.join() === 'support-4711',
  );

  expect(new Set(routesOf(requests))).toEqual(
    new Set(['/', '/page.css', '/page.js', 'session', 'overview', 'rows']),
  );
  expect(new Set(requests.filter(({ pathname }) => pathname.endsWith('rows')).map(String)).size).toBe(4);
});
