import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  decodeString,
  integerRun,
  MALFORMED,
  stringEnd,
} from '../../../../sidecar/protocol/json/json-tokens.ts';

/** The reference model: byte by byte. */
function plainStringEnd(text: string, start: number, end: number): number {
  for (let pos = start; pos < end; pos += text[pos] === '\\' ? 2 : 1) if (text[pos] === '"') return pos;
  return MALFORMED;
}

describe('a string', () => {
  it('ends at its first unescaped quote, at any distance', async () => {
    const piece = fc.oneof(
      fc.constantFrom('\\"', '\\"', '\\\\', '\\', '"'),
      fc.oneof(fc.nat(40), fc.nat(140)).map((count) => 'a'.repeat(count)),
    );
    const property = fc.property(
      fc.array(piece, { maxLength: 20 }),
      fc.nat(3),
      fc.nat(3),
      (pieces, start, cut) => {
        const text = pieces.join('');
        const end = text.length - cut;
        expect(stringEnd(Buffer.from(text), start, end)).toBe(plainStringEnd(text, start, end));
      },
    );
    await fc.assert(property, { numRuns: 20_000 });
  });

  it('decodes correctly after other strings of the same length', () => {
    const texts = ['gpt-4', 'gpt-4', 'gpt-5', 'xpt-5', 'gpt\\n', 'gpt\\n', 'gpt\u00e9', ''];
    const decoded = texts.map((text) =>
      decodeString(Buffer.from(`"${text}"`), 1, 1 + Buffer.byteLength(text)),
    );
    expect(decoded).toEqual(texts.map((text) => JSON.parse(`"${text}"`)));
  });
});

it('a run of integers ends after the last comma that follows a valid one', async () => {
  const piece = fc.constantFrom('0', '7', '7', '42,', '42, ', ',', ' ', '.', '-', ']');
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 20 }), fc.nat(40), (pieces, cut) => {
      const text = pieces.join('');
      const end = Math.min(cut, text.length);
      const [run = ''] = /^(?:0|[1-9]\d*),(?: ?(?:0|[1-9]\d*),)*/.exec(text.slice(0, end)) ?? [];
      const expected = { count: run.split(',').length - 1, end: 1 + run.length };
      expect(integerRun(Buffer.from(`[${text}`), 1, 1 + end)).toEqual(expected);
    }),
  );
});
