import { execFileSync } from 'node:child_process';
import { lstatSync, readdirSync, readFileSync, symlinkSync, utimesSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { replaceFile, replaceFileSync } from '../../../lib/state-file/replace-file.ts';
import { createFolder, type Folder } from '../../folder.ts';

const MODULE = new URL('../../../lib/state-file/replace-file.ts', import.meta.url);

function folderWith(files: Record<string, string>): Folder {
  const folder = createFolder(files);
  onTestFinished(() => folder.remove());
  return folder;
}

/** Runs a script after a shell command. The script has the module as `files`. Returns its output. */
function runAfter(command: string, script: string, { path }: Folder): string {
  const node = [
    process.execPath,
    '--input-type=module',
    '-e',
    `import * as files from '${MODULE}'; ${script}`,
  ];
  return execFileSync('sh', ['-c', `${command}; exec "$@"`, 'sh', ...node], { cwd: path, encoding: 'utf8' });
}

describe.each([replaceFile, replaceFileSync].map((replace) => [replace.name, replace] as const))(
  '%s',
  (name, replace) => {
    it('replaces a link with a private file, and leaves its target unchanged', async () => {
      const folder = folderWith({ target: 'old' });
      const file = folder.pathOf('file');
      symlinkSync('target', file);
      await replace(file, 'new');
      expect([readFileSync(file, 'utf8'), lstatSync(file).mode]).toEqual(['new', 0o100_600]);
      expect(readFileSync(folder.pathOf('target'), 'utf8')).toBe('old');
    });

    it('removes the old drafts of killed processes, but not a recent draft or a file of the user', async () => {
      const [stale, recent, foreign] = ['other.flyball-1.new', 'file.flyball-2.new', 'file.1.new'] as const;
      const folder = folderWith({ [stale]: '', [recent]: '', [foreign]: '' });
      for (const old of [stale, foreign]) utimesSync(folder.pathOf(old), 0, 0);
      await replace(folder.pathOf('file'), 'new');
      await expect.poll(() => readdirSync(folder.path).sort()).toEqual(['file', foreign, recent]);
    });

    it('fails, keeps the old file and leaves no draft if only a part of the text fits', () => {
      const folder = folderWith({ file: 'old' });
      const script = `try { await files.${name}('file', 'x'.repeat(1e5)) } catch ({ code }) { console.log(code) }`;
      expect(runAfter('ulimit -f 4', script, folder)).toBe('EFBIG\n');
      expect([readdirSync(folder.path), readFileSync(folder.pathOf('file'), 'utf8')]).toEqual([
        ['file'],
        'old',
      ]);
    });
  },
);

it('sets the given mode regardless of the umask', () => {
  const folder = folderWith({});
  runAfter('umask 077', `files.replaceFileSync('file', '', { mode: 0o644 })`, folder);
  expect(lstatSync(folder.pathOf('file')).mode).toBe(0o100_644);
});
