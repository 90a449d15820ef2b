// A file of the state folder, written whole or not at all: whatever ends the process or the machine, the old text or the new one is
// there.

import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Replaces the text of a file that its owner alone may read. Its folder is made if need be. One writer at a time. */
export async function replaceFile(path: string, text: string): Promise<void> {
  const written = `${path}.new`;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  try {
    // What a dead process left there may have another mode.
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
    // On a full disk it takes the room of others. What went wrong first is what matters.
    await rm(written, { force: true }).catch(() => undefined);
    throw error;
  }
}

/** There is no file, or no folder for it: writing says what is wrong with that. */
export function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR');
}
