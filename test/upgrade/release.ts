// The real build of the last release.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** The timeout of a hook that calls `buildRelease`. The first build on a machine installs the release's packages. */
export const BUILD_MS = 1_200_000;

/** Builds the last release, `RELEASED` in scripts/make/programs.mk, once per machine. Returns its `bin/flyball`. */
export async function buildRelease(): Promise<string> {
  const { stdout } = await promisify(execFile)('make', ['-s', 'released-program'], {
    cwd: join(import.meta.dirname, '../..'),
    env: { ...process.env, MAKEFLAGS: '' },
  });
  return stdout.trim();
}
