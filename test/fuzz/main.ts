// `make fuzz`: runs the properties of each *.fuzz.test.ts for MINUTES, in rounds whose seeds count up from SEED. ONLY chooses files by
// parts of their paths. A round has a number of cases, not a time limit, so it can be repeated exactly and a parser that hangs fails it.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { text } from 'node:stream/consumers';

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
// A round has its own process group, which gets no signals from the terminal. The `exit` event ends it.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));
for (const file of files) if (!(await fuzz(file))) process.exitCode = 1;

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
