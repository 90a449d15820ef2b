// Migrates a `--state` folder of version 0.7 or earlier, which kept some of its records in the user's folder.
// A gateway imports its keys itself, and every process copies the stops that apply to it.

import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { MANIFEST } from '../../lib/state-file/manifest.ts';

/** Every process of those versions created this file in its folder. */
const ALWAYS_WRITTEN = 'use.db';

/** Marks a folder that needs no import. The manifest alone does not, because a command may have created it. */
const IMPORTED = 'imported';

/** They do not say which process wrote them, so each folder gets all of them. Commands list each record once. */
const RECORDS = ['trusted-addresses', 'approvals.jsonl', 'budgets.jsonl', 'notices'];

/**
 * Copies the records if the folder is of such a version. The originals stay, because they may be of other processes.
 * @throws Problem if a copy fails. The next start tries again.
 */
export function importRecords(userFolder: string, folder: string): void {
  const done = join(folder, MANIFEST, IMPORTED);
  if (existsSync(done)) return;
  const names = existsSync(join(folder, ALWAYS_WRITTEN)) ? RECORDS : [];
  try {
    for (const name of names.filter((each) => existsSync(join(userFolder, each))))
      cpSync(join(userFolder, name), join(folder, name), { recursive: true, force: false });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException; // Only node:fs can throw here.
    const message = `failed to copy records from ${userFolder} to ${folder} (${code}); check their permissions and the disk`;
    throw new Problem('UNAVAILABLE', message, error);
  }
  // Without the mark, the next start only looks for records again.
  attempt(() => {
    makeFolderSync(join(folder, MANIFEST));
    writeFileSync(done, '', { mode: 0o600 });
  });
}
