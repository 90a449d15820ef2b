// Names the commit that a recorded result belongs to.

import { execFileSync, spawnSync } from 'node:child_process';

/** Follows the commit of a checkout that has uncommitted changes. Nobody can repeat such a run. */
const WITH_CHANGES = ' with changes';

/** The pages and recordings that suites and benchmarks rewrite, which do not count as changes. */
const REWRITTEN = ['*.md', 'test/real-agents/*results.json', 'test/real-agents/tools/offers.jsonl'];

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
 * Whether HEAD has the same files as `commit`, a result of `describeCommit`, apart from the `ignored` paths. It is false
 * for a commit with changes, and for one that this clone lacks.
 */
export function isUnchangedSince(commit: string, ignored: readonly string[]): boolean {
  if (!/^[0-9a-f]+$/.test(commit)) return false;
  return spawnSync('git', ['diff-tree', '-r', '--quiet', commit, 'HEAD', ...allBut(ignored)]).status === 0;
}
