// Finds the position of a note in later requests of its conversation.
//
// A provider's prompt cache and signed reasoning both need an append-only history. A persistent note is therefore
// written at the same place in each later request. A place comes directly after one of the caller's items. It is
// identified by its position and by a digest of the items since the preceding response. If those items change, the
// agent has already invalidated the prefix itself.

import { createHash, type Hash } from 'node:crypto';
import { type NoteWriter, roleOf } from './note-writer.ts';
import { type ConversationPiece, textsOf } from './turn-dialect.ts';
import { MAX_PIECES } from './turn-reader.ts';

/** The history item that a note follows. */
export type NotePlace = {
  readonly at: number;
  readonly digest: string;
  /**
   * Whether the preceding response has a signature or a call id. If so, this place cannot occur in any other
   * conversation.
   */
  readonly isUnique: boolean;
};

/**
 * The places for a note in the caller's last turn. `reply` follows the last tool result, or the first message if there
 * is no result. It can differ from `end`, because some agents append context that they omit from their next request.
 */
export type TurnPlaces = { readonly reply: NotePlace; readonly end: NotePlace };

/** Signatures tell apart responses that have the same text and no call ids. */
const SIGNATURE = /(?<=ignature":\s?")[^"]*/g;

/**
 * Finds where notes can be inserted. Returns undefined unless the history ends with the caller's reply to a model
 * response. Also returns undefined if the last turn is too long to read.
 */
export function findPlaces(history: NoteWriter): TurnPlaces | undefined {
  const last = history.lastAt();
  let replyAt = last;
  for (let at = last; at >= 0; at -= 1) {
    const pieces = history.piecesAt(at);
    if (roleOf(pieces) === 'caller') replyAt = at;
    if (roleOf(pieces) === 'model' || pieces.some(({ kind }) => kind === 'result')) break;
  }
  const places = placesAt(history, [replyAt, last]);
  const [reply, end] = [places.get(replyAt), places.get(last)];
  return reply && end && { reply, end };
}

/** Whether the caller's turn has no further item after this one, except system messages. */
export function endsTurn(history: NoteWriter, at: number): boolean {
  let next = at + 1;
  while (next - at < MAX_PIECES && history.roleAt(next) === 'system') next += 1;
  return history.roleAt(next) !== 'caller';
}

/**
 * Returns the note places after the items at these positions. A note can follow an item only if the caller wrote the
 * item, and a response precedes it by at most `MAX_PIECES` items. No item is read twice.
 */
export function placesAt(history: NoteWriter, positions: readonly number[]): Map<number, NotePlace> {
  const places = new Map<number, NotePlace>();
  let turn: OpenTurn | undefined;
  let readAt = -1;
  const existing = [...new Set(positions)].filter((at) => at < history.length);
  for (const at of existing.sort((a, b) => a - b)) {
    const items = readBack(history, at, Math.max(readAt, at - MAX_PIECES));
    const [first = []] = items;
    if (roleOf(first) === 'model') turn = openTurn(history, at + 1 - items.length, first);
    readAt = at;
    if (turn === undefined || at - turn.at >= MAX_PIECES) continue;
    for (const pieces of items) turn.hash.update(JSON.stringify(pieces.map(toIdentity)));
    if (roleOf(items.at(-1) ?? []) === 'caller')
      places.set(at, { at, digest: turn.hash.copy().digest('base64url'), isUnique: turn.isUnique });
  }
  return places;
}

/** Reads the items from the last response up to position `at`. Items at or before `afterAt` are not read. */
function readBack(history: NoteWriter, at: number, afterAt: number): ConversationPiece[][] {
  const items: ConversationPiece[][] = [];
  for (let each = at; each > afterAt && roleOf(items[0] ?? []) !== 'model'; each -= 1)
    items.unshift(history.piecesAt(each));
  return items;
}

/** The position of a response, and a running hash of the items read from that position onward. */
type OpenTurn = { readonly at: number; readonly hash: Hash; readonly isUnique: boolean };

function openTurn(history: NoteWriter, at: number, pieces: readonly ConversationPiece[]): OpenTurn {
  const signatures = history.bytesAt(at).toString().match(SIGNATURE);
  const hasId = pieces.some((piece) => piece.kind === 'call' && piece.id !== '');
  return {
    at,
    hash: createHash('sha256').update(`${at} ${signatures}`),
    isUnique: hasId || signatures !== null,
  };
}

/** The content that a client resends unchanged, ignoring cache markers. */
function toIdentity(piece: ConversationPiece): unknown {
  return piece.kind === 'call' ? [piece.id, piece.tool] : textsOf(piece.content);
}
