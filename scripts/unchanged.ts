// Runs a command, and fails if it has changed a tracked file, or added or removed one that git does not ignore. Edits
// that were there before do not count. Run: node scripts/unchanged.ts COMMAND [ARGUMENT...]

import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';

function listFiles(...flags: readonly string[]): string[] {
  const listed = execFileSync('git', ['ls-files', '-z', ...flags], {
    encoding: 'utf8',
    maxBuffer: Number.POSITIVE_INFINITY,
  });
  return listed.split('\0').filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
}

/** The digest of each file below the current folder. Untracked files get '', because one may be the log of this run. */
function readDigests(): ReadonlyMap<string, string> {
  const digestOf = (path: string): string => createHash('sha256').update(readFileSync(path)).digest('hex');
  return new Map([
    ...listFiles('--cached').map((path) => [path, digestOf(path)] as const),
    ...listFiles('--others', '--exclude-standard').map((path) => [path, ''] as const),
  ]);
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
