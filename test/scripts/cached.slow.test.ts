// The cache of the tests' programs, used from small checkouts that share a user's cache folder.

import { execFile } from 'node:child_process';
import { chmodSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { folderOf } from '../temporary-folder.ts';

const SCRIPT = readFileSync(join(import.meta.dirname, '../../scripts/cached'), 'utf8');
const INSTALL = 'cat version >>"$XDG_CACHE_HOME/installed"; cp version "$folder"; test ! -e broken';

/** Returns a function that installs the program in a new checkout with these files, and resolves to its version. */
function createMachine() {
  const cache = folderOf({ installed: '' });
  async function install(files: Record<string, string>): Promise<string> {
    const checkout = folderOf({ 'scripts/cached': SCRIPT, ...files });
    chmodSync(checkout.pathOf('scripts/cached'), 0o755);
    const env = { ...process.env, XDG_CACHE_HOME: cache.path };
    await promisify(execFile)(checkout.pathOf('scripts/cached'), ['.cache/a', INSTALL, 'version'], { env });
    return readFileSync(checkout.pathOf('.cache/a/version'), 'utf8');
  }
  return { install, listInstalled: () => readFileSync(cache.pathOf('installed'), 'utf8') };
}

it('each version is installed once, and every checkout gets its own version', async () => {
  const { install, listInstalled } = createMachine();
  for (const version of ['1', '1', '2', '1']) expect(await install({ version })).toBe(version);
  expect(listInstalled()).toBe('12');
});

it.runIf(process.platform === 'linux')('checkouts that need a program at once install it once', async () => {
  const { install, listInstalled } = createMachine();
  expect(await Promise.all([1, 2, 3, 4].map(() => install({ version: '1' })))).toEqual(['1', '1', '1', '1']);
  expect(listInstalled()).toBe('1');
});

it('a failed installation starts again', async () => {
  const { install, listInstalled } = createMachine();
  await expect(install({ version: '1', broken: '' })).rejects.toThrow();
  expect(await install({ version: '1' })).toBe('1');
  expect(listInstalled()).toBe('11');
});

it('replaces a folder that was installed into the checkout', async () => {
  expect(await createMachine().install({ version: '2', '.cache/a/version': '1' })).toBe('2');
});

it('a missing file of versions is an error', async () => {
  const { install, listInstalled } = createMachine();
  await expect(install({})).rejects.toThrow('version');
  expect(listInstalled()).toBe('');
});
