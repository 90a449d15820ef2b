// `make fuzz`: runs the tests that depend on the seed, with other seeds than the test tiers. Those of each *.fuzz.test.ts run for
// MINUTES, in rounds whose seeds count up from SEED, and all others run once. ONLY chooses files by parts of their paths. A round has a
// number of cases, not a time limit, so it can be repeated exactly and a parser that hangs fails it.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { text } from 'node:stream/consumers';
import { selectTests } from '../select-tests.ts';

const FIRST_CASES = 100;
const MAX_CASES = 1_000_000;
/** Rounds grow while they are shorter than this, which keeps them below the timeout of a test. */
const SHORT_ROUND_MS = 25_000;
/** A test timeout cannot interrupt an infinite loop, so rounds have their own timeout. */
const HUNG_ROUND_MS = 300_000;

/** The code by which a test depends on the seed. */
const SEEDED = /\bfc\s*\.(?:assert|check|sample)\(|\benv\.SEED\b|\bSEED\b.* = process\.env/;

const { SEED, MINUTES, ONLY } = process.env;
const firstSeed = Number(SEED || Math.floor(Date.now() / 1_000));
const minutes = Number(MINUTES || 10);
const wanted = (ONLY ?? '').trim().split(/\s+/);
const files = globSync('test/**/*.test.ts')
  .filter((file) => wanted.some((part) => file.includes(part)))
  .toSorted();
const fuzzFiles = files.filter((file) => file.includes('.fuzz.'));
const otherTests = selectTests(
  files.filter((file) => !fuzzFiles.includes(file)),
  SEEDED,
);

if (!Number.isSafeInteger(firstSeed)) exitWith(`SEED="${SEED}" is not a whole number`);
if (!(minutes > 0)) exitWith(`MINUTES="${MINUTES}" is not a number above 0`);
if (fuzzFiles.length + otherTests.length === 0)
  exitWith(`ONLY="${ONLY ?? ''}" matches no file with a test that depends on the seed`);

console.log(`SEED=${firstSeed} MINUTES=${minutes}, files to fuzz: ${fuzzFiles.length}`);
if (otherTests.length > 0 && !runOnce(otherTests)) process.exitCode = 1;
// A round has its own process group, which gets no signals from the terminal. The `exit` event ends it.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));
await Promise.all(Array.from({ length: availableParallelism() }, fuzzRemainingFiles));

/** Returns whether the tests pass with the first seed, and their usual number of cases. */
function runOnce(tests: readonly string[]): boolean {
  const env = { ...process.env, SEED: String(firstSeed) };
  const isPassed = spawnSync('vitest', ['run', ...tests], { env, stdio: 'inherit' }).status === 0;
  if (!isPassed) console.log(`FAILED  a test above; repeat it: SEED=${firstSeed} make unit ONLY=FILE`);
  return isPassed;
}

async function fuzzRemainingFiles(): Promise<void> {
  for (let file = fuzzFiles.shift(); file !== undefined; file = fuzzFiles.shift())
    if (!(await fuzz(file))) process.exitCode = 1;
}

/** Returns false as soon as a round fails. */
async function fuzz(file: string): Promise<boolean> {
  const endMs = performance.now() + minutes * 60_000;
  let cases = FIRST_CASES;
  let total = 0;
  for (let seed = firstSeed; performance.now() < endMs; seed += 1) {
    const startMs = performance.now();
    if (!(await runRound(file, seed, cases))) return false;
    total += cases;
    if (performance.now() - startMs < SHORT_ROUND_MS) cases = Math.min(cases * 3, MAX_CASES);
  }
  console.log(`ok      ${file}: ${total} cases for each property`);
  return true;
}

async function runRound(file: string, seed: number, cases: number): Promise<boolean> {
  const words = ['run', file];
  const round = spawn('vitest', words, {
    env: { ...process.env, SEED: String(seed), FUZZ_CASES: String(cases) },
    detached: true,
  });
  await once(round, 'spawn');
  // Kill the whole group, because a worker in an infinite loop would outlive vitest.
  const kill = (): void => void process.kill(-Number(round.pid), 'SIGKILL');
  const timer = setTimeout(kill, HUNG_ROUND_MS);
  process.on('exit', kill);
  const [[status, signal], ...output] = await Promise.all([
    once(round, 'close'),
    text(round.stdout),
    text(round.stderr),
  ]);
  clearTimeout(timer);
  process.off('exit', kill);
  if (status === 0) return true;
  console.log(
    [
      ...output,
      signal && `the round was ended by ${signal}; its time limit is ${HUNG_ROUND_MS / 1_000} s`,
    ].join('\n'),
  );
  console.log(`FAILED  ${file}; repeat it: SEED=${seed} FUZZ_CASES=${cases} npx vitest ${words.join(' ')}`);
  return false;
}

function exitWith(problem: string): never {
  console.error(`make fuzz: ${problem}`);
  process.exit(2);
}
