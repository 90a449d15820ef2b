// Cuts the content out of a server's line. A result may have megabytes, and the relay needs only the fields around it.

import { stringEnd } from '../../protocol/json/json-tokens.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;

/** How each byte outside a string changes the depth. */
const DEPTH_CHANGES = new Int8Array(256);
for (const byte of Buffer.from('[{')) DEPTH_CHANGES[byte] = 1;
for (const byte of Buffer.from(']}')) DEPTH_CHANGES[byte] = -1;

/**
 * Returns a message or a batch in which every object and array inside a member, such as `result.content`, is empty. What
 * is cut out is not validated, and may have any size and depth.
 */
export function toEnvelope(line: Buffer): Buffer {
  const isBatch = line.find((byte) => DEPTH_CHANGES[byte] === 1) === OPEN_ARRAY;
  const kept: Buffer[] = [];
  // After the first cut, each piece begins with the closing bracket of an emptied container.
  for (let from = 0, descent = isBatch ? 4 : 3; from < line.length; descent = 0) {
    const opening = findDepth(line, from, descent);
    kept.push(line.subarray(from, opening + 1));
    from = findDepth(line, opening + 1, -1);
  }
  return Buffer.concat(kept);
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
