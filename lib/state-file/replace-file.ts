// Replaces a file atomically. After a crash of the process or the machine, the file has either the old or the new text.

import { open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { makeFolder } from '../runtime/make-folder.ts';

/**
 * Replaces a file, and creates its folder if needed. The new file is readable only by its owner. Concurrent writers are
 * not supported.
 */
export async function replaceFile(path: string, text: string): Promise<void> {
  const written = `${path}.new`;
  await makeFolder(dirname(path));
  try {
    // A file left by a dead process may have other permissions.
    await rm(written, { force: true });
    const file = await open(written, 'wx', 0o600);
    try {
      await file.writeFile(text);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(written, path);
  } catch (error) {
    // Free the space in case the disk is full. The first error is the one to report.
    await rm(written, { force: true }).catch(() => undefined);
    throw error;
  }
}

/**
 * Whether the error means that the file or its folder does not exist. A later write reports any problem with the
 * folder.
 */
export function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR');
}
