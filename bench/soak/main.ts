// `make soak`: a day of traffic through one sidecar, with aborts and errors. Exits with 1 where something is left behind or miscounted.

import { machineLine } from '../machine-line.ts';
import { printTable } from '../report.ts';
import { judgeBooks, judgeMemory, toCounts, toLevelsMib } from './judge.ts';
import { MIN_CALLS_FOR_MEMORY, type SoakResult, soak } from './soak.ts';
import { DECK_CALLS } from './traffic.ts';

const calls = Number(process.env.CALLS || 5_000_000);
if (!Number.isSafeInteger(calls) || calls < DECK_CALLS) {
  console.error(`make soak: CALLS="${process.env.CALLS}" is not a whole number of at least ${DECK_CALLS}`);
  process.exit(2);
}

function printProgress(made: number, residentBytes: number): void {
  const seconds = (performance.now() / 1_000).toFixed(0);
  console.log(
    `${String(made).padStart(9)} calls  ${seconds.padStart(5)} s  ${(residentBytes / 2 ** 20).toFixed(0).padStart(4)} MiB`,
  );
}

/** Prints the figures, and returns what is wrong. */
function report({ books, residentBytes }: SoakResult): readonly string[] {
  printTable(
    ['', 'sidecar', 'meter or callers'],
    toCounts(books).map(({ what, sidecar, other }) => [what, String(sidecar), String(other)]),
  );
  console.log(`open sockets: ${books.warm.sockets} after the warm-up, ${books.last.sockets} at the end`);
  console.log(`other descriptors: ${books.warm.others} after the warm-up, ${books.last.others} at the end`);
  if (calls < MIN_CALLS_FOR_MEMORY) {
    console.log(`memory is not judged: that takes CALLS=${MIN_CALLS_FOR_MEMORY} or more`);
    return judgeBooks(books);
  }
  const { warm, last } = toLevelsMib(residentBytes);
  console.log(`resident memory: ${warm.toFixed(0)} MiB after the warm-up, ${last.toFixed(0)} MiB at the end`);
  return [...judgeBooks(books), ...judgeMemory(residentBytes)];
}

console.log(machineLine());
const findings = await soak(calls, printProgress).then(report, (error: Error) => [error.message]);
for (const finding of findings) console.log(`FAILED  ${finding}`);
if (findings.length === 0) console.log(`ok      ${calls} calls`);
process.exitCode = findings.length === 0 ? 0 : 1;
