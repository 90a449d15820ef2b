// Decision ids: 26 characters in the ULID alphabet. Ten encode the start time of the process, eight are random per
// process, and eight count the decisions. So the ids of a process sort in order, and no call needs randomness or a
// clock.

import { ALPHABET, fromBase32, PAIRS, toBase32 } from '../../core/common/base32.ts';

const TIME_LENGTH = 10;
const PROCESS_LENGTH = 8;
const COUNT_LENGTH = 8;
const ID_LENGTH = TIME_LENGTH + PROCESS_LENGTH + COUNT_LENGTH;
const ID = new RegExp(`^[${ALPHABET}]{${ID_LENGTH}}$`);

export interface DecisionIds {
  /** Returns a unique id that sorts after all earlier ones. Supports 32^8 decisions. */
  next(): string;
}

/**
 * `wallMs` is the process start time. `processPart` is an integer below 2^40, and is random except in tests. It only
 * distinguishes processes and is not secret, so it is generated without node:crypto to save memory.
 */
export function createDecisionIds(wallMs: number, processPart: number = drawProcessPart()): DecisionIds {
  const start = toBase32(wallMs, TIME_LENGTH) + toBase32(processPart, PROCESS_LENGTH);
  let count = 0;
  let prefix = '';
  return {
    next() {
      const low = count % PAIRS.length;
      if (low === 0) prefix = start + toBase32(Math.floor(count / PAIRS.length), COUNT_LENGTH - 2);
      count += 1;
      return prefix + PAIRS[low];
    },
  };
}

/** opencode retries a denial that has a number such as 500 anywhere in it, and the counter's zeros follow this part. */
function drawProcessPart(): number {
  const part = Math.floor(Math.random() * 2 ** 40);
  return /429|5\d\d/.test(`${toBase32(part, PROCESS_LENGTH)}00`) ? drawProcessPart() : part;
}

/** Whether a string has the format of a decision id. */
export function isDecisionId(text: string): boolean {
  return ID.test(text);
}

/** How many decisions the process had made before this one. The result is meaningless for text that is not an id. */
export function toSequence(id: string): number {
  return fromBase32(id, ID_LENGTH - COUNT_LENGTH, ID_LENGTH);
}
