// Merges several decision log files by time: parts of one log in any order, or the logs of concurrent processes.

import { readLogLines } from './log-file.ts';
import type { LogLine } from './log-line.ts';

/** A file, and its next line. */
type Head = { readonly lines: AsyncGenerator<LogLine>; line: LogLine };

/**
 * Yields the lines of all files in time order; each file must itself be in order. Throws a Problem (NOT_FOUND) for an
 * unreadable file. For `broken`, see `readLogLines`.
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

/** The file with the earliest next line. On a tie, the file that was named first. */
function earliestOf(heads: readonly Head[]): Head | undefined {
  let earliest = heads[0];
  for (const head of heads) if (earliest !== undefined && head.line.ts < earliest.line.ts) earliest = head;
  return earliest;
}
