// JSON documents for property tests: any value, with arbitrary equivalent whitespace and escapes.

import * as fc from 'fast-check';
import { ANY_CHARACTER } from '../../any-character.ts';

const SPACES = ['', '', '', ' ', '\n', '\t \r\n'];

type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/** Generates a well-formed JSON document. With `plainStrings`, all strings are ASCII and need no escapes. */
export function jsonText({ plainStrings = false } = {}): fc.Arbitrary<string> {
  const string = plainStrings
    ? fc.stringMatching(/^[a-z0-9 {}[\],:]{0,8}$/)
    : fc.string({ unit: ANY_CHARACTER, maxLength: 8 });
  const { value } = fc.letrec<{ value: Json }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 4, withCrossShrink: true },
      fc.constantFrom(null, true, false),
      fc.integer(),
      fc.double({ noNaN: true, noDefaultInfinity: true }),
      string,
      fc.array(tie('value'), { maxLength: 4 }),
      fc.dictionary(string, tie('value'), { maxKeys: 4 }),
    ),
  }));
  const anySpaces = fc.iterator(fc.constantFrom(...SPACES), { minLength: Number.POSITIVE_INFINITY });
  return fc.tuple(value, anySpaces).map(([document, spaces]) => {
    const space = () => spaces.next().value ?? '';
    return space() + write(document, space) + space();
  });
}

function write(value: Json, space: () => string): string {
  if (value === null || typeof value !== 'object') return JSON.stringify(value);
  // isArray does not narrow read-only arrays.
  const isArray = Array.isArray as (each: unknown) => each is readonly Json[];
  const elements = isArray(value)
    ? value.map((each) => write(each, space))
    : Object.entries(value).map(
        ([key, each]) => `${JSON.stringify(key)}${space()}:${space()}${write(each, space)}`,
      );
  const inside = elements.map((each) => space() + each + space()).join(',');
  return Array.isArray(value) ? `[${inside}${space()}]` : `{${inside}${space()}}`;
}
