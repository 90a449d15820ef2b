// Reads and writes the git history, for the results of suites and benchmarks.

import { execFileSync } from 'node:child_process';

/** Follows the commit of a checkout that has uncommitted changes. Nobody can repeat such a run. */
const WITH_CHANGES = ' with changes';

/** The pages and recordings that suites and benchmarks rewrite, which do not count as changes. */
const REWRITTEN = ['*.md', 'test/real-agents/*results.json', 'test/real-agents/tools/offers.jsonl'];

const allBut = (paths: readonly string[]): string[] => ['--', '.', ...paths.map((path) => `:!${path}`)];

const git = (...words: string[]): string =>
  execFileSync('git', words, { encoding: 'utf8', maxBuffer: Infinity }).trim();

/** The uncommitted changes in the current folder, as `git status` lists them; empty if there are none. */
export function listChanges(ignored: readonly string[] = REWRITTEN): string {
  return git('status', '--porcelain', '--untracked-files=normal', ...allBut(ignored));
}

/** The commit of the current folder, followed by `WITH_CHANGES` if it has any. */
export function describeCommit(): string {
  return git('rev-parse', '--short=8', 'HEAD') + (listChanges() === '' ? '' : WITH_CHANGES);
}

/** Whether HEAD differs from `commit`, apart from the files that suites rewrite. */
export function hasChangedSince(commit: string): boolean {
  return git('diff', '--name-only', commit, 'HEAD', ...allBut(REWRITTEN)) !== '';
}

export type Commit = { readonly id: string; readonly message: string };

function listCommits(...selection: string[]): Commit[] {
  return git('log', '-z', '--reverse', '--topo-order', '--format=%H %B', ...selection)
    .split('\0')
    .slice(0, -1)
    .map((entry) => ({
      id: entry.slice(0, entry.indexOf(' ')),
      message: entry.slice(entry.indexOf(' ') + 1),
    }));
}

/** The commits of HEAD that `commit` lacks, oldest first. */
export function listCommitsAfter(commit: string): Commit[] {
  return listCommits(`${commit}..HEAD`);
}

/** The commit that set the version in package.json, and those after it. */
export function listCommitsOfVersion(): Commit[] {
  const candidate = listCommits('-G"version":', '--', 'package.json').slice(-1);
  return candidate.flatMap((commit) => [commit, ...listCommitsAfter(commit.id)]);
}

/** Adds a commit that changes no file, whatever is staged. */
export function commitEmpty(message: string): void {
  git('commit', '--quiet', '--allow-empty', '--only', '--message', message);
}
