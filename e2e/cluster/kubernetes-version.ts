// `make e2e KUBE=v1.35.12`: builds a copy of the testbed for that version, once, before the tests. The build needs Go
// and takes about 15 minutes.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runProgram } from './program.ts';
import { findTestbed } from './start-cluster.ts';

/** Called by vitest. The tests use the copy as their testbed. */
export async function setup(): Promise<void> {
  const [version, testbed] = [process.env.KUBE, findTestbed()];
  if (!version || testbed === undefined) return;
  const folder = join(tmpdir(), `flyball-testbed-${version}`);
  cpSync(testbed, folder, { recursive: true, filter: (path) => path !== join(testbed, 'bin') });
  const versions = readFileSync(join(testbed, 'versions.env'), 'utf8');
  const changed = versions.replace(/^KUBERNETES=.*/m, `KUBERNETES=${version}`);
  writeFileSync(join(folder, 'versions.env'), changed);
  await runProgram(join(folder, 'build'), []);
  process.env.FLYBALL_TESTBED = folder;
}
