// The record that holds the notes under one key. Conversations with the same first message share a key, so two replicas
// of a gateway can change one record at the same time. Each entry therefore has a version, and a removed note leaves
// an entry without text.

import { type JsonObject, mapsOf } from '../../protocol/json/json.ts';

/** Maximum number of notes per key, and of removed notes. The newest are kept. */
const MAX_NOTES = 256;

/** Combines two records, oldest entry first. For each place and user, the entry with the highest version wins. */
export function mergeNotes(record: unknown, other: unknown): JsonObject[] {
  const all = [...mapsOf(record), ...mapsOf(other)].sort((a, b) => versionOf(a) - versionOf(b));
  const newest = new Set(new Map(all.map((entry) => [`${entry.digest} ${entry.user}`, entry])).values());
  const keep = (isNote: boolean): JsonObject[] =>
    all.filter((entry) => newest.has(entry) && 'text' in entry === isNote).slice(-MAX_NOTES);
  return [...keep(false), ...keep(true)];
}

/** Returns the record with these entries as its newest. */
export function withEntries(record: unknown, entries: readonly object[]): JsonObject[] {
  const version = Math.max(0, ...mapsOf(record).map(versionOf)) + 1;
  return mergeNotes(
    record,
    entries.map((entry) => ({ ...entry, version })),
  );
}

/** Notes that were saved by 0.5 have no version. */
function versionOf({ version }: JsonObject): number {
  return typeof version === 'number' ? version : 0;
}
