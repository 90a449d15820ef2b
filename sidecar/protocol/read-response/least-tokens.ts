// Computes a lower bound of the tokens in a piece of streamed text. A budget ends a call by that bound.
//
// Tokenizers split text at white space before they merge characters, so each word has at least one token.

/** A text of up to this size counts as one token, without a scan. That covers most events. */
const SHORT_BYTES = 8;

/** The weight of one token, and that of each kind of character: a token has up to 8 letters, 3 digits or 3 ideographs. */
const TOKEN = 24;
const LETTER = 3;
const DIGIT = 8;
const IDEOGRAPH = 8;

/** A run of this many Base64 characters is encoded data, unless it is a number. */
const MIN_ENCODED_LENGTH = 128;
const ENCODED = new RegExp(
  String.raw`(?<![\w+/=-])(?!\d{${MIN_ENCODED_LENGTH}})[\w+/=-]{${MIN_ENCODED_LENGTH}}`,
);

const SPACE = 0x20;
const BACKSLASH = 0x5c;
const LOWER_A = 0x61;
const LOWER_U = 0x75;
/** The first hex digit of U+3000, where the scripts of East Asia begin, and its first byte in UTF-8. */
const IDEOGRAPH_HEX = 0x33;
const IDEOGRAPH_LEAD = 0xe3;
/** The first byte of a letter outside ASCII. */
const LETTER_LEAD = 0xc3;

/** The weight of each byte. Continuation bytes of UTF-8 have none. */
const WEIGHTS = new Uint8Array(256)
  .fill(LETTER)
  .fill(DIGIT, 0x30, 0x3a)
  .fill(0, 0x80, 0xc0)
  .fill(IDEOGRAPH, IDEOGRAPH_LEAD);

/**
 * Returns the fewest tokens that a string is likely to have, in any language. `text` is the content of a JSON string, as
 * latin1. A word that contains encoded data counts as nothing, because its size says nothing about its tokens.
 */
export function leastTokensOf(text: string): number {
  if (text.length <= SHORT_BYTES) return Math.min(1, text.length);
  let tokens = 0;
  let wordStart = 0;
  let weight = 0;
  let previous = 0;
  for (let at = 0; at < text.length; at++) {
    let byte = text.charCodeAt(at);
    if (byte === BACKSLASH) {
      byte = unescapedAt(text, at + 1);
      at += text.charCodeAt(at + 1) === LOWER_U ? 5 : 1;
    }
    if (byte === SPACE) {
      tokens += wordTokens(text, wordStart, at, weight);
      wordStart = at;
      weight = 0;
    } else weight += weightOf(byte, previous);
    previous = byte;
  }
  tokens += wordTokens(text, wordStart, text.length, weight);
  return text.length < MIN_ENCODED_LENGTH ? Math.max(1, tokens) : tokens;
}

/** Like `leastTokensOf`, for the text in `bytes[start, end)`. */
export function leastTokensIn(bytes: Buffer, start: number, end: number): number {
  if (end - start <= SHORT_BYTES) return end > start ? 1 : 0;
  return leastTokensOf(bytes.toString('latin1', start, end));
}

function wordTokens(text: string, start: number, end: number, weight: number): number {
  if (weight === 0) return 0;
  const isEncoded =
    end - start >= MIN_ENCODED_LENGTH && ENCODED.test(text.slice(start, end).replaceAll('\\/', '/'));
  return isEncoded ? 0 : Math.max(1, Math.floor(weight / TOKEN));
}

/** A line of dashes or the like is a single token, so a repeated ASCII character has no weight, unless it is a digit. */
function weightOf(byte: number, previous: number): number {
  const weight = WEIGHTS[byte] ?? 0;
  return byte === previous && byte < 0x80 && weight === LETTER ? 0 : weight;
}

/** Returns a byte of the same kind as the character whose escape continues at `at`. */
function unescapedAt(text: string, at: number): number {
  const byte = text.charCodeAt(at);
  if (byte === LOWER_U) return text.charCodeAt(at + 1) >= IDEOGRAPH_HEX ? IDEOGRAPH_LEAD : LETTER_LEAD;
  // The escapes that are letters stand for white space.
  return byte >= LOWER_A ? SPACE : byte;
}
