// Finds the wait that an error response states in its body. Gemini, for one, sends no `Retry-After`.
//
// The text is searched instead of parsed, because gateways such as OpenRouter and LiteLLM quote the provider's error
// inside a string of their own.

import { type Coding, decodeResponse, toCoding } from '../../protocol/content-encoding.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';

/** Errors are short, so the rest of a longer body is not buffered. */
const MAX_BYTES = 16_384;

const NUMBER = String.raw`\d{1,9}(?:\.\d{1,20})?`;
const UNIT = '(?:milliseconds?|ms|seconds?|secs?|s|minutes?|mins?|m|hours?|h)(?![a-z])';
const AMOUNT = new RegExp(`(${NUMBER}) ?(${UNIT})`, 'gi');
/** Such as `58.2s`, `1m26.4s` or `45 seconds`. */
const DURATION = `(?:${NUMBER} ?${UNIT} ?){1,4}`;
/** A number that is not the start of a date, a time or an amount with an unknown unit. */
const SECONDS = String.raw`${NUMBER}(?![\d:-]|\.\d| ?[a-z])`;
/** The quotes and the colon between a field's name and its value. */
const IS = String.raw`[\\"']{1,8}\s{0,2}:\s{0,2}[\\"']{0,8}`;

/** Each captures a duration, or a number of seconds. Fields come first, because a message may be rounded. */
const STATEMENTS = [
  // Google's RetryInfo and ErrorInfo.
  `(?:retryDelay|quotaResetDelay)${IS}(${DURATION})`,
  `(?:retry_?after(?:_?seconds)?|resets_in_seconds)${IS}(${DURATION}|${SECONDS})`,
  // The messages of OpenAI, Azure OpenAI, Groq and Google.
  `(?:try again|retry) (?:in|after) (${DURATION})`,
  `wait (${DURATION})before`,
].map((source) => new RegExp(source, 'i'));

/** Returns the wait in milliseconds that the text of an error asks for, or 0 if it states none. */
export function findStatedWaitMs(text: string): number {
  const stated = STATEMENTS.map((pattern) => pattern.exec(text)?.[1]).find(Boolean) ?? '';
  const amounts = Array.from(stated.matchAll(AMOUNT), ([, count, unit = '']) => Number(count) * msPer(unit));
  return amounts.length === 0 ? 1_000 * Number(stated) : amounts.reduce((sum, ms) => sum + ms);
}

function msPer(unit: string): number {
  if (/^m(?:s|illi)/i.test(unit)) return 1;
  if (/^s/i.test(unit)) return 1_000;
  return /^m/i.test(unit) ? 60_000 : 3_600_000;
}

/** Reads one error response. The response is never delayed or modified. */
export class StatedWaitReader {
  readonly #coding: Coding;
  readonly #onWait: (ms: number) => void;
  #body: Buffer = NO_BYTES;

  /** `fields` are the response's headers. `onWait` receives the result of `findStatedWaitMs`. */
  constructor(fields: Fields, onWait: (ms: number) => void) {
    this.#coding = toCoding(fieldValue(fields, 'content-encoding') ?? '');
    this.#onWait = onWait;
  }

  /** Consumes the next chunk of the body. */
  push(data: Buffer): void {
    if (this.#body.length < MAX_BYTES)
      this.#body = Buffer.concat([this.#body, data.subarray(0, MAX_BYTES - this.#body.length)]);
  }

  /** Call once, when the body is complete. */
  end(): void {
    this.#onWait(findStatedWaitMs(decodeResponse(this.#coding, this.#body, MAX_BYTES)?.toString() ?? ''));
  }
}
