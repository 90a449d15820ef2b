import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { JsonKeyTable, LOOK_ALIKE, NO_KEY } from '../../../../sidecar/protocol/json/json-keys.ts';

const NAMES = ['model', 'n', 'user', 'messages', 'max_tokens', 'links'] as const;
const TABLE = new JsonKeyTable(NAMES);

/** The index of a key that is written in a document as `written`. */
function find(written: string): number {
  const bytes = Buffer.from(`x"${written}"`);
  return TABLE.find(bytes, 2, bytes.length - 1);
}

/** Escapes a character, with upper- or lower-case hex digits. */
function escaped(character: string, upperCase: boolean): string {
  const digits = character.charCodeAt(0).toString(16).padStart(4, '0');
  return `\\u${upperCase ? digits.toUpperCase() : digits}`;
}

describe('a key', () => {
  it('is found however its letters are escaped', async () => {
    const ways = fc.array(fc.constantFrom('plain', 'lower', 'upper'), { minLength: 10, maxLength: 10 });
    await fc.assert(
      fc.property(fc.nat(NAMES.length - 1), ways, (index, way) => {
        const letters = [...(NAMES[index] ?? '')];
        const written = letters.map((letter, place) =>
          way[place] === 'plain' ? letter : escaped(letter, way[place] === 'upper'),
        );
        expect(find(written.join(''))).toBe(index);
      }),
    );
  });

  it('matches only if its decoded form matches', async () => {
    const near = fc
      .constantFrom(...NAMES)
      .chain((name) =>
        fc
          .tuple(fc.nat(name.length), fc.nat(2), fc.string({ maxLength: 2 }))
          .map(([at, removed, inserted]) => name.slice(0, at) + inserted + name.slice(at + removed)),
      );
    await fc.assert(
      fc.property(fc.oneof(fc.string(), near), (key) => {
        const reference = NAMES.indexOf(key as (typeof NAMES)[number]); // indexOf accepts any string.
        const found = find(JSON.stringify(key).slice(1, -1));
        expect(found === LOOK_ALIKE ? NO_KEY : found).toBe(reference);
      }),
    );
  });

  it.each([
    ['different case', 'Model'],
    ['upper case', 'MAX_TOKENS'],
    ['one letter in upper case', 'maX_tokens'],
    ['another case in an escape', '\\u004dodel'],
    ['a long s, which Go folds to s', 'meſſages'],
    ['a Kelvin sign, which Go folds to k', 'lin\u212as'],
    ['a bad escape, which a lenient parser might repair', 'mode\\x6c'],
  ])('is flagged as a look-alike if it is written with %s', (_name, written) => {
    expect(find(written)).toBe(LOOK_ALIKE);
  });

  it.each([
    ['a longer key', 'models'],
    ['the empty key', ''],
    ['a key of the same length', 'modem'],
    ['an upper-case key of another length', 'MO'],
    ['other letters', 'módel'],
    ['a key longer than any escaped name', 'M'.repeat(1_000)],
  ])('does not match any known name: %s', (_name, written) => {
    expect(find(written)).toBe(NO_KEY);
  });
});
