// Runs the long suites in the current checkout, and records their results.
//
//   run [SUITE]   runs that suite, or else all that have not passed on the current source
//   check         fails unless all have passed on it, and everything is committed
//   list          prints the suites as JSON, for the scheduled workflow

import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { describeCommit, listChanges } from '../release/commit.ts';
import { type Candidate, findUnproven, parseResults, renderResults } from './results.ts';
import { isUnaffectedSince } from './scopes.ts';
import { SUITES } from './suites.ts';

const PAGE = 'test/long-runs.md';
const LOGS = '.cache/long-runs';

/** Variables that would make a suite run only in part, or not at all. */
const NARROWING =
  /^(?:MAKEFLAGS|MFLAGS|ONLY|CLIENT|TABLE|LATEST|CALLS|MINUTES|SEEDS?|TUNINGS|SCENARIO|KIND|CELLS|PART|SAMPLE|ABORTS|FUZZ_CASES|OUTAGE_S|RELEASED|REWRITE)$/;

const readPage = (): string => (existsSync(PAGE) ? readFileSync(PAGE, 'utf8') : '');

function readCandidate(): Candidate {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
  return {
    version,
    suites: SUITES,
    isCurrent: ({ suite, commit }) => isUnaffectedSince(commit, suite),
  };
}

/** Replaces the page atomically: a concurrent run that read a truncated page would drop every result. */
function writePage(text: string): void {
  const temporary = `${PAGE}.${process.pid}.md`;
  writeFileSync(temporary, text);
  renameSync(temporary, PAGE);
}

/** Runs a suite, records its result, and returns whether it passed. */
function runSuite(suite: string, candidate: Candidate): boolean {
  const [commit, changes] = [describeCommit(), listChanges()];
  if (changes !== '')
    console.error(
      `warning: make ${suite} will not count for a release: commit these changes first\n${changes}`,
    );
  const log = `${LOGS}/${suite.replace(/\W/g, '-')}.log`;
  console.log(`make ${suite}: running; its output is in ${log}`);
  mkdirSync(LOGS, { recursive: true });
  const output = openSync(log, 'w');
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !NARROWING.test(name)));
  const startMs = performance.now();
  const isPassed =
    spawnSync('make', suite.split(' '), { env, stdio: ['ignore', output, output] }).status === 0;
  closeSync(output);
  const minutes = Math.ceil((performance.now() - startMs) / 60_000);
  const result = { suite, isPassed, commit, date: new Date().toISOString().slice(0, 10), minutes };
  writePage(renderResults(parseResults(readPage(), candidate).set(suite, result), candidate));
  console.log(`make ${suite}: ${isPassed ? 'passed' : 'FAILED'} after ${minutes} min`);
  return isPassed;
}

function run(only: string): number {
  if (only !== '' && !SUITES.includes(only)) {
    console.error(`unknown suite "${only}": SUITE must be one of\n${SUITES.join('\n')}`);
    return 2;
  }
  const candidate = readCandidate();
  const due = only === '' ? findUnproven(readPage(), candidate) : [only];
  const failed = due.filter((suite) => !runSuite(suite, candidate));
  console.log(`${due.length - failed.length} passed, ${failed.length} failed`);
  return failed.length === 0 ? 0 : 1;
}

function check(): number {
  const changes = listChanges([]);
  if (changes !== '') {
    console.error(`cannot release uncommitted changes: commit or remove them\n${changes}`);
    return 1;
  }
  const candidate = readCandidate();
  const unproven = findUnproven(readPage(), candidate);
  if (unproven.length === 0) return 0;
  console.error(
    `these suites have not passed on the current source, according to ${PAGE}: run make long-runs (or, in a shallow clone, git fetch --unshallow)`,
  );
  console.error(unproven.map((suite) => `  make ${suite}`).join('\n'));
  return 1;
}

const [command, suite = ''] = process.argv.slice(2);
if (command === 'list') console.log(JSON.stringify(SUITES));
else process.exitCode = command === 'run' ? run(suite) : check();
