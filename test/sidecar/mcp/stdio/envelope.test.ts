import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { joinEnds, toEnvelope } from '../../../../sidecar/mcp/stdio/envelope.ts';
import { jsonText } from '../../protocol/json-text.ts';

/** The reference model: empties the containers below `depth` levels. */
function emptied(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const entries =
    depth === 0 ? [] : Object.entries(value).map(([key, each]) => [key, emptied(each, depth - 1)]);
  return Array.isArray(value) ? entries.map(([, each]) => each) : Object.fromEntries(entries);
}

const envelopeOf = (line: string): string => toEnvelope(Buffer.from(line)).toString();

it('empties the containers inside the members of any message or batch', async () => {
  const message = fc
    .tuple(jsonText(), jsonText())
    .map(([a, b]) => `{"result":{"a":${a},"b":[${b}]},"id":${b}}`);
  const line = fc.oneof(
    message,
    fc.array(message).map((messages) => ` [${messages}]`),
    jsonText(),
  );
  await fc.assert(
    fc.property(line, (text) => {
      const value: unknown = JSON.parse(text);
      expect(JSON.parse(envelopeOf(text))).toEqual(emptied(value, Array.isArray(value) ? 3 : 2));
    }),
  );
});

it('keeps the digits of an id that follows content of any depth', () => {
  const content = `${'['.repeat(1_000)}"]}\\""${']'.repeat(1_000)}`;
  expect(envelopeOf(`{"result":{"content":${content}},"id":9007199254740993}\n`)).toBe(
    '{"result":{"content":[]},"id":9007199254740993}\n',
  );
});

it('joins the ends of a message around its containers, wherever it is cut', async () => {
  await fc.assert(
    fc.property(jsonText(), fc.string(), fc.nat(), fc.nat(), (content, text, first, second) => {
      const string = JSON.stringify(text);
      const [start, end] = [`{"x":${string},"result":{"a":[`, `],"c":${string}},"id":${string}}\n`];
      const middle = Buffer.from(`${content}],"isError":true,"b":["${'x'.repeat(4_096)}",${content}`);
      const [from, to] = [first, second].map((at) => at % (middle.length + 1)).toSorted((a, b) => a - b);
      const joined = joinEnds([
        Buffer.concat([Buffer.from(start), middle.subarray(0, from)]),
        middle.subarray(from, to),
        Buffer.concat([middle.subarray(to), Buffer.from(end)]),
      ]);
      expect(JSON.parse(String(joined))).toEqual({ x: text, result: { a: [], c: text }, id: text });
    }),
  );
});

it('keeps the fields between long content and the short containers that follow it', () => {
  const rest = '"isError":true,"structuredContent":{"a":["]"]},"_meta":{}},"id":1}\n';
  const pieces = ['{"result":{"content":[{"text":"', 'x'.repeat(5_000), `"}],${rest}`];
  expect(String(joinEnds(pieces.map((piece) => Buffer.from(piece))))).toBe(`{"result":{"content":[],${rest}`);
});

it.each([
  ['a batch', ['[{"id":1,"result":{"a":[', '1]}},{"result":{"a":[', '1]},"id":2}]']],
  ['a head without a container', ['{"id":1,"result":{"a":"', '","b":[', '1]}}']],
  ['a tail without a container', ['{"id":1,"result":{"a":[', '1],"b":"', `${']'.repeat(5_000)}"}}`]],
])('does not join the ends of %s', (_, pieces) => {
  expect(joinEnds(pieces.map((piece) => Buffer.from(piece)))).toBeUndefined();
});

it('does not complete a truncated message', () => {
  const line = '{"id":1,"result":{"content":[{"text":"a"}],"more":{"a":[]}}}';
  for (let length = 0; length < line.length; length++)
    expect(() => JSON.parse(envelopeOf(line.slice(0, length)))).toThrow();
});
