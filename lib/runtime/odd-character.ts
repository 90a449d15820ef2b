// Finds and describes invisible characters and invalid UTF-8 in a string.

type OddCharacter = {
  /** The character's index in the string. */
  readonly at: number;
  /** Describes the character and the fix, phrased to follow "has". It never quotes the input, which may be a secret. */
  readonly description: string;
};

/** The replacement character that decoders emit for invalid bytes. */
export const NOT_UTF8 = '\uFFFD';

const NAMES: Readonly<Record<string, string>> = {
  '000C': 'form feed',
  '001A': 'DOS end-of-file marker',
  '001B': 'escape, as in coloured output',
  '0085': 'next line',
  '00A0': 'no-break space',
  '00AD': 'soft hyphen',
  '2002': 'en space',
  '2003': 'em space',
  '2007': 'figure space',
  '2009': 'thin space',
  '200B': 'zero-width space',
  '200C': 'zero-width non-joiner',
  '200D': 'zero-width joiner',
  '200E': 'left-to-right mark',
  '200F': 'right-to-left mark',
  '2028': 'line separator',
  '2029': 'paragraph separator',
  '202A': 'left-to-right embedding',
  '202C': 'pop directional formatting',
  '202E': 'right-to-left override',
  '202F': 'narrow no-break space',
  '2060': 'word joiner',
  '3000': 'ideographic space',
  FEFF: 'byte order mark',
};

/**
 * Yields the suspicious characters in order. Joiners and variation selectors are suspicious only after an ASCII
 * character, because emoji and some scripts need them.
 */
export function* findOddCharacters(text: string): Generator<OddCharacter> {
  // Not a module-level constant, so that an idle sidecar does not load the Unicode tables.
  const odd =
    /(?![\t\n\r ]|(?<=\P{ASCII})(?:\u200C|\u200D|\p{Variation_Selector}))[\p{Cc}\p{Z}\p{Default_Ignorable_Code_Point}\uFFFD]/gu;
  for (const { 0: character, index } of text.matchAll(odd))
    yield { at: index, description: describe(character) };
}

/**
 * Describes the first suspicious character as `line 3 has ...`, or returns undefined if there is none. `name`
 * identifies the input.
 */
export function describeFirstOdd(text: string, name?: string): string | undefined {
  const [first] = findOddCharacters(text);
  if (first === undefined) return undefined;
  return `line ${lineAt(text, first.at)}${name === undefined ? '' : ` of ${name}`} has ${first.description}`;
}

/** Like `describeFirstOdd`, but returns a suffix for a parse error: `; line 3 has ...`, or ''. */
export function oddCharacterHint(text: string, name?: string): string {
  if (isDer(text))
    return `; ${name ?? 'it'} is binary (DER or PKCS #12): convert it with openssl x509, openssl pkey or openssl pkcs12`;
  const odd = describeFirstOdd(text, name);
  return odd === undefined ? '' : `; ${odd}`;
}

/** Returns the 1-based line number of an offset. */
export function lineAt(text: string, at: number): number {
  return text.slice(0, at).split(/\r\n?|\n/).length;
}

/**
 * Whether the text looks like DER-encoded ASN.1: it begins with the SEQUENCE tag (the character `0`), soon followed by
 * an INTEGER or OID tag.
 */
function isDer(text: string): boolean {
  return text.startsWith('0') && ['\u0002', '\u0006'].some((tag) => text.slice(0, 16).includes(tag));
}

function describe(character: string): string {
  if (character === NOT_UTF8) return 'bytes that are not UTF-8, perhaps Windows-1252: save the file as UTF-8';
  if (character === '\0')
    return 'NUL bytes, which suggest a binary file or mixed encodings: save the file as UTF-8';
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  const name = NAMES[code] === undefined ? '' : ` (${NAMES[code]})`;
  const fix = /\p{Zs}/u.test(character) ? 'replace it with a plain space' : 'remove it';
  return `the invisible character U+${code}${name}: ${fix}`;
}
