import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { toEnvelope } from '../../../../sidecar/mcp/stdio/envelope.ts';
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

it('does not complete a truncated message', () => {
  const line = '{"id":1,"result":{"content":[{"text":"a"}],"more":{"a":[]}}}';
  for (let length = 0; length < line.length; length++)
    expect(() => JSON.parse(envelopeOf(line.slice(0, length)))).toThrow();
});
