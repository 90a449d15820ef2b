// The messages of the stdio transport: one on each line.

const LINE_FEED = 0x0a;

/** Each line with its line feed, and what follows the last one. A line of more than `maxBytes` is not kept: undefined stands for it. */
export async function* readLines(
  chunks: AsyncIterable<Buffer>,
  maxBytes: number,
): AsyncGenerator<Buffer | undefined> {
  let pieces: Buffer[] = [];
  let bytes = 0;
  const take = (): Buffer | undefined => {
    const line = bytes > maxBytes ? undefined : Buffer.concat(pieces);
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

/** Python also ends a line at a carriage return, and would find messages that nobody decided. To JSON it is the same as a space. */
export function withoutInnerReturns(line: Buffer): Buffer {
  return line.includes('\r')
    ? Buffer.from(line.toString('latin1').replaceAll(/\r(?!\n)/g, ' '), 'latin1')
    : line;
}

function* splitAfterLineFeeds(chunk: Buffer): Generator<Buffer> {
  for (let from = 0; from < chunk.length; ) {
    const to = chunk.indexOf(LINE_FEED, from) + 1 || chunk.length;
    yield chunk.subarray(from, to);
    from = to;
  }
}
