// Which source files can affect each suite. A scope lists what it excludes, so that a new folder affects every suite.

import { isUnchangedSince } from '../release/commit.ts';

/** Changes to these leave every result valid: the manual, the tests, and the tools that only serve them. */
const NOT_SOURCE = [
  '*.md',
  'docs',
  'test',
  'e2e',
  'bench',
  '.ci',
  '.github',
  'scripts/long-runs',
  'scripts/reference',
  'scripts/make/long-runs.mk',
];

const CLUSTER_FILES = ['helm', 'Dockerfile', 'scripts/image', 'scripts/release', 'examples/kubernetes'];
const WRAPPER_FILES = ['bin', 'deploy', 'cli/run', 'cli/capture', 'cli/doctor', 'cli/import', 'web/browser'];

/** A part of the source, with its name in the table and the git pathspecs that it excludes. */
export type Scope = { readonly name: string; readonly excluded: readonly string[] };

const EVERYTHING: Scope = { name: 'all source', excluded: NOT_SOURCE };
const PROGRAMS: Scope = { name: 'all but the chart and images', excluded: [...NOT_SOURCE, ...CLUSTER_FILES] };
const LIBRARIES: Scope = {
  name: 'all but the chart, images and laptop tools',
  excluded: [...PROGRAMS.excluded, ...WRAPPER_FILES],
};

/** Returns the source that can affect a suite. Simulations start no program, and the next group starts no cluster. */
export function scopeOf(suite: string): Scope {
  if (/^(?:verify|sim)\b/.test(suite)) return LIBRARIES;
  return /^(?:storms|soak|identity-test|openclaw-service|repeats|clients)\b/.test(suite)
    ? PROGRAMS
    : EVERYTHING;
}

/** Whether the source that can affect a suite is the same in HEAD as in `commit`. */
export function isUnaffectedSince(commit: string, suite: string): boolean {
  return isUnchangedSince(commit, scopeOf(suite).excluded);
}
