// Names the commit that a recorded result belongs to.

import { execFileSync, spawnSync } from 'node:child_process';

/** Follows the commit of a checkout that has uncommitted changes. Nobody can repeat such a run. */
const WITH_CHANGES = ' with changes';

const RECORDINGS = ['test/real-agents/*results.json', 'test/real-agents/tools/offers.jsonl'];

/** The pages and recordings that suites and benchmarks rewrite, which do not count as changes. */
const REWRITTEN = ['*.md', ...RECORDINGS];

const allBut = (paths: readonly string[]): string[] => ['--', '.', ...paths.map((path) => `:!${path}`)];

const git = (...words: string[]): string => execFileSync('git', words, { encoding: 'utf8' }).trim();

/** The uncommitted changes in the current folder, as `git status` lists them; empty if there are none. */
export function listChanges(ignored: readonly string[] = REWRITTEN): string {
  return git('status', '--porcelain', '--untracked-files=normal', ...allBut(ignored));
}

/** The commit of the current folder, followed by `WITH_CHANGES` if it has any. */
export function describeCommit(): string {
  return git('rev-parse', '--short=8', 'HEAD') + (listChanges() === '' ? '' : WITH_CHANGES);
}

/**
 * Returns the files in which HEAD differs from `commit`, a result of `describeCommit`, apart from the suites' recordings. A
 * moved file is listed under both names. Returns undefined for a commit with changes, and for one that this clone lacks.
 */
export function listChangedSince(commit: string): string[] | undefined {
  if (!/^[0-9a-f]+$/.test(commit)) return undefined;
  const words = ['diff-tree', '-r', '-z', '--name-only', commit, 'HEAD', ...allBut(RECORDINGS)];
  const { status, stdout } = spawnSync('git', words, { encoding: 'utf8' });
  return status === 0 ? stdout.split('\0').slice(0, -1) : undefined;
}
