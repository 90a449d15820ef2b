// Names the commit that a recorded result belongs to.

import { execFileSync } from 'node:child_process';

/** Follows the commit of a checkout that has uncommitted changes. */
export const WITH_CHANGES = ' with changes';

const git = (...words: string[]): string => execFileSync('git', words, { encoding: 'utf8' }).trim();

/** The commit of the current folder. The pages and recordings that suites and benchmarks rewrite are not changes. */
export function describeCommit(): string {
  const changes = git('status', '--porcelain', '--', '.', ':!*.md', ':!test/real-agents/*.json');
  return git('rev-parse', '--short=8', 'HEAD') + (changes === '' ? '' : WITH_CHANGES);
}

/** The time of the current folder's commit, in milliseconds since 1970. */
export function readCommittedMs(): number {
  return Date.parse(git('log', '-1', '--format=%cI'));
}
