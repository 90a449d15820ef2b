// Random messages, valid and corrupted. Node's parser is the reference model, as in parsers.slow.test.ts.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  damaged,
  isComparableWithNode,
  readNodesRequest,
  readNodesResponse,
  readOurRequest,
  readOurResponse,
} from './messages.ts';

const textOf = (characters: string, minLength = 0) =>
  fc.string({ unit: fc.constantFrom(...characters), minLength, maxLength: 8 });

const token = textOf("aZ09!#$%&'*+-.^_`|~", 1);
const fieldLines = fc
  .array(fc.tuple(token, textOf('aZ0 \t,;:="\\\x80\xff')), { maxLength: 4 })
  .map((fields) => fields.map(([name, value]) => `${name}:${value}\r\n`).join(''));
const data = fc.string({ unit: fc.constantFrom(...'a0\r\n\0\xff'), minLength: 1, maxLength: 40 });
const extension = fc.oneof(
  fc.constant(''),
  fc.tuple(token, token).map(([name, value]) => `;${name}=${value}`),
);
const chunk = fc
  .tuple(textOf('0'), extension, data)
  .map(([zeros, more, bytes]) => `${zeros}${bytes.length.toString(16)}${more}\r\n${bytes}\r\n`);

/** The last header and the body that it frames. */
const ending = fc.oneof(
  data.map((bytes) => `Content-Length: ${bytes.length}\r\n\r\n${bytes}`),
  fc
    .tuple(fc.array(chunk, { maxLength: 4 }), fieldLines)
    .map(([chunks, trailers]) => `Transfer-Encoding: chunked\r\n\r\n${chunks.join('')}0\r\n${trailers}\r\n`),
);

describe.each([
  {
    name: 'a request',
    line: fc
      .tuple(fc.constantFrom('GET', 'POST', 'DELETE'), textOf('a/?=&%20.'))
      .map(([method, path]) => `${method} /${path} HTTP/1.1\r\n`),
    ours: readOurRequest,
    nodes: readNodesRequest,
  },
  {
    name: 'a response',
    line: fc
      .tuple(fc.constantFrom(200, 404, 429, 500), textOf('OK \t\xff'))
      .map(([status, reason]) => `HTTP/1.1 ${status} ${reason}\r\n`),
    ours: readOurResponse,
    nodes: readNodesResponse,
  },
])('$name', ({ line, ours, nodes }) => {
  const whole = fc.tuple(line, fieldLines, ending).map((parts) => parts.join(''));
  const broken = whole.chain((text) => damaged([text]));

  it('is parsed as Node parses it if it is well-formed', async () => {
    const property = fc.property(whole, async (text) => {
      expect(ours(text)).toBeDefined();
      expect(ours(text)).toEqual(await nodes(text));
    });
    await fc.assert(property);
  });

  it('is either rejected or parsed as Node parses it if it is corrupt', async () => {
    const property = fc.property(broken.filter(isComparableWithNode), async (text) => {
      const reading = ours(text);
      if (reading !== undefined) expect(reading).toEqual(await nodes(text));
    });
    await fc.assert(property);
  });

  it('parses the same for any chunking', async () => {
    const property = fc.property(fc.oneof(whole, broken), fc.integer({ min: 1, max: 60 }), (text, bytes) => {
      expect(ours(text, bytes)).toEqual(ours(text));
    });
    await fc.assert(property);
  });
});
