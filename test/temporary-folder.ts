// Temporary folders that are deleted after the test.

import { onTestFinished } from 'vitest';
import { createFolder, type Folder } from './folder.ts';

/** Creates a temporary folder with these files. */
export function folderOf(files: Parameters<typeof createFolder>[0] = {}): Folder {
  const folder = createFolder(files);
  onTestFinished(folder.remove);
  return folder;
}

/** Creates an empty temporary folder and returns its path. */
export function temporaryFolder(): string {
  return folderOf().path;
}
