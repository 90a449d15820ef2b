// Lower bounds on the input tokens of a text: regardless of its content, and for ordinary text.

import type { InputFeatures } from './features.ts';

/** Families whose vocabulary is published: o200k, cl100k, Gemini, Qwen 3, DeepSeek V3. */
const PUBLISHED = /^(?:chatgpt|deepseek|gemini|gpt|o\d|qwen|text-embedding)/;

/**
 * The longest token of each of those is a run of spaces, 128 bytes in the body. With every character above 0x7F written
 * as \uXXXX none is longer (121 bytes: a Thai phrase in o200k).
 */
const PUBLISHED_BYTES_PER_TOKEN = 128;

/**
 * The longest token of any vocabulary found: the one published for older Claude models has tokens of 1,024 NULs and of
 * 1,024 spaces, and reads an ideographic space as a space. Written as \u0000 or \u3000 each has 6 bytes in the body.
 */
const LONGEST_BYTES_PER_TOKEN = 6_144;

/** The most bytes of a request body that can be one token in this model family. */
export function mostBytesPerToken(family: string): number {
  return PUBLISHED.test(family) ? PUBLISHED_BYTES_PER_TOKEN : LONGEST_BYTES_PER_TOKEN;
}

/**
 * Input tokens that a body with these features costs at least, before any is read from a cache. A whole number.
 * Real text has three to five bytes a token, so this is far too low as an estimate. It is meant to find bodies that
 * cannot fit a limit with any tokenization. It assumes that the client escapes no letter that JSON allows unescaped.
 */
export function leastInputTokens(features: InputFeatures, bytesPerToken: number): number {
  const bytes = features.proseBytes + features.codeBytes + features.nonAsciiBytes;
  return Math.ceil(bytes / bytesPerToken) + (features.tokens ?? 0);
}

/**
 * Input tokens that ordinary text with these features costs at least. A whole number. Prose, code and JSON have at most
 * 5.2 bytes a token in the recorded corpus. Other scripts have up to 5.5 there, and more if they are escaped. Only long
 * runs of one character cost less.
 */
export function ordinaryInputTokens(features: InputFeatures): number {
  const { proseBytes, codeBytes, digitBytes = 0, nonAsciiBytes, tokens = 0 } = features;
  return Math.floor((proseBytes + codeBytes) / 6 + digitBytes / 4 + nonAsciiBytes / 12) + tokens;
}
