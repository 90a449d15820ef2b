// The table of the long suites' results. The Markdown page is the only record, so this file both writes and parses it.

import { pathsOf } from './scopes.ts';

export type SuiteResult = {
  readonly suite: string;
  readonly isPassed: boolean;
  readonly commit: string;
  /** The day on which the suite ended, as YYYY-MM-DD in UTC. */
  readonly date: string;
  readonly minutes: number;
};

/** What is being tested: its version, and the suites that it needs. */
export type Candidate = {
  readonly version: string;
  readonly suites: readonly string[];
  /** Whether the source that can affect a suite is the same as in the commit of its result. */
  readonly isCurrent: (result: SuiteResult) => boolean;
};

const ROW = /^\| `make (.+)` \| (passed|\*\*failed\*\*) \| (.+) \| (\d{4}-\d\d-\d\d) \| (\d+) \|/gm;

const titleOf = (version: string): string => `# Long suites of version ${version}`;

/** Returns the results on the page that belong to this version, by suite. */
export function parseResults(page: string, { version }: Candidate): Map<string, SuiteResult> {
  if (page.split(/\r?\n/, 1)[0] !== titleOf(version)) return new Map();
  const results = [...page.matchAll(ROW)].map(([, suite = '', result, commit = '', date = '', minutes]) => ({
    suite,
    isPassed: result === 'passed',
    commit,
    date,
    minutes: Number(minutes),
  }));
  // A merge can leave two rows for a suite. Failures are sorted last, so that they take precedence.
  results.sort((a, b) => Number(b.isPassed) - Number(a.isPassed));
  return new Map(results.map((result) => [result.suite, result]));
}

/** Renders the page, with a row for each of the candidate's suites. */
export function renderResults(
  results: ReadonlyMap<string, SuiteResult>,
  { version, suites }: Candidate,
): string {
  const rows = suites.map((suite) => {
    const [result, paths] = [results.get(suite), pathsOf(suite).join(', ')];
    if (result === undefined) return `| \`make ${suite}\` | not run | | | | ${paths} |`;
    const { isPassed, commit, date, minutes } = result;
    return `| \`make ${suite}\` | ${isPassed ? 'passed' : '**failed**'} | ${commit} | ${date} | ${minutes} | ${paths} |`;
  });
  return `${titleOf(version)}

[\`make long-runs\`](../CONTRIBUTING.md#long-runs) writes this table. A result counts for a release until a later commit changes
one of the paths in its last column, or a source file that no row covers. If paths are nested, the longest one decides.

| suite | result | commit | date | minutes | repeated after a change to |
|---|---|---|---|--:|---|
${rows.join('\n')}
`;
}

/** Returns the suites that have failed, or have no result that counts. */
export function findUnproven(page: string, candidate: Candidate): string[] {
  const results = parseResults(page, candidate);
  return candidate.suites.filter((suite) => {
    const result = results.get(suite);
    return !result?.isPassed || !candidate.isCurrent(result);
  });
}
