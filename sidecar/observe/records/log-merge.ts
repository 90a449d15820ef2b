// Merges several decision log files by time. They may be parts of one log in any order, or the logs of concurrent
// processes.

import { readLogLines } from './log-file.ts';
import type { LogLine } from './log-line.ts';
import { checkOrder } from './log-order.ts';

/** An open log file, its current batch, and its next unmerged line, which is at `at` in the batch. */
type Head = {
  readonly batches: AsyncGenerator<readonly LogLine[]>;
  batch: readonly LogLine[];
  at: number;
  line: LogLine;
};

/**
 * Yields the lines of all files in time order, in batches. A line that appears in several files, as in overlapping copies,
 * is yielded once. For `maxLateMs`, see `checkOrder`, and for `broken`, see `readLogLines`.
 * @throws Problem if a file cannot be read or decompressed, or is not in order itself.
 */
export async function* mergeLogFiles(
  paths: readonly string[],
  maxLateMs: number,
  broken?: () => void,
): AsyncGenerator<readonly LogLine[]> {
  const heads: Head[] = [];
  const isCopy = createCopyCheck(heads);
  try {
    for (const path of new Set(paths)) {
      const batches = checkOrder(path, readLogLines(path, broken), maxLateMs);
      const start = await readBatch(batches);
      if (start !== undefined) heads.push({ batches, ...start });
    }
    for (let merged: LogLine[] = []; heads.length > 0; merged = []) {
      const drained = mergeUntilDrained(heads, isCopy, merged);
      yield merged;
      const start = await readBatch(drained.batches);
      if (start === undefined) heads.splice(heads.indexOf(drained), 1);
      else Object.assign(drained, start);
    }
  } finally {
    for (const { batches } of heads) await batches.return(undefined);
  }
}

/** Returns the start of a file's next batch, or undefined at its end. */
async function readBatch(batches: Head['batches']): Promise<Omit<Head, 'batches'> | undefined> {
  const next = await batches.next();
  const line = next.done === true ? undefined : next.value[0];
  return line && { batch: next.value, at: 0, line };
}

/** Appends the earliest lines to `merged` until the batch of one file ends. Returns that file. There must be a file. */
function mergeUntilDrained(heads: readonly Head[], isCopy: (head: Head) => boolean, merged: LogLine[]): Head {
  for (;;) {
    // On a tie, the file that was named first comes first.
    const head = heads.reduce((earliest, each) => (each.line.ts < earliest.line.ts ? each : earliest));
    if (!isCopy(head)) merged.push(head.line);
    const line = head.batch[++head.at];
    if (line === undefined) return head;
    head.line = line;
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
