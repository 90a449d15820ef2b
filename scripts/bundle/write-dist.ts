// All that runs, for a checkout, a package and an image alike.

import { execFileSync } from 'node:child_process';
import { chmodSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'rolldown';
import { pageBundle } from './page-bundle.ts';
import { MAIN, programBundle } from './program-bundle.ts';

/** Writes `dist/bundle` and `dist/dashboard` under `root`, which has the package's manifest. */
export async function writeDist(root: string): Promise<void> {
  await build(programBundle(root));
  await build(pageBundle(root));
  compile(join(root, MAIN));
}

/** Fills the cache of compiled code, which the program may have no right to write where it runs. */
function compile(main: string): void {
  // The help loads every command.
  execFileSync(process.execPath, [main, '--help'], { env: {} });
  const cache = join(main, '../compiled');
  // Node writes it for its own user alone.
  for (const file of readdirSync(cache, { recursive: true, encoding: 'utf8' }))
    chmodSync(join(cache, file), 0o755);
}
