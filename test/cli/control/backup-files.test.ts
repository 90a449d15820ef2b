// Backups in a folder, as the chart's CronJob saves them.

import { readdirSync, renameSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { readBackup, save, saveInFolder } from '../../../cli/control/backup-files.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { HEAD_KEY } from '../../../operator/registry/registry-layout.ts';
import type { Store } from '../../../operator/store/store.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { createMemoryStore, MemoryKeys } from '../../operator/store/memory-store.ts';

const nameOf = (day: number): string => `flyball-2020010${day}T000000.000Z.backup`;

async function createStore(lineage: string): Promise<Store> {
  const store = createMemoryStore(createClock(), new MemoryKeys());
  onTestFinished(() => store.close());
  const value = JSON.stringify({ lineage, revision: 1, entry: '', policies: {} });
  await store.write([], [{ kind: 'put', key: HEAD_KEY, value }]);
  return store;
}

/** Creates a folder with three daily backups and one unrelated user file. */
async function createBackups(store: Store): Promise<Folder> {
  const folder = createFolder({ 'before-upgrade.backup': 'mine' });
  onTestFinished(folder.remove);
  for (const day of [1, 2, 3]) await save(store, folder.pathOf(nameOf(day)));
  return folder;
}

it.each([
  [1, []],
  [2, [3]],
  [9, [1, 2, 3]],
])(
  '--keep %i keeps the new backup, the backups from days %j, and all unrelated files',
  async (keep, days) => {
    const store = await createStore('first');
    const folder = await createBackups(store);
    await saveInFolder(store, folder.path, keep);
    const names = readdirSync(folder.path).sort();
    expect(names.slice(0, -1)).toEqual(['before-upgrade.backup', ...days.map(nameOf)]);
    expect((await readBackup(folder.pathOf(names.at(-1) ?? ''))).entries).toContainEqual(
      expect.objectContaining({ key: HEAD_KEY }),
    );
  },
);

it('backups of an emptied etcd never replace older ones, even if the newest is corrupt', async () => {
  const folder = await createBackups(await createStore('first'));
  folder.write(nameOf(4), 'damaged');
  const before = readdirSync(folder.path);
  await expect(saveInFolder(await createStore('second'), folder.path, 1)).rejects.toThrow(
    `${nameOf(3)} is a backup of a different etcd`,
  );
  expect(readdirSync(folder.path)).toEqual(before);
});

it('a future-dated file does not cause the new backup to be deleted', async () => {
  const store = await createStore('first');
  const folder = await createBackups(store);
  renameSync(folder.pathOf(nameOf(3)), folder.pathOf(nameOf(3).replace('2020', '2999')));
  const [, saved = ''] = /keys to (.+)\n/.exec(await saveInFolder(store, folder.path, 1)) ?? [];
  expect((await readBackup(saved)).entries).toContainEqual(expect.objectContaining({ key: HEAD_KEY }));
});

it('--keep requires a folder', async () => {
  const store = await createStore('first');
  const folder = await createBackups(store);
  await expect(saveInFolder(store, folder.pathOf(nameOf(1)), 1)).rejects.toThrow(
    'requires an existing folder',
  );
});
