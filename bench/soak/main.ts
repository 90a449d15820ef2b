// `make soak`: a million calls through one sidecar, with aborts and errors. Exits with 1 if anything is leaked or
// miscounted.

import { machineLine } from '../machine-line.ts';
import { printTable } from '../report.ts';
import { judgeBooks, judgeMemory, type Memory, toCounts, toLevels } from './judge.ts';
import { MIN_CALLS_FOR_MEMORY, type SoakResult, soak } from './soak.ts';
import { DECK_CALLS } from './traffic.ts';

const calls = Number(process.env.CALLS || 1_000_000);
if (!Number.isSafeInteger(calls) || calls < DECK_CALLS) {
  console.error(`make soak: CALLS="${process.env.CALLS}" is not a whole number of at least ${DECK_CALLS}`);
  process.exit(2);
}

function printProgress(made: number, { live, resident }: Memory): void {
  const cell = (value: number, width: number): string => value.toFixed(0).padStart(width);
  console.log(
    `${cell(made, 9)} calls ${cell(performance.now() / 1_000, 5)} s ${cell(live, 5)} MiB live ${cell(resident, 5)} MiB resident`,
  );
}

/** Prints the figures, and returns the problems that were found. */
function report({ books, memory }: SoakResult): readonly string[] {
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
  for (const { kind, warm, last } of toLevels(memory)) {
    console.log(
      `${kind} memory: ${warm.toFixed(1)} MiB after the warm-up, ${last.toFixed(1)} MiB at the end`,
    );
  }
  return [...judgeBooks(books), ...judgeMemory(memory)];
}

console.log(machineLine());
const findings = await soak(calls, printProgress).then(report, (error: Error) => [error.message]);
for (const finding of findings) console.log(`FAILED  ${finding}`);
if (findings.length === 0) console.log(`ok      ${calls} calls`);
process.exitCode = findings.length === 0 ? 0 : 1;
