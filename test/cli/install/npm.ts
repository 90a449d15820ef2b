// The real npm programs that `make` installs into .cache/npm.

import { dirname, join } from 'node:path';

/** The major versions of npm that the manual supports. */
export const NPM_MAJORS = [10, 11, 12] as const;

/** Returns a PATH that selects this npm, and a Node that all of them support. */
export function pathWithNpm(major: (typeof NPM_MAJORS)[number]): string {
  const npm = join(import.meta.dirname, `../../../.cache/npm/${major}/node_modules/.bin`);
  return `${npm}:${dirname(process.execPath)}:${process.env.PATH}`;
}
