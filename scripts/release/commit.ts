// Names the commit that a recorded result belongs to.

import { execFileSync } from 'node:child_process';

/** Follows the commit of a checkout that has uncommitted changes. Nobody can repeat such a run. */
export const WITH_CHANGES = ' with changes';

/** The pages and recordings that suites and benchmarks rewrite, which do not count as changes. */
const REWRITTEN = ['*.md', 'test/real-agents/*results.json', 'test/real-agents/tools/offers.jsonl'];

const git = (...words: string[]): string => execFileSync('git', words, { encoding: 'utf8' }).trim();

/** The uncommitted changes in the current folder, as `git status` lists them; empty if there are none. */
export function listChanges(): string {
  return git('status', '--porcelain', '--', '.', ...REWRITTEN.map((path) => `:!${path}`));
}

/** The commit of the current folder, followed by `WITH_CHANGES` if it has any. */
export function describeCommit(): string {
  return git('rev-parse', '--short=8', 'HEAD') + (listChanges() === '' ? '' : WITH_CHANGES);
}

/** The time of the current folder's commit, in milliseconds since 1970. */
export function readCommittedMs(): number {
  return Date.parse(git('log', '-1', '--no-show-signature', '--format=%cI'));
}
