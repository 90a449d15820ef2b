import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { KeySearch } from '../../../../sidecar/protocol/json/key-search.ts';

const KEY = /"usage"[ \n\r\t]*(?::|$)/g;

/** The reference model: returns all offsets of the key in a text that is cut at the end of the searched range. */
function referenceOf(text: string): number[] {
  return [...text.matchAll(KEY)].map(({ index }) => index);
}

const eventText = fc
  .array(fc.constantFrom('"usage"', '"usage', 'usage":', ':', ' ', '{', '}', '"', 'u', '\\', 'sage', '"us'), {
    maxLength: 12,
  })
  .map((pieces) => pieces.join(''));

describe('key search', () => {
  const search = new KeySearch('usage');

  it('finds the same first match as a naive search, and nothing past the end', async () => {
    await fc.assert(
      fc.property(eventText, eventText, eventText, (before, text, behind) => {
        const bytes = Buffer.from(before + text + behind);
        const [start, end] = [before.length, before.length + text.length];
        const places = referenceOf(text);
        expect(search.find(bytes, start, end)).toBe(places.length === 0 ? -1 : start + (places[0] ?? 0));
      }),
      { numRuns: 2_000 },
    );
  });

  it('never matches a key that is truncated by the end', () => {
    const bytes = Buffer.from('{"usage":1}');
    for (let end = 0; end <= bytes.length; end += 1) {
      expect(search.valueOf(bytes, 1, end)).toBe(end < 8 ? -1 : Math.min(end, 9));
    }
  });

  it.each([
    ['{"usage":{}}', 9],
    ['{"usage" : \n{}}', 12],
    ['{"usage"', 8],
    ['{"usage":', 9],
    ['{"usage", 1}', -1],
    ['{"usages":1}', -1],
  ])('returns the position of the value: %s', (text, value) => {
    expect(search.valueOf(Buffer.from(text), 1, text.length)).toBe(value);
  });
});
