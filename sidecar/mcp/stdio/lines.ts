// Splits the stdio stream into messages, one per line.

const LINE_FEED = 0x0a;

/**
 * Yields the pieces of each line with its line feed, and of any remainder after the last one. Yields undefined for a line
 * longer than `maxBytes`.
 */
export async function* readLines(
  chunks: AsyncIterable<Buffer>,
  maxBytes: number,
): AsyncGenerator<Buffer[] | undefined> {
  let pieces: Buffer[] = [];
  let bytes = 0;
  const take = (): Buffer[] | undefined => {
    const line = bytes > maxBytes ? undefined : pieces;
    pieces = [];
    bytes = 0;
    return line;
  };
  for await (const chunk of chunks) {
    for (const piece of splitAfterLineFeeds(chunk)) {
      bytes += piece.length;
      if (bytes <= maxBytes) pieces.push(piece);
      if (piece.at(-1) === LINE_FEED) yield take();
    }
  }
  if (bytes > 0) yield take();
}

/**
 * Replaces carriage returns inside a line with spaces, which are equivalent in JSON. Python treats a carriage return as
 * the end of a line, so a server could otherwise read messages that were never decided.
 */
export function withoutInnerReturns(line: Buffer): Buffer {
  return line.includes('\r')
    ? Buffer.from(line.toString('latin1').replaceAll(/\r(?!\n)/g, ' '), 'latin1')
    : line;
}

function* splitAfterLineFeeds(chunk: Buffer): Generator<Buffer> {
  for (let from = 0; from < chunk.length;) {
    const to = chunk.indexOf(LINE_FEED, from) + 1 || chunk.length;
    yield chunk.subarray(from, to);
    from = to;
  }
}
