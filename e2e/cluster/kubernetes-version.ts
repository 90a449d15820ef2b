// `make e2e KUBE=v1.35.12`: before the tests, a copy of the testbed with that version is built, once. It needs Go, and a quarter of an hour.

import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runProgram } from './program.ts';
import { KUBERNETES, TESTBED } from './start-cluster.ts';

/** Called by vitest. The tests take the copy for the testbed. */
export async function setup(): Promise<void> {
  if (KUBERNETES === undefined || !existsSync(TESTBED)) return;
  const folder = join(tmpdir(), `flyball-testbed-${KUBERNETES}`);
  cpSync(TESTBED, folder, { recursive: true, filter: (path) => path !== join(TESTBED, 'bin') });
  const versions = readFileSync(join(TESTBED, 'versions.env'), 'utf8');
  const changed = versions.replace(/^KUBERNETES=.*/m, `KUBERNETES=${KUBERNETES}`);
  writeFileSync(join(folder, 'versions.env'), changed);
  await runProgram(join(folder, 'build'), []);
  process.env.FLYBALL_TESTBED = folder;
}
