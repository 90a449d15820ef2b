// Finds the place of a note again in later requests of its conversation.
//
// A provider's prompt cache and signed reasoning both need a history that only grows. So a note that must last is written
// into each later request, at the same place. A place follows an item of the caller, and is identified by its position and
// a digest of the items from the response before it. If those change, the agent has broken the prefix itself.

import { createHash } from 'node:crypto';
import { type NoteWriter, roleOf } from './note-writer.ts';
import { type ConversationPiece, textsOf } from './turn-dialect.ts';

/** The history item that a note follows. */
export type NotePlace = { readonly at: number; readonly digest: string };

/**
 * The places in the caller's last turn. `reply` follows the last tool result, or else the first message: some agents
 * append context that their next request lacks.
 */
export type TurnPlaces = { readonly reply: NotePlace; readonly end: NotePlace };

/** Signatures tell apart responses that have the same text and no call ids. */
const SIGNATURE = /(?<=ignature":\s?")[^"]*/g;

/** Undefined unless the history ends with a reply to a response. */
export function findPlaces(history: NoteWriter): TurnPlaces | undefined {
  const last = history.lastAt();
  let replyAt = last;
  for (let at = last; at >= 0; at -= 1) {
    const pieces = history.piecesAt(at);
    if (roleOf(pieces) === 'caller') replyAt = at;
    if (roleOf(pieces) === 'model' || pieces.some(({ kind }) => kind === 'result')) break;
  }
  const end = placeAt(history, last);
  const reply = replyAt === last ? end : placeAt(history, replyAt);
  return reply && end && { reply, end };
}

/** Whether the caller's turn has no further item after this one, except system messages. */
export function endsTurn(history: NoteWriter, at: number): boolean {
  let next = at + 1;
  while (history.roleAt(next) === 'system') next += 1;
  return history.roleAt(next) !== 'caller';
}

/** The place after this item. Undefined unless the item is the caller's, and follows a response. */
export function placeAt(history: NoteWriter, at: number): NotePlace | undefined {
  if (history.roleAt(at) !== 'caller') return undefined;
  const digest = createHash('sha256');
  for (let each = at; each >= 0; each -= 1) {
    const pieces = history.piecesAt(each);
    digest.update(JSON.stringify(pieces.map(toIdentity)));
    if (roleOf(pieces) !== 'model') continue;
    digest.update(`${at} ${history.bytesAt(each).toString().match(SIGNATURE)}`);
    return { at, digest: digest.digest('base64url') };
  }
  return undefined;
}

/** What a client repeats unchanged, wherever it moves its cache markers. */
function toIdentity(piece: ConversationPiece): unknown {
  return piece.kind === 'call' ? [piece.id, piece.tool] : textsOf(piece.content);
}
