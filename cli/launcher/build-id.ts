// Identifies which build a bundle belongs to. This is needed because files from different builds are incompatible, and
// an upgrade may replace the files before a running process has loaded them all.

import { readFileSync } from 'node:fs';

/** Name of the file in the bundle folder that contains the build ID. */
export const BUILD_ID_FILE = 'build-id';

/** Returns a function that reports whether `folder` still contains the current build. */
export function pinBuild(folder: string): () => boolean {
  const pinned = readBuildId(folder);
  return () => readBuildId(folder) === pinned;
}

function readBuildId(folder: string): string | undefined {
  try {
    return readFileSync(`${folder}/${BUILD_ID_FILE}`, 'latin1');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
