// A folder that lives as long as its test.

import { onTestFinished } from 'vitest';
import { createFolder, type Folder } from './folder.ts';

/** One with these files. */
export function folderOf(files: Parameters<typeof createFolder>[0] = {}): Folder {
  const folder = createFolder(files);
  onTestFinished(folder.remove);
  return folder;
}

/** The path of an empty one. */
export function temporaryFolder(): string {
  return folderOf().path;
}
