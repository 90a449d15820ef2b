// Finds where server-sent events end (WHATWG HTML, "parsing an event stream"): lines end in CRLF, LF or CR, and each
// empty line ends an event. Text is latin1, so its offsets are those of the bytes.

const LINE_FEED = 0x0a;
const EMPTY_LINE = /(?<=\n)\n|(?<=[\r\n])\r\n?/g;

/**
 * The value of a stream's tail at the start of the stream and between events. The tail is the last bytes seen so far,
 * at most three.
 */
export const BETWEEN_EVENTS = '\n\n';

/**
 * Returns the offsets in `chunk` at which events end. `tail` is the last bytes of the stream before this chunk. The
 * result includes 0 if the chunk starts between events. If the CRLF of an empty line is split between two chunks, both
 * its CR and its LF count as an end.
 */
export function eventEnds(chunk: string, tail: string): number[] {
  const ends: number[] = [];
  if (chunk.includes('\r') || tail.includes('\r')) {
    const text = tail + chunk;
    while (EMPTY_LINE.test(text)) ends.push(EMPTY_LINE.lastIndex - tail.length);
    return ends.filter((end) => end >= 0);
  }
  // Fast path: most streams use only LF. A direct search is far faster than the regular expression, and an event may be
  // 60 KB.
  if (tail.endsWith('\n\n')) ends.push(0);
  if (chunk[0] === '\n' && tail.endsWith('\n')) ends.push(1);
  for (let at = chunk.indexOf('\n\n'); at >= 0; at = chunk.indexOf('\n\n', at + 1)) ends.push(at + 2);
  return ends;
}

/**
 * Like `eventEnds`, but for a caller that inserts events. If the chunk ends in CRLF followed by CR, the event has not
 * ended yet, because an LF is about to follow. This matters because some clients split events only at two identical
 * line endings.
 */
export function insertionPoints(chunk: string, tail: string): number[] {
  const ends = eventEnds(chunk, tail);
  if (ends.at(-1) === chunk.length && tailAfter(tail, chunk) === '\r\n\r') ends.pop();
  return ends;
}

/** Returns the new tail of the stream after `chunk` is appended to `tail`. */
export function tailAfter(tail: string, chunk: Buffer | string): string {
  const { length } = chunk;
  if (length < 3) return (tail + chunk.toString('latin1')).slice(-3);
  if (typeof chunk === 'string') return chunk.slice(-3);
  // This runs on every write, so it avoids decoding. Most writes end with an event.
  if (chunk[length - 1] === LINE_FEED && chunk[length - 2] === LINE_FEED) return BETWEEN_EVENTS;
  return String.fromCharCode(chunk[length - 3] ?? 0, chunk[length - 2] ?? 0, chunk[length - 1] ?? 0);
}
