// Crockford's base 32, as used by ULIDs: five bits per character, preserving numeric sort order.

export const ALPHABET = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';

/** A lookup table from each ten-bit value to its two characters, so that encoding an id takes only a few lookups. */
export const PAIRS: readonly string[] = Array.from({ length: 1_024 }, (_, index) => toBase32(index, 2));

const VALUE_OF = new Int8Array(128).fill(-1);
for (let value = 0; value < ALPHABET.length; value += 1) VALUE_OF[ALPHABET.charCodeAt(value)] = value;

/** Encodes a number in `length` characters. High digits that do not fit are dropped. */
export function toBase32(value: number, length: number): string {
  let text = '';
  for (let rest = value; text.length < length; rest = Math.floor(rest / 32))
    text = (ALPHABET[rest % 32] ?? '') + text;
  return text;
}

/** Decodes the characters from `start` to `end`. The result is meaningless if the input is not base 32. */
export function fromBase32(text: string, start: number, end: number): number {
  let value = 0;
  for (let index = start; index < end; index += 1)
    value = value * 32 + (VALUE_OF[text.charCodeAt(index)] ?? 0);
  return value;
}
