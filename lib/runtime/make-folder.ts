// Creates a folder and its parents, with owner-only permissions. Node's `recursive` option is avoided because it can
// hang. That happens if a file system reports "no such file" below an existing parent, as /proc does.

import { mkdirSync, statSync } from 'node:fs';
import { mkdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';

const OWNER_ONLY = { mode: 0o700 };

/**
 * Creates a folder and its parents. Does nothing if the folder exists.
 *
 * @throws If a file system operation fails.
 */
export async function makeFolder(path: string, hasParent = false): Promise<void> {
  try {
    await mkdir(path, OWNER_ONLY);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST' && (await stat(path)).isDirectory()) return;
    if (code !== 'ENOENT' || hasParent || dirname(path) === path) throw error;
    await makeFolder(dirname(path));
    await makeFolder(path, true);
  }
}

/** Like `makeFolder`, but synchronous. */
export function makeFolderSync(path: string, hasParent = false): void {
  try {
    mkdirSync(path, OWNER_ONLY);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST' && statSync(path).isDirectory()) return;
    if (code !== 'ENOENT' || hasParent || dirname(path) === path) throw error;
    makeFolderSync(dirname(path));
    makeFolderSync(path, true);
  }
}
