// Merges several decision log files by time. They may be parts of one log in any order, or the logs of concurrent
// processes.

import { readLogLines } from './log-file.ts';
import type { LogLine } from './log-line.ts';

/** An open log file and its next unmerged line. */
type Head = { readonly lines: AsyncGenerator<LogLine>; line: LogLine };

/**
 * Yields the lines of all files in time order; each file must itself be in order. A line that appears in several files,
 * as in overlapping copies, is yielded once. For `broken`, see `readLogLines`.
 * @throws Problem from `readLogLines` if a file cannot be read or decompressed.
 */
export async function* mergeLogFiles(paths: readonly string[], broken?: () => void): AsyncGenerator<LogLine> {
  const heads: Head[] = [];
  const isCopy = createCopyCheck(heads);
  try {
    for (const path of new Set(paths)) {
      const lines = readLogLines(path, broken);
      const first = await lines.next();
      if (first.done !== true) heads.push({ lines, line: first.value });
    }
    for (let head = earliestOf(heads); head !== undefined; head = earliestOf(heads)) {
      if (!isCopy(head)) yield head.line;
      const next = await head.lines.next();
      if (next.done === true) heads.splice(heads.indexOf(head), 1);
      else head.line = next.value;
    }
  } finally {
    for (const { lines } of heads) await lines.return(undefined);
  }
}

/**
 * How many recent lines are checked for duplicates. Copies of a line have the same timestamp, so they arrive close
 * together.
 */
const RECENT_LINES = 4_096;

/** Returns a duplicate check. It reports whether a file's next line was recently seen in another file. */
function createCopyCheck(heads: readonly Head[]): (head: Head) => boolean {
  let recent = new Map<string, Head>();
  let older = recent;
  return (head) => {
    if (heads.length === 1 && recent.size === 0) return false;
    const key = `${head.line.id} ${head.line.event} ${head.line.ts}`;
    const first = recent.get(key) ?? older.get(key);
    if (first !== undefined) return first !== head;
    if (recent.size >= RECENT_LINES) [older, recent] = [recent, new Map()];
    recent.set(key, head);
    return false;
  };
}

/** The file with the earliest next line. On a tie, the file that was named first. */
function earliestOf(heads: readonly Head[]): Head | undefined {
  let earliest = heads[0];
  for (const head of heads) if (earliest !== undefined && head.line.ts < earliest.line.ts) earliest = head;
  return earliest;
}
