// The budget notes that models have received, so that later requests of their conversations can repeat them. A record
// has digests and the sidecar's own text, but no prompt content.

import type { AnnouncedBudget } from '../../../core/budget-notes/budget-note.ts';
import { isMap, listOf } from '../../protocol/json/json.ts';
import { endsTurn, type NotePlace, placesAt } from '../../protocol/turns/note-places.ts';
import type { NoteWriter } from '../../protocol/turns/note-writer.ts';
import type { RecordStore } from '../model-tools/record-store.ts';

export type SavedNote = NotePlace & {
  readonly text: string;
  /** The budget status that the note reports. Omitted if the note withdraws an earlier one. */
  readonly told?: AnnouncedBudget;
  /**
   * If true, the note applies only to histories whose turn ends at its position, because another branch continued past
   * that position without it.
   */
  readonly needsTurnEnd?: boolean;
  /** Whether the provider signs later reasoning together with the note. */
  readonly isSigned: boolean;
  /** A digest of the only user whose conversations get the note. Undefined if it is for any user. */
  readonly user?: string | undefined;
};

/**
 * Maximum number of notes across all conversations of an agent that start with the same message. The newest are kept.
 */
const MAX_NOTES = 256;

/** The notes under this key that belong to the history, in history order. `user` is the digest of the caller's user. */
export function findNotes(store: RecordStore, key: string, history: NoteWriter, user: string): SavedNote[] {
  const all = readNotes(store, key).filter((note) => (note.user ?? user) === user);
  const places = placesAt(
    history,
    all.map(({ at }) => at),
  );
  return all
    .filter(
      ({ at, digest, needsTurnEnd }) =>
        places.get(at)?.digest === digest && (!needsTurnEnd || endsTurn(history, at)),
    )
    .sort((a, b) => a.at - b.at);
}

/** The notes of all conversations with this key, oldest first. */
function readNotes(store: RecordStore, key: string): SavedNote[] {
  // Another process may have added a note under the same key.
  store.reload(key);
  return listOf(store.get(key)).filter(isSavedNote);
}

/** Removes `old` and adds `note`. Either may be undefined. */
export function replaceNote(store: RecordStore, key: string, old?: SavedNote, note?: SavedNote): void {
  const others = readNotes(store, key).filter(
    ({ digest, user }) => ![old, note].some((gone) => gone?.digest === digest && gone.user === user),
  );
  store.set(key, others.concat(note ?? []).slice(-MAX_NOTES));
}

function isSavedNote(value: unknown): value is SavedNote {
  if (!isMap(value)) return false;
  const { at, digest, text, told } = value;
  const hasTold = told === undefined || (isMap(told) && typeof told.left === 'number');
  return Number.isInteger(at) && typeof digest === 'string' && typeof text === 'string' && hasTold;
}
