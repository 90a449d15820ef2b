// The table of the long suites' results. The Markdown page is the only record, so this file both writes and parses it.

import { WITH_CHANGES } from '../release/commit.ts';

export type SuiteResult = {
  readonly suite: string;
  readonly isPassed: boolean;
  readonly commit: string;
  /** The day on which the suite ended, as YYYY-MM-DD in UTC. */
  readonly date: string;
  readonly minutes: number;
};

/** What is being tested: its version, the time of its commit, and the suites that it needs. */
export type Candidate = {
  readonly version: string;
  readonly committedMs: number;
  readonly suites: readonly string[];
};

/** A version keeps its number while it is developed, so a result counts only for the commits of the next days. */
const VALID_DAYS = 14;

const ROW = /^\| `make (.+)` \| (passed|\*\*failed\*\*) \| (.+) \| (\d{4}-\d\d-\d\d) \| (\d+) \|$/gm;

const titleOf = (version: string): string => `# Long suites of version ${version}`;

/** Returns the results on the page that count for this candidate, by suite. */
export function parseResults(page: string, { version, committedMs }: Candidate): Map<string, SuiteResult> {
  if (page.split(/\r?\n/, 1)[0] !== titleOf(version)) return new Map();
  const results = [...page.matchAll(ROW)]
    .map(([, suite = '', result, commit = '', date = '', minutes]) => ({
      suite,
      isPassed: result === 'passed',
      commit,
      date,
      minutes: Number(minutes),
    }))
    .filter(({ date }) => committedMs - Date.parse(date) <= VALID_DAYS * 86_400_000);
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
    const result = results.get(suite);
    if (result === undefined) return `| \`make ${suite}\` | not run | | | |`;
    const { isPassed, commit, date, minutes } = result;
    return `| \`make ${suite}\` | ${isPassed ? 'passed' : '**failed**'} | ${commit} | ${date} | ${minutes} |`;
  });
  return `${titleOf(version)}

[\`make long-runs\`](../CONTRIBUTING.md#long-runs) writes this table.

| suite | result | commit | date | minutes |
|---|---|---|---|--:|
${rows.join('\n')}
`;
}

/** Returns the suites that have failed, or have no result that counts. */
export function findUnproven(page: string, candidate: Candidate): string[] {
  const results = parseResults(page, candidate);
  return candidate.suites.filter((suite) => {
    const result = results.get(suite);
    return !result?.isPassed || result.commit.endsWith(WITH_CHANGES);
  });
}
