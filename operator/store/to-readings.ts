// Turns the updates of a watch into complete readings.

import { oncePerTick } from '../once-per-tick.ts';
import type { Reading, StoreEntry, StoreUpdate } from './store.ts';

/**
 * Returns a listener that keeps a copy of the watched keys. It calls `changed` with all of them, at most once for each
 * turn of the event loop, and not for a list that changes nothing.
 */
export function toReadings(changed: (reading: Reading) => void): (update: StoreUpdate) => void {
  const known = new Map<string, StoreEntry>();
  let revision = 0;
  const notify = oncePerTick(() =>
    changed({ revision, entries: [...known.values()].sort((a, b) => (a.key < b.key ? -1 : 1)) }),
  );
  const isKnown = (list: Reading): boolean =>
    revision > 0 &&
    revision <= list.revision &&
    list.entries.length === known.size &&
    list.entries.every(({ key, modRevision }) => known.get(key)?.modRevision === modRevision);
  return (update) => {
    if (!update.isComplete || !isKnown(update)) notify();
    if (update.isComplete) known.clear();
    for (const key of update.deleted) known.delete(key);
    for (const entry of update.entries) known.set(entry.key, entry);
    revision = update.revision;
  };
}
