// Migrates a `--state` folder of version 0.7 or earlier, which kept some of its records in the user's folder.
// A gateway imports its keys itself, and every process copies the stops that apply to it.

import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { MANIFEST } from '../../lib/state-file/manifest.ts';

/** Every process of those versions created this file in its folder. */
const ALWAYS_WRITTEN = 'use.db';

/** They do not say which process wrote them, so each folder gets all of them. Commands list each record once. */
const RECORDS = ['trusted-addresses', 'approvals.jsonl', 'budgets.jsonl', 'notices'];

/**
 * Copies the records if the folder is of such a version. The originals stay, because they may be of other processes.
 * @throws Problem if a copy fails. The next start tries again.
 */
export function importRecords(userFolder: string, folder: string): void {
  if (!existsSync(join(folder, ALWAYS_WRITTEN)) || existsSync(join(folder, MANIFEST))) return;
  try {
    for (const name of RECORDS.filter((each) => existsSync(join(userFolder, each))))
      cpSync(join(userFolder, name), join(folder, name), { recursive: true, force: false });
    makeFolderSync(join(folder, MANIFEST));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException; // Only node:fs can throw here.
    const message = `failed to copy records from ${userFolder} to ${folder} (${code}); check their permissions and the disk`;
    throw new Problem('UNAVAILABLE', message, error);
  }
}
