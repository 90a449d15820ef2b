// Projects and date ranges in a browser.

import { expect, it } from 'vitest';
import { PHONE } from './chromium.ts';
import { emptyScene, NOW_MS } from './scenes.ts';
import { sumOf } from '../server/page-world.ts';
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
  await page.getByLabel('From', { exact: true }).pressSequentially('01012026');
  await shows(shop, '$11.19');
  await page.getByLabel('To', { exact: true }).fill('2026-10-31');
  await page.reload();
  await shows(page.locator('.spend .sum'), '$5.69');
  await page.setViewportSize(PHONE);
  expect(await flawsOf(page)).toEqual([]);
  await page.getByRole('button', { name: 'Clear dates' }).click();
  await shows(shop, '$7.00');
  await expect.poll(() => page.getByLabel('From', { exact: true }).inputValue()).toBe('');
});
