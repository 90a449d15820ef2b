// Several ledger files as one: parts of one log, in whatever order they were named, or logs of processes that ran side by
// side.

import { readLogLines } from './log-file.ts';
import type { LogLine } from './log-line.ts';

/** A file, and its next line. */
type Head = { readonly lines: AsyncGenerator<LogLine>; line: LogLine };

/**
 * The lines of all files in the order of their times, each file being in order by itself. Throws a Problem (NOT_FOUND) for
 * a file that cannot be read. `broken`: see `readLogLines`.
 */
export async function* mergeLogFiles(paths: readonly string[], broken?: () => void): AsyncGenerator<LogLine> {
  const heads: Head[] = [];
  try {
    for (const path of new Set(paths)) {
      const lines = readLogLines(path, broken);
      const first = await lines.next();
      if (first.done !== true) heads.push({ lines, line: first.value });
    }
    for (;;) {
      const head = earliestOf(heads);
      if (head === undefined) return;
      yield head.line;
      const next = await head.lines.next();
      if (next.done === true) heads.splice(heads.indexOf(head), 1);
      else head.line = next.value;
    }
  } finally {
    for (const { lines } of heads) await lines.return(undefined);
  }
}

/** Of several at one time the one that was named first. */
function earliestOf(heads: readonly Head[]): Head | undefined {
  let earliest = heads[0];
  for (const head of heads) if (earliest !== undefined && head.line.ts < earliest.line.ts) earliest = head;
  return earliest;
}
