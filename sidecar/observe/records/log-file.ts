// Reads decision log files. It either finds one decision, for `flyball explain ID --from FILE`, or yields all lines. A
// file may be huge and still growing. Any other output mixed into it is skipped. Only one block and its lines are
// in memory at a time.

import { parseJsonText } from '../../../core/common/json-text.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { isDecisionId } from '../../call/decision-id.ts';
import type { LogEntry } from './decision-log.ts';
import { readLogBlocks } from './log-blocks.ts';
import { type DecisionLine, type LogLine, parseLogLine, type SettleLine, toLogLine } from './log-line.ts';

/** No decision log line is longer than this. Longer lines are skipped. */
const MAX_LINE_BYTES = 64 * 1_024;
const LINE_BREAK = 0x0a;

/**
 * Finds the decision with this id and its settlement, if any. Returns undefined if the log has no such decision.
 * `parts` is one file, or rotated parts in any order. Reading stops at the settlement.
 * @throws Problem (INVALID) if the id is malformed, or any Problem from `readLogBlocks`.
 */
export async function readLogFile(
  parts: string | readonly string[],
  id: string,
): Promise<LogEntry | undefined> {
  if (!isDecisionId(id)) {
    throw new Problem(
      'INVALID',
      'invalid decision id: expected the 26-character value of the flyball-decision header',
    );
  }
  let decision: DecisionLine | undefined;
  let settle: SettleLine | undefined;
  for await (const line of linesOfAll([parts].flat(), id)) {
    const parsed = parseRecord(line);
    if (parsed?.id !== id) continue;
    if (parsed.event === 'decision') decision ??= parsed;
    else settle ??= parsed;
    if (decision !== undefined && settle !== undefined) break;
  }
  return decision === undefined ? undefined : { decision, settle };
}

async function* linesOfAll(paths: readonly string[], text: string): AsyncGenerator<string> {
  for (const path of paths) for await (const lines of linesWith(path, text)) yield* lines;
}

/** Matches the start of a decision log line, even if its `event` field was modified. */
const LINE_START = /"event\\?"\s*:\s*\\?"(?:decision|settle)\\?"|"id"\s*:\s*"[0-9A-Z]{26}"\s*,\s*"ts"/;

/**
 * Yields every decision log line of a file, in order. They come in batches, none of them empty, because awaiting a line
 * costs as much as parsing it. `broken` is called for each line that starts like a log line but cannot be parsed.
 * @throws Problem from `readLogBlocks` if the file cannot be read or decompressed.
 */
export async function* readLogLines(path: string, broken?: () => void): AsyncGenerator<readonly LogLine[]> {
  for await (const lines of linesWith(path, '"event')) {
    const batch: LogLine[] = [];
    for (const line of lines) {
      const parsed = parseRecord(line);
      if (parsed !== undefined) batch.push(parsed);
      else if (LINE_START.test(line)) broken?.();
    }
    if (batch.length > 0) yield batch;
  }
}

/** Parses a log line. The line may be as Flyball wrote it, or wrapped in a record by Docker or a log collector. */
function parseRecord(line: string): LogLine | undefined {
  const parsed = parseLogLine(line);
  if (parsed !== undefined) return parsed;
  return Object.values(mapOf(parseJsonText(line.slice(Math.max(0, line.indexOf('{'))))))
    .map((field) => (typeof field === 'string' ? parseLogLine(field) : toLogLine(field)))
    .find((inner) => inner !== undefined);
}

/** Yields the lines of each block that contain `text`, without their line breaks. */
async function* linesWith(path: string, text: string): AsyncGenerator<string[]> {
  /** The unfinished line at the end of the previous block. Undefined while an overlong line is skipped. */
  let rest: Buffer | undefined = Buffer.alloc(0);
  for await (const block of readLogBlocks(path)) {
    const data: Buffer = rest === undefined ? afterLineBreak(block) : Buffer.concat([rest, block]);
    const lastBreak = data.lastIndexOf(LINE_BREAK);
    yield matches(data.subarray(0, lastBreak + 1), text);
    const unfinished: Buffer = data.subarray(lastBreak + 1);
    const skips: boolean = unfinished.length > MAX_LINE_BYTES || (rest === undefined && data.length === 0);
    rest = skips ? undefined : unfinished;
  }
  if (rest !== undefined) yield matches(rest, text);
}

function afterLineBreak(block: Buffer): Buffer {
  const at = block.indexOf(LINE_BREAK);
  return at === -1 ? block.subarray(block.length) : block.subarray(at + 1);
}

function matches(lines: Buffer, text: string): string[] {
  const found: string[] = [];
  if (!lines.includes(text)) return found;
  for (let start = 0; start < lines.length;) {
    const lineBreak = lines.indexOf(LINE_BREAK, start);
    const end = lineBreak === -1 ? lines.length : lineBreak;
    const line = end - start <= MAX_LINE_BYTES ? lines.toString('utf8', start, end) : '';
    if (line.includes(text)) found.push(line);
    start = end + 1;
  }
  return found;
}
