// Looks for programs and settings on this machine. Most of them do not exist, so nothing here throws.

import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';

const MAX_TEXT_BYTES = 4 * 2 ** 20;

/** The text of a regular file; '' if it cannot be read. Reading a named pipe would take its content from its owner. */
export function readText(file: string): string {
  const stats = attempt(() => statSync(file));
  if (!stats?.isFile() || stats.size > MAX_TEXT_BYTES) return '';
  return attempt(() => readTextFileSync(file)) ?? '';
}

/** The file that a shell would run for this word; undefined if there is none. `path` is a list like PATH. */
export function findExecutable(word: string, path = ''): string | undefined {
  const files = word.includes('/') ? [word] : path.split(delimiter).map((folder) => resolve(folder, word));
  return files.find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return statSync(file).isFile();
    } catch {
      return false;
    }
  });
}
