// The mock's stand-in for a language model: a fixed rule for counting tokens, and a fixed list of words for generating
// them.

const BYTES_PER_TOKEN = 4;
const WORDS = ['flow', 'gate', 'speed', 'steam', 'valve', 'wheel', 'load', 'brake', 'shaft', 'turn'] as const;

/** Counts one token for every 4 bytes of UTF-8, rounded up; 0 for the empty text. */
export function countTokens(text: string): number {
  return Math.ceil(Buffer.byteLength(text) / BYTES_PER_TOKEN);
}

/** The text of output token number `index` (from 0) of any response: one word, after a space unless it is the first. */
export function toTokenText(index: number): string {
  const word = WORDS[index % WORDS.length] ?? WORDS[0];
  return index === 0 ? word : ` ${word}`;
}
