import { expect, it, onTestFinished } from 'vitest';
import { readBackup, save, saveInFolder } from '../../cli/control/backup-files.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { restore } from '../../operator/backup/restore.ts';
import { createFolder } from '../folder.ts';
import { policyOf } from '../sidecar/governed.ts';
import { settled, useVirtualTime } from '../time/virtual-time.ts';
import { ControlWorld } from './control-world.ts';
import { createMemoryStore } from './store/memory-store.ts';

const clock = useVirtualTime();
const POLICY = policyOf(['{name: all, unit: Concurrency, max: 10}']);
const SERIES = /^flyball_control_last_backup_timestamp_seconds\{outcome="(\w+)"\} (\S+)$/gm;

function createWorld() {
  const [world, folder] = [new ControlWorld(), createFolder()];
  onTestFinished(() => world.close().then(folder.remove));
  const start = async () => {
    const { healthPort } = await world.start(POLICY);
    await settled();
    return async (): Promise<Record<string, number>> => {
      await settled();
      const text = await (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text();
      return Object.fromEntries(
        [...text.matchAll(SERIES)].map(([, outcome, time]) => [outcome, Number(time)]),
      );
    };
  };
  return { folder, start, store: createMemoryStore(clock, world.keys) };
}

it('a replica exports when a backup was last saved, and when a scheduled one last failed', async () => {
  const { folder, start, store } = createWorld();
  const scrape = await start();
  expect(await scrape()).toEqual({ saved: 0, failed: 0 });
  await saveInFolder(store, folder.path, 1);
  const { saved = 0 } = await scrape();
  expect(saved).toBeGreaterThan(0);
  await expect(saveInFolder(store, folder.pathOf('unmounted'), 1)).rejects.toThrow('existing folder');
  const after = await scrape();
  expect(after.saved).toBe(saved);
  expect(after.failed).toBeGreaterThan(saved);
});

it('a backup by hand counts if it is saved, and raises no alert if it fails', async () => {
  const { folder, start, store } = createWorld();
  const scrape = await start();
  await save(store, folder.pathOf('file'));
  await expect(save(store, folder.pathOf('file/below'))).rejects.toThrow('cannot write');
  const { saved, failed } = await scrape();
  expect([saved, failed]).toEqual([(await readBackup(folder.pathOf('file'))).takenMs / 1_000, 0]);
});

it('a backup is saved even if etcd accepts no writes', async () => {
  const { folder, start, store } = createWorld();
  await start();
  const full = { ...store, write: () => Promise.reject(new Problem('EXHAUSTED', 'etcd is full')) };
  expect(await save(full, folder.pathOf('file'))).toMatch(/^saved .*\nwarning: .*etcd is full\n$/);
});

it('after a restore, the restored backup is the last one', async () => {
  const [lost, next] = [createWorld(), createWorld()];
  await lost.start();
  await save(lost.store, lost.folder.pathOf('file'));
  const from = { ...(await readBackup(lost.folder.pathOf('file'))), takenMs: 5_000 };
  await restore({ store: next.store, clock, from, spentPercent: 0, by: 'ann' });
  expect(await (await next.start())()).toEqual({ saved: 5, failed: 0 });
});
