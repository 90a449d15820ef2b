// Append-only files with one JSON value per line, in the user's state folder. A crash may leave the last line torn, so
// readers skip damaged lines, and writers must start their text on a new line.

import { appendFileSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { parseJsonText } from '../../core/common/json-text.ts';
import { makeFolder, makeFolderSync } from '../runtime/make-folder.ts';

/** Some editors add a byte order mark. */
const BYTE_ORDER_MARK = /^\uFEFF/;

const OWNER_FILE_MODE = 0o600;

/** With `flush`, the data is synced to disk before the append completes. */
type AppendOptions = { readonly flush: boolean };

/** Parses JSON Lines, skipping empty and corrupt lines. */
export function parseJsonLines(text: string): unknown[] {
  return text
    .split('\n')
    .map((line) => parseJsonText(line.replace(BYTE_ORDER_MARK, '')))
    .filter((value) => value !== undefined);
}

/**
 * Appends text to a file. A missing file or folder is created with owner-only permissions.
 *
 * @throws If a file system operation fails.
 */
export async function appendLines(path: string, text: string, { flush }: AppendOptions): Promise<void> {
  await makeFolder(dirname(path));
  await appendFile(path, text, { mode: OWNER_FILE_MODE, flush });
}

/**
 * Like `appendLines`, but synchronous.
 *
 * @throws If a file system operation fails.
 */
export function appendLinesSync(path: string, text: string, { flush }: AppendOptions): void {
  makeFolderSync(dirname(path));
  appendFileSync(path, text, { mode: OWNER_FILE_MODE, flush });
}
