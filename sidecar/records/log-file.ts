// Reads decision log files: one decision for `flyball explain ID --from FILE`, or all lines. A file may be huge, still
// growing, and mixed with other output, which is skipped. Memory use stays at one block and one line.

import { createReadStream } from 'node:fs';
import { Problem } from '../../runtime/problem.ts';
import { isDecisionId } from '../call/decision-id.ts';
import type { LogEntry } from './decision-log.ts';
import { type DecisionLine, type LogLine, parseLogLine, type SettleLine } from './log-line.ts';

const BLOCK_BYTES = 256 * 1_024;
/** No decision log line is longer than this. Longer lines are skipped. */
const MAX_LINE_BYTES = 64 * 1_024;
const LINE_BREAK = 0x0a;

/**
 * Finds the decision with that id and its settlement, if any. Undefined if the file has no such decision. Reads up to
 * the settlement, or to the end. Throws a Problem: INVALID for a malformed id, NOT_FOUND for an unreadable file.
 */
export async function readLogFile(path: string, id: string): Promise<LogEntry | undefined> {
  if (!isDecisionId(id)) {
    throw new Problem('INVALID', 'not a decision id: copy the 26 characters of the header flyball-decision');
  }
  let decision: DecisionLine | undefined;
  let settle: SettleLine | undefined;
  for await (const line of linesWith(path, id)) {
    const parsed = parseLogLine(line);
    if (parsed?.id !== id) continue;
    if (parsed.event === 'decision') decision ??= parsed;
    else settle ??= parsed;
    if (decision !== undefined && settle !== undefined) break;
  }
  return decision === undefined ? undefined : { decision, settle };
}

/** How a decision log line begins. */
const LINE_START = /"event":"(?:decision|settle)"/;

/**
 * Yields every decision log line of a file, in order. `broken` is called for each line that begins like one but cannot
 * be parsed. Throws a Problem (NOT_FOUND) for an unreadable file.
 */
export async function* readLogLines(path: string, broken?: () => void): AsyncGenerator<LogLine> {
  for await (const line of linesWith(path, '"event":"')) {
    const parsed = parseLogLine(line);
    if (parsed !== undefined) yield parsed;
    else if (LINE_START.test(line)) broken?.();
  }
}

/** Yields the lines that contain `text`, without their line breaks. */
async function* linesWith(path: string, text: string): AsyncGenerator<string> {
  const needle = Buffer.from(text);
  /** The unfinished line at the end of the previous block. Undefined while an overlong line is skipped. */
  let rest: Buffer | undefined = Buffer.alloc(0);
  for await (const block of readBlocks(path)) {
    const data: Buffer = rest === undefined ? afterLineBreak(block) : Buffer.concat([rest, block]);
    const lastBreak = data.lastIndexOf(LINE_BREAK);
    yield* matches(data.subarray(0, lastBreak + 1), needle);
    const unfinished: Buffer = data.subarray(lastBreak + 1);
    const skips: boolean = unfinished.length > MAX_LINE_BYTES || (rest === undefined && data.length === 0);
    rest = skips ? undefined : unfinished;
  }
  if (rest !== undefined) yield* matches(rest, needle);
}

function afterLineBreak(block: Buffer): Buffer {
  const at = block.indexOf(LINE_BREAK);
  return at === -1 ? block.subarray(block.length) : block.subarray(at + 1);
}

function* matches(lines: Buffer, needle: Buffer): Generator<string> {
  let from = 0;
  for (let at = lines.indexOf(needle); at !== -1; at = lines.indexOf(needle, from)) {
    const start = lines.lastIndexOf(LINE_BREAK, at) + 1;
    const lineBreak = lines.indexOf(LINE_BREAK, at);
    const end = lineBreak === -1 ? lines.length : lineBreak;
    if (end - start <= MAX_LINE_BYTES) yield lines.toString('utf8', start, end);
    from = end;
  }
}

async function* readBlocks(path: string): AsyncGenerator<Buffer> {
  try {
    // A stream without an encoding yields Buffers, which its type does not say.
    yield* createReadStream(path, { highWaterMark: BLOCK_BYTES }) as AsyncIterable<Buffer>;
  } catch (error) {
    throw new Problem(
      'NOT_FOUND',
      `cannot read the decision log ${path}: check the path and its permissions`,
      error,
    );
  }
}
