// Runs the long suites on a release candidate: the commit that set the version, and the fixes after it.
//
//   run [SUITE]   runs that suite, or else all that are due, and records each result in an empty commit
//   check         fails unless no suite is due, each failure has a cause, and everything is committed

import { spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import {
  type Commit,
  commitEmpty,
  describeCommit,
  hasChangedSince,
  listChanges,
  listCommitsAfter,
  listCommitsOfVersion,
} from '../release/commit.ts';
import { listRuns, listUnexplained, namesSuite, toMessage } from './record.ts';
import { SUITES } from './suites.ts';

const LOGS = '.cache/long-runs';

/** Variables that would make a suite run only in part, or not at all. */
const NARROWING =
  /^(?:MAKEFLAGS|MFLAGS|ONLY|CLIENT|TABLE|LATEST|CALLS|MINUTES|SEEDS?|TUNINGS|SCENARIO|KIND|CELLS|PART|SAMPLE|ABORTS|FUZZ_CASES|OUTAGE_S|REWRITE)$/;

/**
 * The suites whose last run on this version did not pass, or was followed by a commit that names them. Any later change
 * to the source also repeats `make test-all`.
 */
function listDue(commits: readonly Commit[]): string[] {
  const runs = listRuns(commits);
  return SUITES.filter((suite) => {
    const last = runs.findLast((run) => run.suite === suite);
    if (!last?.isPassed || !commits.some(({ id }) => id.startsWith(last.tested))) return true;
    if (suite.startsWith('test-all ') && hasChangedSince(last.tested)) return true;
    return listCommitsAfter(last.tested).some((commit) => namesSuite(commit, suite));
  });
}

/** Runs a suite, records its result, and returns whether it passed. */
function runSuite(suite: string): boolean {
  const tested = describeCommit();
  const log = `${LOGS}/${tested}-${suite.replace(/\W/g, '-')}.log`;
  console.log(`make ${suite}: running; its output is in ${log}`);
  mkdirSync(LOGS, { recursive: true });
  const output = openSync(log, 'w');
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !NARROWING.test(name)));
  const startMs = performance.now();
  const isPassed =
    spawnSync('make', suite.split(' '), { env, stdio: ['ignore', output, output] }).status === 0;
  closeSync(output);
  const minutes = Math.ceil((performance.now() - startMs) / 60_000);
  commitEmpty(toMessage({ suite, isPassed, tested }, minutes));
  console.log(`make ${suite}: ${isPassed ? 'passed' : 'FAILED'} after ${minutes} min`);
  return isPassed;
}

function run(only: string): number {
  if (only !== '' && !SUITES.includes(only)) {
    console.error(`unknown suite "${only}": SUITE must be one of\n${SUITES.join('\n')}`);
    return 2;
  }
  const due = only === '' ? listDue(listCommitsOfVersion()) : [only];
  let failed = 0;
  for (const suite of due) {
    const changes = listChanges();
    if (changes !== '') {
      console.error(
        `cannot record a run of uncommitted changes: commit them, or run make ${suite}\n${changes}`,
      );
      return 1;
    }
    if (!runSuite(suite)) failed += 1;
  }
  console.log(`${due.length - failed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

function check(): number {
  const commits = listCommitsOfVersion();
  const problems = Object.entries({
    'cannot release uncommitted changes: commit or remove them': listChanges([]).match(/.+/g) ?? [],
    'these suites are due: run make long-runs (or, in a shallow clone, git fetch --unshallow)': listDue(
      commits,
    ).map((suite) => `make ${suite}`),
    'these runs failed: say why in a commit message, with a line "Cause: COMMIT TEXT" for each':
      listUnexplained(commits).map(({ id, suite }) => `${id.slice(0, 8)} make ${suite}`),
  }).filter(([, lines]) => lines.length > 0);
  for (const [problem, lines] of problems) console.error([problem, ...lines].join('\n  '));
  return problems.length === 0 ? 0 : 1;
}

const [command, suite = ''] = process.argv.slice(2);
process.exitCode = command === 'run' ? run(suite) : check();
