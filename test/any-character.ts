// A unit for `fc.string`. It has the same characters as fast-check's `binary`, which spends seconds on a table of them.

import * as fc from 'fast-check';

const FIRST_SURROGATE = 0xd800;
const SURROGATES = 0x800;

/** Any Unicode code point except a surrogate. */
export const ANY_CHARACTER: fc.Arbitrary<string> = fc.nat(0x10ffff - SURROGATES).map(
  (index) => String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATES),
  // With this inverse, fast-check also inserts strings such as `__proto__`.
  (character) => {
    const point = String(character).codePointAt(0) ?? 0;
    if (String.fromCodePoint(point) !== character) throw new Error('not a single character');
    return point < FIRST_SURROGATE ? point : point - SURROGATES;
  },
);
