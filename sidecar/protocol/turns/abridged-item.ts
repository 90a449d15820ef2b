// A long item of a history, made short enough to be parsed and hashed in one step. Fingerprints read only the ends of a text anyway.

import { crc32 } from 'node:zlib';
import type { Steps } from '../../../runtime/slices.ts';
import type { JsonScan, JsonVisitor } from '../json-scan.ts';
import { pieceEnd } from '../json-tokens.ts';

/** Shorter strings stay whole. */
export const LONG_STRING_BYTES = 64 * 1_024;

/** So much of a long string is kept at each end. Between them stands less than that, by which its length still shows. */
const PIECE_BYTES = 16 * 1_024;
const CHECKSUM_LENGTH = 8;

/** Either is some 100,000 tokens in one item, none of them in a long string, and takes milliseconds to parse and to hash. */
const MAX_BYTES = 512 * 1_024;
const MAX_VALUES = 32 * 1_024;

/**
 * Takes one value: its JSON, with a checksum in place of the middle of each long string. Undefined where that is still above
 * MAX_BYTES or MAX_VALUES. The scan is a new one.
 */
export function* takeAbridged(scan: JsonScan): Steps<string | undefined> {
  const { bytes } = scan;
  const strings = new LongStrings();
  let from = scan.pos;
  yield* scan.walkInSteps(strings);
  const end = scan.pos;
  if (end - from - strings.spareBytes > MAX_BYTES || scan.values > MAX_VALUES) return undefined;
  let text = '';
  for (const string of strings.found) {
    text += bytes.toString('utf8', from, string.start) + (yield* abridge(bytes, string.start, string.end));
    from = string.end;
  }
  return text + bytes.toString('utf8', from, end);
}

function* abridge(bytes: Buffer, start: number, end: number): Steps<string> {
  const middle = pieceEnd(bytes, start, end, PIECE_BYTES);
  let checksum = 0;
  let from = middle;
  for (let isLast = false; !isLast; ) {
    const leftBytes = end - PIECE_BYTES - from;
    isLast = leftBytes < 2 * PIECE_BYTES;
    const to = pieceEnd(bytes, from, end, isLast ? leftBytes : PIECE_BYTES);
    checksum = crc32(bytes.subarray(from, to), checksum);
    from = to;
    yield;
  }
  const standIn = checksum.toString(16).padEnd(CHECKSUM_LENGTH + ((end - start) % PIECE_BYTES));
  return bytes.toString('utf8', start, middle) + standIn + bytes.toString('utf8', from, end);
}

class LongStrings implements JsonVisitor {
  readonly found: { readonly start: number; readonly end: number }[] = [];
  /** About so many are left out. */
  spareBytes = 0;

  string(start: number, end: number): void {
    if (end - start < LONG_STRING_BYTES) return;
    this.found.push({ start, end });
    this.spareBytes += end - start - 3 * PIECE_BYTES;
  }

  key(): void {}

  open(): void {}

  close(): void {}
}
