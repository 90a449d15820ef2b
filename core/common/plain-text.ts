// Detects look-alike and invisible characters introduced by word processors, chat apps and web pages.

/**
 * A suspicious character. `what` is its description, worded to follow "has" in a message. `plain` is the corrected
 * string.
 */
export type Oddity = { readonly what: string; readonly plain: string };

/** Cyrillic and Greek homoglyphs. Each resembles the letter at the same index in LATIN. */
const FOREIGN =
  '\u0430\u0441\u0435\u0456\u0458\u043e\u0440\u0455\u0445\u0443\u04bb\u0501\u0410\u0412\u0421\u0415\u041d\u0406' +
  '\u0408\u041a\u041c\u041e\u0420\u0405\u0422\u0425\u03bf\u03bd\u0391\u0392\u0395\u0397\u0399\u039a\u039c\u039d' +
  '\u039f\u03a1\u03a4\u03a7\u03a5\u0396';
const LATIN = 'aceijopsxyhdABCEHIJKMOPSTXovABEHIKMNOPTXYZ';

/** The kinds of suspicious character, each with the function that removes it. */
const KINDS: readonly (readonly [what: string, toPlain: (text: string) => string])[] = [
  ['an invisible character', withoutInvisible],
  ['a typographic quote', (text) => text.replace(/[“”„‟«»″]/g, '"').replace(/[‘’‚‛‹›′´]/g, "'")],
  ['a typographic dash', (text) => text.replace(/[\u2010-\u2015\u2043\u2212]/g, '-')],
  ['a combining accent that is not NFC-normalized', (text) => text.normalize('NFC')],
  ['a Unicode look-alike character', withoutLookAlikes],
];

/** Finds a suspicious character, or returns undefined. Accented letters and words in other scripts are accepted. */
export function findOddity(text: string): Oddity | undefined {
  // This fast path also avoids loading the Unicode tables in most processes.
  if (isAscii(text)) return undefined;
  const found: string[] = [];
  let plain = text;
  for (const [what, toPlain] of KINDS) {
    const before = plain;
    plain = toPlain(before);
    if (plain !== before) found.push(`${what} (${firstChange(before, plain)})`);
  }
  return found.length === 0 ? undefined : { what: found.join(' and '), plain };
}

/** Normalizes suspicious characters, and trims surrounding quotes and spaces. */
export function toBareText(text: string): string {
  const plain = findOddity(text)?.plain ?? text;
  const bare = [...plain].map((character) => !'"\'` '.includes(character));
  return [...plain].slice(Math.max(0, bare.indexOf(true)), bare.lastIndexOf(true) + 1).join('');
}

function isAscii(text: string): boolean {
  return !/[^ -~\t\n\r]/.test(text);
}

/** Emoji and some scripts need joiners and variation selectors, so these are preserved after non-ASCII characters. */
function withoutInvisible(text: string): string {
  return text
    .replace(/\p{Z}/gu, ' ')
    .replace(
      /(?![\t\n\r]|(?<=\P{ASCII})(?:\u200C|\u200D|\p{Variation_Selector}))[\p{Cc}\p{Default_Ignorable_Code_Point}]/gu,
      '',
    );
}

function withoutLookAlikes(text: string): string {
  const toLatin = (word: string): string => word.replace(/./gu, (one) => LATIN[FOREIGN.indexOf(one)] ?? one);
  const toNarrow = (one: string): string => (isAscii(one.normalize('NFKC')) ? one.normalize('NFKC') : one);
  return text
    .replace(/[∗⁎✱]/g, '*')
    .replace(/\P{ASCII}/gu, toNarrow)
    .replace(/\p{L}+/gu, (word) => (/[a-z]/i.test(word) && isAscii(toLatin(word)) ? toLatin(word) : word));
}

/** The first changed code point, such as `U+201C`. For a decomposed letter, this is the combining accent. */
function firstChange(before: string, after: string): string {
  const [was, is] = [[...before], [...after]];
  const at = was.findIndex((character, index) => character !== is[index]);
  const changed = was.slice(at).find((character) => !isAscii(character)) ?? '';
  return `U+${(changed.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
}
