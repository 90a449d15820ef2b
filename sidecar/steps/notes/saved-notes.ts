// Stores the notes that were sent to models, so that later requests in the same conversation can repeat them. A
// record contains digests and the sidecar's own text, which may name a tool, but no other prompt content.

import type { AnnouncedBudget } from '../../../core/budget-notes/budget-note.ts';
import { isMap, listOf } from '../../protocol/json/json.ts';
import { endsTurn, type NotePlace, placesAt } from '../../protocol/turns/note-places.ts';
import type { NoteWriter, PlacedNote } from '../../protocol/turns/note-writer.ts';
import type { RecordStore } from '../record-store.ts';
import { withEntries } from './note-record.ts';

export type SavedNote = NotePlace &
  PlacedNote & {
    /** The budget status that a budget note reports. Omitted if the note withdraws an earlier one. */
    readonly told?: AnnouncedBudget;
    /**
     * If true, the note applies only if the turn ends at the note's position. This is set when another branch of the
     * conversation continued past that position without the note.
     */
    readonly needsTurnEnd?: boolean;
    /** Whether the provider signs later reasoning together with the note. */
    readonly isSigned: boolean;
    /** A digest of the user that the note is restricted to, or undefined if the note applies to any user. */
    readonly user?: string | undefined;
  };

/**
 * Returns the notes under this key that apply to this history, in history order. `user` is a digest of the calling
 * user's identity.
 */
export function findNotes(store: RecordStore, key: string, history: NoteWriter, user: string): SavedNote[] {
  const all = listOf(readRecord(store, key))
    .filter(isSavedNote)
    .filter((note) => (note.user ?? user) === user);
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

/** The record with the notes of all conversations with this key. */
function readRecord(store: RecordStore, key: string): unknown {
  // Another process may have added a note under the same key.
  store.reload(key);
  return store.get(key);
}

/** Removes `old` and adds `note`. Either may be undefined. */
export function replaceNote(store: RecordStore, key: string, old?: SavedNote, note?: SavedNote): void {
  const entries = [old && { digest: old.digest, user: old.user }, note].filter(
    (entry) => entry !== undefined,
  );
  store.set(key, withEntries(readRecord(store, key), entries));
}

function isSavedNote(value: unknown): value is SavedNote {
  if (!isMap(value)) return false;
  const { at, digest, text, told } = value;
  const hasTold = told === undefined || (isMap(told) && typeof told.left === 'number');
  return Number.isInteger(at) && typeof digest === 'string' && typeof text === 'string' && hasTold;
}
