// The fingerprint of a tool result or a message: two hashes that ignore volatile parts such as timestamps.

import { mix, SEED } from '../common/hash-string.ts';

/** 32-bit hashes. `result` ignores times, durations and long numbers; `shape` ignores all numbers. */
export type Fingerprint = { readonly result: number; readonly shape: number };

/**
 * Characters that are read at each end of a long text. Messages need more: no call distinguishes them, and they may be
 * embedded in a long template.
 */
const END_LENGTH = { result: 256, message: 16_384 };

/** A long text that has grown by this much has changed in more than its numbers. */
const LENGTH_STEP = 64;

/** The longest number, in characters, that is not treated as an id or a timestamp. */
const MAX_PLAIN_NUMBER = 8;

const SPACE = 0x20;
const NUMBER_SIGN = 0x23;
const COMMA = 0x2c;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const LOWER_M = 0x6d;
const LOWER_S = 0x73;

/** The fingerprint of these texts together. Of a long text, only the length and both ends are read. */
export function fingerprintOf(texts: readonly string[], of: keyof typeof END_LENGTH = 'result'): Fingerprint {
  const endLength = END_LENGTH[of];
  const print = { result: SEED, shape: SEED };
  for (const text of texts) {
    if (text.length <= 2 * endLength) add(print, text);
    else {
      add(print, text.slice(0, endLength));
      print.result = mix(print.result, text.length);
      print.shape = mix(print.shape, Math.floor(text.length / LENGTH_STEP));
      add(print, text.slice(-endLength));
    }
  }
  return print;
}

function add(print: { result: number; shape: number }, text: string): void {
  let { result, shape } = print;
  for (let at = 0; at < text.length; ) {
    const unit = text.charCodeAt(at);
    if (!isDigit(unit)) {
      result = mix(result, unit);
      shape = mix(shape, unit);
      at += 1;
      continue;
    }
    const end = numberEnd(text, at);
    shape = mix(shape, NUMBER_SIGN);
    if (changesByItself(text, at, end)) result = mix(result, NUMBER_SIGN);
    else for (; at < end; at += 1) result = mix(result, text.charCodeAt(at));
    at = end;
  }
  print.result = result;
  print.shape = shape;
}

/** The index after the number at `start`, including commas, dashes, dots and colons between its digits. */
function numberEnd(text: string, start: number): number {
  let end = start + 1;
  for (; end < text.length; end += 1) {
    const unit = text.charCodeAt(end);
    const isJoint = (unit >= COMMA && unit <= DOT) || unit === COLON;
    if (!isDigit(isJoint ? text.charCodeAt(end + 1) : unit)) break;
  }
  return end;
}

/** Whether the number is a time, a date, an id, or a duration in s or ms. */
function changesByItself(text: string, start: number, end: number): boolean {
  if (end - start > MAX_PLAIN_NUMBER) return true;
  let joints = 0;
  for (let at = start; at < end; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit === COLON) return true;
    if (!isDigit(unit)) joints += 1;
  }
  const unitAt = text.charCodeAt(end) === SPACE ? end + 1 : end;
  const secondsAt = text.charCodeAt(unitAt) === LOWER_M ? unitAt + 1 : unitAt;
  return joints > 1 || text.charCodeAt(secondsAt) === LOWER_S;
}

function isDigit(unit: number): boolean {
  return unit >= ZERO && unit <= NINE;
}
