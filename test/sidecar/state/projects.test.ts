// Which sidecars share the saved usage of policies with equal names.

import { renameSync, rmSync, symlinkSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, it } from 'vitest';
import { createMachine, limitOf } from './machine.ts';

const ALL = undefined;

describe.each([
  ['a budget', [limitOf('budget: {limit: 5, period: Total}')]],
  ['a slow rate', [limitOf('rates: [{limit: 5, window: 744h}]')]],
])('%s', (_, limits) => {
  it('is not shared by two projects, and each keeps its own usage', async () => {
    const { spend } = createMachine();
    await spend(2, 'shop', limits);
    await spend(1, 'blog', limits);
    expect([await spend(ALL, 'shop'), await spend(ALL, 'blog')]).toEqual([3, 4]);
  });

  it('is shared by sidecars that load the same file at the same time, also through a link', async () => {
    const { start, folder } = createMachine();
    const direct = await start('shop', limits);
    symlinkSync(folder.pathOf('shop'), folder.pathOf('link'));
    const linked = await start('link');
    await direct.call();
    expect([await linked.spend(2), await direct.spend()]).toEqual([2, 2]);
  });

  it('is shared by name in a folder that the user has named', async () => {
    const { spend, folder } = createMachine();
    const settings = { state: folder.pathOf('named') };
    await spend(2, 'shop', limits, { settings });
    expect(await spend(ALL, 'blog', limits, { settings })).toBe(3);
  });

  it('follows a project that is moved', async () => {
    const { spend, folder } = createMachine();
    await spend(1, 'blog', limits);
    await spend(2, 'shop', limits);
    renameSync(folder.pathOf('shop'), folder.pathOf('store'));
    expect([await spend(ALL, 'store'), await spend(ALL, 'blog')]).toEqual([3, 4]);
  });

  it.each([
    ['older', ['shop', 'blog']],
    ['newer', ['blog', 'shop']],
  ])('is not refilled if the %s project is moved, and the other is deleted', async (_, order) => {
    const { spend, folder } = createMachine();
    for (const project of order) await spend(project === 'shop' ? 3 : 1, project, limits);
    rmSync(folder.pathOf('blog'), { recursive: true });
    renameSync(folder.pathOf('shop'), folder.pathOf('store'));
    expect(await spend(ALL, 'store')).toBe(2);
  });

  it('is kept if the default folder is later named with --state', async () => {
    const { spend, userFolder } = createMachine();
    await spend(1, 'blog', limits);
    await spend(2, 'shop', limits);
    expect(await spend(ALL, 'shop', undefined, { settings: { state: userFolder } })).toBe(3);
  });
});

it('starts every project from the usage that was saved without a file', async () => {
  const { spend, userFolder } = createMachine();
  const limits = [limitOf('budget: {limit: 5, period: Total}')];
  await spend(2, 'shop', limits);
  const database = new DatabaseSync(`${userFolder}/use.db`);
  database.exec('DELETE FROM policy_file; DELETE FROM budget_start');
  database.close();
  const spent = [await spend(ALL, 'blog', limits), await spend(ALL, 'shop'), await spend(ALL, 'blog')];
  expect(spent).toEqual([3, 3, 0]);
});
