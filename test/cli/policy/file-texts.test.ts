import { mkdirSync, renameSync, rmSync, statSync, symlinkSync, utimesSync } from 'node:fs';
import { basename } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type FileSystem, FileTexts, LOCAL_FILE_SYSTEM } from '../../../cli/policy/file-texts.ts';
import { readFiles } from '../../../cli/policy/policy-files.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { createFolder } from '../../folder.ts';

/** Watches real files with a fake clock. `timeAt` simulates a file system with different timestamps and no inodes. */
function watch(files: Readonly<Record<string, string>>, timeAt?: (nowMs: number) => number) {
  const folder = createFolder(files);
  onTestFinished(folder.remove);
  let nowMs = 0;
  let writtenMs = 0;
  const reads: string[] = [];
  const system: FileSystem = {
    nowMs: () => nowMs,
    read: (name) => {
      reads.push(basename(name));
      return LOCAL_FILE_SYSTEM.read(name);
    },
    stat: async (name) => {
      const stamp = await LOCAL_FILE_SYSTEM.stat(name);
      const timeMs = timeAt?.(writtenMs);
      return timeMs === undefined ? stamp : { ino: 0, size: stamp.size, mtimeMs: timeMs, ctimeMs: timeMs };
    },
  };
  const texts = new FileTexts(system);
  const look = async (afterMs: number) => {
    nowMs += afterMs;
    const read = await readFiles([folder.path], texts);
    return { texts: read.files.map(({ text }) => text), reads: reads.splice(0) };
  };
  return {
    folder,
    look,
    settle: () => look(0).then(() => look(3_000)),
    write: (name: string, text: string): void => {
      writtenMs = nowMs;
      folder.write(name, text);
    },
  };
}

describe('polling a folder', () => {
  it('reads no file while nothing changes, and then only the changed one', async () => {
    const files = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`${i}.yaml`, 'old']));
    const { look, settle, write } = watch(files);
    await settle();
    expect(await look(250)).toEqual({ texts: Array(100).fill('old'), reads: [] });
    write('0.yaml', 'newer');
    expect(await look(250)).toEqual({ texts: ['newer', ...Array(99).fill('old')], reads: ['0.yaml'] });
  });

  it('detects a replaced file with the same size and mtime, as after rsync', async () => {
    const { folder, look, settle } = watch({ 'a.yaml': 'old', '.a': 'new' });
    for (const name of ['a.yaml', '.a']) utimesSync(folder.pathOf(name), 1, 1);
    await settle();
    renameSync(folder.pathOf('.a'), folder.pathOf('a.yaml'));
    expect((await look(250)).texts).toEqual(['new']);
  });

  it('detects an in-place edit that preserves size and mtime, as after cp -p', async () => {
    const { folder, look, settle, write } = watch({ 'a.yaml': 'old' });
    const path = folder.pathOf('a.yaml');
    utimesSync(path, 1, 1);
    await settle();
    const { ctimeMs } = statSync(path);
    // The fake clock runs ahead of the kernel's, so also wait for the kernel's timestamp to advance.
    while (statSync(path).ctimeMs === ctimeMs) {
      write('a.yaml', 'new');
      utimesSync(path, 1, 1);
    }
    expect((await look(250)).texts).toEqual(['new']);
  });

  it("detects the ..data swap in a mounted ConfigMap, although the file's symlink is unchanged", async () => {
    const { folder, look, settle } = watch({});
    const publish = (version: string, text: string): void => {
      mkdirSync(folder.pathOf(version));
      folder.write(`${version}/a.yaml`, text);
      utimesSync(folder.pathOf(`${version}/a.yaml`), 1, 1);
      symlinkSync(version, folder.pathOf('..data_tmp'));
      renameSync(folder.pathOf('..data_tmp'), folder.pathOf('..data'));
    };
    publish('..1', 'old');
    symlinkSync('..data/a.yaml', folder.pathOf('a.yaml'));
    expect((await settle()).texts).toEqual(['old']);
    publish('..2', 'new');
    rmSync(folder.pathOf('..1'), { recursive: true });
    expect((await look(250)).texts).toEqual(['new']);
  });

  it.each([
    ['2 s', 2_000, 0, 0],
    ['2 s, an hour ahead', 2_000, HOUR_MS, 0],
    ['2 s, an hour behind', 2_000, -HOUR_MS, 0],
    ['16 ms, an hour behind', 16, -HOUR_MS, 0.5],
  ])(
    'detects a same-size edit within one tick of %s, then stops rereading',
    async (_, tickMs, skewMs, partMs) => {
      const timeAt = (nowMs: number): number => 9 * HOUR_MS + skewMs + nowMs - (nowMs % tickMs) + partMs;
      const { look, write } = watch({ 'a.yaml': 'old' }, timeAt);
      await look(0);
      await look(tickMs - 1);
      write('a.yaml', 'new');
      expect((await look(3_000)).texts).toEqual(['new']);
      expect((await look(250)).reads).toEqual([]);
    },
  );

  it('detects a same-size edit within a minute if timestamps never change', async () => {
    const { look, settle, write } = watch({ 'a.yaml': 'old' }, () => 0);
    await settle();
    write('a.yaml', 'new');
    expect((await look(60_000)).texts).toEqual(['new']);
  });
});
