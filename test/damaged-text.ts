// Slightly corrupted input for parser tests.

import * as fc from 'fast-check';

const PIECES = [...'{}[]",:\\\'#=. \r\n\0é', '', '//', '/*', '"""', 'null', '\\u00'];

/** Corrupts each string in up to three places. */
export function damaged(texts: fc.Arbitrary<string>): fc.Arbitrary<string> {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(3), fc.constantFrom(...PIECES)), { maxLength: 3 });
  return fc.tuple(texts, changes).map(([whole, all]) =>
    all.reduce((text, [place, removed, piece]) => {
      const at = place % (text.length + 1);
      return text.slice(0, at) + piece + text.slice(at + removed);
    }, whole),
  );
}
