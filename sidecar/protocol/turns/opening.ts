// Hashes a user's first message. The hash identifies the conversation in stored quarantines, so its value must never
// change.

import { crc32 } from 'node:zlib';
import { hashString, mix, SEED } from '../../../core/common/hash-string.ts';
import { RecentTable } from '../../../core/runaway/recent-table.ts';
import type { Steps } from '../../../runtime/slices.ts';
import { type History, MAX_FIRST_ITEMS } from './history.ts';
import { type TurnDialect, textsOf } from './turn-dialect.ts';

/** Each of these steps takes about a tenth of a millisecond. */
const HASH_STEP_LENGTH = 64 * 1_024;
const CHECKSUM_STEP_BYTES = 256 * 1_024;

/** Shorter items are not cached, because hashing them is as fast as a lookup. */
const MIN_REMEMBERED_BYTES = 1_024;
const REMEMBERED_ITEMS = 512;

/**
 * A cache of the hashes of long first messages, by their length and CRC-32. Every call in a conversation repeats its
 * first message, and the native checksum is many times faster than parsing and hashing.
 */
const remembered = new WeakMap<TurnDialect, RecentTable<number, string>>();

/** The hash of the first user message; SEED if none of the first items has user text. */
export function* openingOf(history: History): Steps<number> {
  for (let at = 0; at < Math.min(history.length, MAX_FIRST_ITEMS); at += 1) {
    const isLong = history.sizeAt(at) >= MIN_REMEMBERED_BYTES;
    const opening = yield* isLong ? recall(history, at) : hashOfItem(history, at);
    if (opening !== undefined) return opening;
  }
  return SEED;
}

/** `hashString`, in steps. */
function* hashInSteps(text: string): Steps<number> {
  let hash = hashString(text.slice(0, HASH_STEP_LENGTH));
  for (let from = HASH_STEP_LENGTH; from < text.length; from += HASH_STEP_LENGTH) {
    yield;
    hash = hashString(text.slice(from, from + HASH_STEP_LENGTH), hash);
  }
  return hash;
}

function* recall(history: History, at: number): Steps<number | undefined> {
  const table = remembered.get(history.dialect) ?? new RecentTable<number, string>(REMEMBERED_ITEMS);
  remembered.set(history.dialect, table);
  const key = yield* keyOf(history.bytesAt(at));
  const hash = table.get(key) ?? (yield* hashOfItem(history, at));
  return hash === undefined ? undefined : table.set(key, hash);
}

function* keyOf(bytes: Buffer): Steps<string> {
  let checksum = 0;
  for (let from = 0; from < bytes.length; from += CHECKSUM_STEP_BYTES) {
    if (from > 0) yield;
    checksum = crc32(bytes.subarray(from, from + CHECKSUM_STEP_BYTES), checksum);
  }
  return `${bytes.length} ${checksum}`;
}

/** Undefined if the item has no user text. */
function* hashOfItem(history: History, at: number): Steps<number | undefined> {
  let hash: number | undefined;
  for (const piece of yield* history.piecesAt(at)) {
    if (piece.kind !== 'message' || !piece.isOfUser) continue;
    for (const text of textsOf(piece.content)) {
      hash = mix(hash ?? SEED, yield* hashInSteps(text));
      if (history.needsPauses) yield;
    }
  }
  return hash;
}
