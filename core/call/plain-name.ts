// Tells a name that a person chose from a generated token or id. Some APIs put their key into the path of a URL.

/** Too short to be a token, and by far the most common case. */
const SHORT_WORDS = /^[a-z_-]{0,11}$/;

const NAME_CHARACTERS = /^[\p{L}\p{M}\d_.:$@~ -]{1,64}$/u;

/** A long number, four numbers, or two numbers within a long word. */
const GENERATED_DIGITS = /\d{5}|(?:\d+\D+){3}\d|(?<![a-z\d])(?=[a-z\d]{7})[a-z]*\d+[a-z]+\d/;

/** How much likelier each character is in a name than in a random token, roughly as a logarithm. Others count as 0. */
const WEIGHTS: readonly (readonly [RegExp, number])[] = [
  [/[et]/g, 2],
  [/[aoinsrl_-]/g, 1],
  [/[fbywkv\d]/g, -2],
  [/[jqxz]/g, -5],
];

/** A shorter name has too few letters to be judged by them. */
const MIN_WEIGHED_LENGTH = 12;

/**
 * Whether this text, in lower case, looks like a name. A secret that consists of words, such as a passphrase, does too.
 *
 * @example
 * isPlainName('send_email'); // true
 * isPlainName('9f2c4e7a1b8d40c6'); // false
 */
export function isPlainName(text: string): boolean {
  if (SHORT_WORDS.test(text)) return true;
  if (!NAME_CHARACTERS.test(text) || GENERATED_DIGITS.test(text)) return false;
  if (text.length < MIN_WEIGHED_LENGTH) return true;
  return (
    WEIGHTS.reduce((sum, [letters, weight]) => sum + weight * (text.match(letters)?.length ?? 0), 0) >= 0
  );
}

const LONG_WORD = /[\w-]{20,}/g;

/** Longer than any part of a UUID or of a date. */
const UNBROKEN = /[A-Za-z\d]{13}/;

/** A wallet's address or an IBAN. */
const PAYEE = /^(?:0x[\da-fA-F]{40}|[A-Z]{2}\d{2}[A-Z\d]{11,30})$/;

/**
 * Returns the text with only the first four characters of each long random token. A UUID counts as one only if
 * `isKeyPlace`, because it is usually an id.
 */
export function abbreviateTokens(text: string, isKeyPlace = false): string {
  const isToken = (word: string): boolean =>
    (isKeyPlace || UNBROKEN.test(word)) && !PAYEE.test(word) && !isPlainName(word.toLowerCase());
  return text.replace(LONG_WORD, (word) => (isToken(word) ? `${word.slice(0, 4)}[redacted]` : word));
}
