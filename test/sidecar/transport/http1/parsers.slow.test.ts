// Node's parser is the reference model: we may reject more than it does, but never accept more, and never parse
// differently.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ChunkDecoder } from '../../../../sidecar/transport/http1/chunk-decoder.ts';
import { toFieldLines } from '../../../../sidecar/transport/http1/fields.ts';
import { HeadReader } from '../../../../sidecar/transport/http1/head-reader.ts';
import {
  damaged,
  ENDINGS,
  isComparableWithNode,
  readNodesRequest,
  readNodesResponse,
  readOurRequest,
  readOurResponse,
} from './messages.ts';

const RUNS = 20_000;

describe.each([
  {
    name: 'a request',
    starts: ['POST /a/b?c=%20 HTTP/1.1\r\nHost: localhost\r\n', '\r\nGET / HTTP/1.1\r\n'],
    ours: readOurRequest,
    nodes: readNodesRequest,
  },
  {
    name: 'a response',
    starts: ['HTTP/1.1 200 OK\r\nSet-Cookie: a=1\r\n', 'HTTP/1.0 404\r\n'],
    ours: readOurResponse,
    nodes: readNodesResponse,
  },
])('$name', ({ starts, ours, nodes }) => {
  const texts = starts.flatMap((start) => ENDINGS.map((ending) => start + ending));

  it.each(texts)('is parsed as Node parses it if it is well-formed: %j', async (text) => {
    expect(ours(text)).toBeDefined();
    expect(ours(text)).toEqual(await nodes(text));
  });

  it('is either rejected or parsed as Node parses it if it is corrupt', async () => {
    let accepted = 0;
    const property = fc.property(damaged(texts).filter(isComparableWithNode), async (text) => {
      const reading = ours(text);
      if (reading === undefined) return;
      accepted += 1;
      expect(reading).toEqual(await nodes(text));
    });
    await fc.assert(property, { numRuns: RUNS });
    expect(accepted).toBeGreaterThan(RUNS / 20);
  });

  it('parses the same for any chunking', async () => {
    const property = fc.property(damaged(texts), fc.integer({ min: 1, max: 60 }), (text, pieceBytes) => {
      expect(ours(text, pieceBytes)).toEqual(ours(text));
    });
    await fc.assert(property, { numRuns: RUNS });
  });
});

describe('a header block', () => {
  it('may reach the size limit regardless of what follows it', () => {
    const bytes = Buffer.from('head\r\n\r\nand a body');
    expect([8, 7].map((bound) => new HeadReader(bound).read(bytes).kind)).toEqual(['complete', 'too-large']);
  });

  it.each(['SSH-', 'HTTP/\0', 'HTTP/1.1\n', 'HTTP/1.1\rx'])(
    'is detected as malformed before it is complete: %j',
    (text) => {
      expect(new HeadReader(100, 'HTTP/').read(Buffer.from(text)).kind).toBe('malformed');
    },
  );

  it('is written without allowing line injection through a value', () => {
    expect(toFieldLines(['a', '1\r\nb: 2\u010ac: 3'])).toBe('a: 1  b: 2 c: 3\r\n');
  });
});

describe('chunks', () => {
  it('are not copied if a socket read contains only one chunk', () => {
    const bytes = Buffer.from('3\r\nabc\r\n');
    expect(new ChunkDecoder().read(bytes).data.toString()).toBe('abc');
    expect(bytes.toString()).toBe('3\r\nabc\r\n');
  });

  it.each([
    ['a missing chunk size', '\r\n'],
    ['endless zeros', '0'.repeat(20_000)],
    ['endless trailers', `0\r\n${'a: b\r\n'.repeat(4_000)}`],
    ['a length in the trailers', '0\r\nContent-Length: 1\r\n\r\n'],
  ])('are kept if they precede malformed data: %s', (_name, text) => {
    const piece = new ChunkDecoder().read(Buffer.from(`1\r\na\r\n1\r\nb\r\n${text}`));
    expect(piece).toEqual({ kind: 'malformed', data: Buffer.from('ab') });
  });
});
