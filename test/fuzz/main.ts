// `make fuzz`: runs the properties of each *.fuzz.test.ts for MINUTES, in rounds whose seeds count up from SEED. ONLY chooses files by
// parts of their paths. A round has a number of cases, not a time limit, so it can be repeated exactly and a parser that hangs fails it.

import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';

const FIRST_CASES = 100;
const MAX_CASES = 1_000_000;
/** Rounds grow while they are shorter than this, which keeps them below the timeout of a test. */
const SHORT_ROUND_MS = 25_000;
/** A test timeout cannot interrupt an infinite loop, so rounds have their own timeout. */
const HUNG_ROUND_MS = 300_000;

const { SEED, MINUTES, ONLY } = process.env;
const firstSeed = Number(SEED || Math.floor(Date.now() / 1_000));
const minutes = Number(MINUTES || 10);
const all = globSync('test/**/*.fuzz.*test.ts').toSorted();
const wanted = (ONLY ?? '').trim().split(/\s+/);
const files = all.filter((file) => wanted.some((part) => file.includes(part)));

if (!Number.isSafeInteger(firstSeed)) exitWith(`SEED="${SEED}" is not a whole number`);
if (!(minutes > 0)) exitWith(`MINUTES="${MINUTES}" is not a number above 0`);
if (files.length === 0) exitWith(`ONLY="${ONLY ?? ''}" matches none of these files:\n${all.join('\n')}`);

console.log(`SEED=${firstSeed} MINUTES=${minutes}, files: ${files.length}`);
process.exitCode = files.map(fuzz).includes(false) ? 1 : 0;

/** Returns false as soon as a round fails. */
function fuzz(file: string): boolean {
  const endMs = performance.now() + minutes * 60_000;
  let cases = FIRST_CASES;
  let total = 0;
  for (let seed = firstSeed; performance.now() < endMs; seed += 1) {
    const startMs = performance.now();
    if (!runRound(file, seed, cases)) return false;
    total += cases;
    if (performance.now() - startMs < SHORT_ROUND_MS) cases = Math.min(cases * 3, MAX_CASES);
  }
  console.log(`ok      ${file}: ${total} cases for each property`);
  return true;
}

function runRound(file: string, seed: number, cases: number): boolean {
  // Use threads, which exit with their process. A forked worker in an infinite loop would keep running.
  const words = ['run', '--pool', 'threads', file];
  const { status, stdout, stderr, error } = spawnSync('vitest', words, {
    env: { ...process.env, SEED: String(seed), FUZZ_CASES: String(cases) },
    encoding: 'utf8',
    timeout: HUNG_ROUND_MS,
    killSignal: 'SIGKILL',
  });
  if (status === 0) return true;
  console.log([stdout, stderr, error?.message].join('\n'));
  console.log(`FAILED  ${file}; repeat it: SEED=${seed} FUZZ_CASES=${cases} npx vitest ${words.join(' ')}`);
  return false;
}

function exitWith(problem: string): never {
  console.error(`make fuzz: ${problem}`);
  process.exit(2);
}
