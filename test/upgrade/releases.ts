// The real builds of earlier releases.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** The timeout of a hook that calls `buildRelease`. The first build on a machine installs the release's packages. */
export const BUILD_MS = 1_200_000;

/** The last commit of 0.7, which `buildRelease` accepts too. */
export const LAST_OF_0_7 = '8c7e242e';

/** Builds a version in the table of docs/reference/compatibility.md once per machine, and returns its `bin/flyball`. */
export async function buildRelease(version: string): Promise<string> {
  const { stdout } = await promisify(execFile)('make', ['-s', 'released-program', `RELEASED=${version}`], {
    cwd: join(import.meta.dirname, '../..'),
    env: { ...process.env, MAKEFLAGS: '' },
  });
  return stdout.trim();
}
