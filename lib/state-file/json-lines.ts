// Append-only files with one JSON value per line, in the user's state folder. A crash may leave the last line torn, so
// readers skip damaged lines, and writers must start their text on a new line.

import { appendFileSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { parseJsonText } from '../../core/common/json-text.ts';
import { makeFolder, makeFolderSync } from '../runtime/make-folder.ts';

/** Some editors write one. */
const BYTE_ORDER_MARK = /^\uFEFF/;

const OWNER_FILE_MODE = 0o600;

/** `flush`: the text is on disk when the append has finished. */
type AppendOptions = { readonly flush: boolean };

/** The values of a file's text, in order. Empty and damaged lines are skipped. */
export function parseJsonLines(text: string): unknown[] {
  return text
    .split('\n')
    .map((line) => parseJsonText(line.replace(BYTE_ORDER_MARK, '')))
    .filter((value) => value !== undefined);
}

/** Appends text to a file. A missing file or folder is created for its owner only. Rejects with the system's error. */
export async function appendLines(path: string, text: string, { flush }: AppendOptions): Promise<void> {
  await makeFolder(dirname(path));
  await appendFile(path, text, { mode: OWNER_FILE_MODE, flush });
}

/** Like `appendLines`, but synchronous. Throws the system's error. */
export function appendLinesSync(path: string, text: string, { flush }: AppendOptions): void {
  makeFolderSync(dirname(path));
  appendFileSync(path, text, { mode: OWNER_FILE_MODE, flush });
}
