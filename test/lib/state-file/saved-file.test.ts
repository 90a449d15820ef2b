import { readFileSync, rmSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SavedFile } from '../../../lib/state-file/saved-file.ts';
import { createFolder } from '../../folder.ts';
import { SILENT } from '../../silent-log.ts';

/** A file whose first write has failed, because a file is in the place of its folder until `repair`. */
async function failToSave(text: string) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const folder = createFolder({ state: '' });
  onTestFinished(() => {
    vi.useRealTimers();
    folder.remove();
  });
  const warned = Promise.withResolvers<void>();
  const warn = vi.fn(() => warned.resolve());
  const file = new SavedFile(folder.pathOf('state/stops'), 'stops', { ...SILENT, warn });
  file.keep(text);
  await warned.promise;
  const repair = () => rmSync(folder.pathOf('state'));
  return { file, warn, repair, read: () => readFileSync(file.path, 'utf8') };
}

it('retries a failed write until it succeeds, and warns once', async () => {
  const { warn, repair, read } = await failToSave('stopped');
  for (let attempt = 0; attempt < 3; attempt += 1) {
    expect(vi.getTimerCount()).toBe(1);
    vi.runOnlyPendingTimers();
    while (vi.getTimerCount() === 0) await setImmediate();
  }
  repair();
  vi.runOnlyPendingTimers();
  await expect.poll(read).toBe('stopped');
  expect(warn).toHaveBeenCalledOnce();
});

it('retries a failed write when it is closed', async () => {
  const { file, repair, read } = await failToSave('stopped');
  repair();
  await file.close();
  expect(read()).toBe('stopped');
});

it('writes only the newest text after a failure', async () => {
  const { file, repair, read } = await failToSave('first');
  file.keep('second');
  file.keep('third');
  repair();
  await file.close();
  expect(read()).toBe('third');
});

it('stops retrying once it is closed, because another process may then own the folder', async () => {
  const { file } = await failToSave('stopped');
  await file.close();
  expect(vi.getTimerCount()).toBe(0);
});
