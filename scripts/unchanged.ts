// Runs a command, and fails if it has changed, added or removed a file that git does not ignore. Edits that were there
// before do not count. Run: node scripts/unchanged.ts COMMAND [ARGUMENT...]

import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';

/** The digest of each file below the current folder. */
function readDigests(): ReadonlyMap<string, string> {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
    encoding: 'utf8',
    maxBuffer: Number.POSITIVE_INFINITY,
  });
  const files = listed.split('\0').filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
  return new Map(files.map((path) => [path, createHash('sha256').update(readFileSync(path)).digest('hex')]));
}

const [command = '', ...args] = process.argv.slice(2);
const before = readDigests();
const { status, error } = spawnSync(command, args, { stdio: 'inherit' });
if (error !== undefined) throw error;
if (status !== 0) process.exit(status ?? 1);

const after = readDigests();
const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
  (path) => before.get(path) !== after.get(path),
);
if (changed.length > 0) {
  console.error(
    `error: these generated files were out of date:\n${changed.map((path) => `  ${path}`).join('\n')}`,
  );
  console.error('hint: they have been regenerated; review and commit them');
  process.exit(1);
}
