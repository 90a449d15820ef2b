// Cuts the content out of a server's line. A result may have megabytes, and the relay needs only the fields around it.

import { isEscaped, stringEnd } from '../../protocol/json/json-tokens.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const EMPTY_ARRAY = Buffer.from('[]');

/** How much of a line's end `joinEnds` reads. */
const TAIL_BYTES = 4_096;

/** How each byte outside a string changes the depth. */
const DEPTH_CHANGES = new Int8Array(256);
for (const byte of Buffer.from('[{')) DEPTH_CHANGES[byte] = 1;
for (const byte of Buffer.from(']}')) DEPTH_CHANGES[byte] = -1;

/**
 * Returns a message or a batch in which every object and array inside a member, such as `result.content`, is empty. What
 * is cut out is not validated, and may have any size and depth.
 */
export function toEnvelope(line: Buffer): Buffer {
  const kept: Buffer[] = [];
  // After the first cut, each piece begins with the closing bracket of an emptied container.
  for (let from = 0, descent = isBatch(line) ? 4 : 3; from < line.length; descent = 0) {
    const opening = findDepth(line, from, descent);
    kept.push(line.subarray(from, opening + 1));
    from = findDepth(line, opening + 1, -1);
  }
  return Buffer.concat(kept);
}

/**
 * Like `toEnvelope`, but reads only the ends of a message. Everything from the first of those containers to the first
 * that ends in the tail becomes one empty array, so the fields between them are missing. Returns undefined for a batch,
 * or unless the first piece and the tail each reach such a container.
 */
export function joinEnds(pieces: readonly Buffer[]): Buffer | undefined {
  const [head] = pieces;
  if (head === undefined || pieces.length < 3 || isBatch(head)) return undefined;
  const tail = Buffer.concat(pieces.slice(-2).map((piece) => piece.subarray(-TAIL_BYTES))).subarray(
    -TAIL_BYTES,
  );
  const [opening, closing] = [findDepth(head, 0, 3), findFirstClosing(tail, 3)];
  if (opening === head.length || closing < 0) return undefined;
  return Buffer.concat([head.subarray(0, opening), EMPTY_ARRAY, tail.subarray(closing + 1)]);
}

function isBatch(line: Buffer): boolean {
  return line.find((byte) => DEPTH_CHANGES[byte] === 1) === OPEN_ARRAY;
}

/** The offset of the first bracket that closes a container at this depth, or -1. `tail` must end outside all containers. */
function findFirstClosing(tail: Buffer, wanted: number): number {
  let [found, depth, isInString] = [-1, 0, false];
  // Only the end of a tail is known to be outside a string.
  for (let pos = tail.length - 1; pos >= 0; pos--) {
    const byte = tail[pos] ?? 0;
    if (byte === QUOTE && !isEscaped(tail, 0, pos)) isInString = !isInString;
    if (isInString) continue;
    const change = DEPTH_CHANGES[byte] ?? 0;
    depth -= change;
    if (change < 0 && depth === wanted) found = pos;
  }
  return found;
}

/** The offset of the first bracket after which the depth differs by `change` from that at `start`, or the line's length. */
function findDepth(line: Buffer, start: number, change: number): number {
  const { length } = line;
  let depth = 0;
  for (let pos = start; pos < length; pos += 1) {
    const byte = line[pos] ?? 0;
    if (byte === QUOTE) pos = stringEnd(line, pos + 1, length);
    else {
      depth += DEPTH_CHANGES[byte] ?? 0;
      if (depth === change) return pos;
    }
  }
  return length;
}
