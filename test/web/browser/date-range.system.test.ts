// Projects and date ranges in a browser.

import { expect, it } from 'vitest';
import { sumOf } from '../server/page-world.ts';
import { PHONE } from './chromium.ts';
import { emptyScene, NOW_MS } from './scenes.ts';
import { flawsOf, shows } from './screen.ts';
import { useStages } from './staged.ts';

const open = useStages();

it('shows what each project cost between two typed dates, which survive a reload', async () => {
  const sums = [
    sumOf('claude', 4_190_000, Date.parse('2026-10-05T12:00Z'), { project: 'shop' }),
    sumOf('codex', 1_500_000, Date.parse('2026-10-31T12:00Z'), { project: 'api' }),
    sumOf('claude', 7_000_000, NOW_MS, { project: 'shop' }),
  ];
  const stage = await open({ ...emptyScene(), sums });
  const { page } = stage;
  const shop = page.locator('.spend tbody tr', { hasText: 'shop' });
  await stage.visit();
  await page.getByRole('button', { name: 'Project' }).click();
  const from = page.getByLabel('From', { exact: true });
  const before = await from.boundingBox();
  await from.pressSequentially('01012026');
  await shows(shop, '$11.19');
  expect((await from.boundingBox())?.x, 'the field stays in place').toBe(before?.x);
  await page.getByLabel('To', { exact: true }).fill('2026-10-31');
  await page.reload();
  await shows(page.locator('.spend .sum'), '$5.69');
  await page.setViewportSize(PHONE);
  expect(await flawsOf(page)).toEqual([]);
  await page.getByRole('button', { name: 'Clear dates' }).click();
  await shows(shop, '$7.00');
  await expect.poll(() => from.inputValue()).toBe('');
});

it("shows an earlier month before this month's first call", async () => {
  const sums = [sumOf('claude', 4_190_000, Date.parse('2026-10-05T12:00Z'))];
  const stage = await open({ ...emptyScene(), sums });
  await stage.visit();
  await stage.page.getByLabel('From', { exact: true }).fill('2026-10-01');
  await shows(stage.page.locator('.spend'), '$4.19');
});
