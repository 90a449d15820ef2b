// A folder that lives as long as its test.

import { onTestFinished } from 'vitest';
import { createFolder } from './folder.ts';

/** The path of an empty one. */
export function temporaryFolder(): string {
  const { path, remove } = createFolder();
  onTestFinished(remove);
  return path;
}
