// Archives with GNU tar. The same files make the same archive.

import { execFileSync } from 'node:child_process';

/** Keeps the builder's user names, file times and hard links out of the archive. */
const REPRODUCIBLE = [
  '--sort=name',
  '--mtime=@0',
  '--owner=0',
  '--group=0',
  '--numeric-owner',
  '--format=gnu',
  '--hard-dereference',
];

/**
 * Writes these `entries` of `directory` to `file`, compressed if its name ends in `gz`.
 *
 * @throws If tar fails.
 */
export function writeTar(file: string, directory: string, entries: readonly string[]): void {
  const compression = file.endsWith('gz') ? ['--use-compress-program=gzip --no-name'] : [];
  execFileSync('tar', [...REPRODUCIBLE, ...compression, '-C', directory, '-cf', file, ...entries]);
}
