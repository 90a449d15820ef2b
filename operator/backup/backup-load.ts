// Replaces the keys of a store with those of a backup.

import { HEAD_KEY, readHead } from '../history/history-layout.ts';
import { KEY_PREFIX, type Store, type StoreChange } from '../store/store.ts';
import { toWriteParts } from '../store/write-parts.ts';
import { type Backup, type BackupEntry, isTransient } from './backup.ts';

/** Writes changes in one step, and resolves to its revision. */
export type Write = (changes: readonly StoreChange[]) => Promise<number>;

/** These keys may be very many, and the order of their revisions does not matter. */
const UNORDERED = ['use/', 'registry/', 'tasks/', 'task-results/'].map((name) => `${KEY_PREFIX}v1/${name}`);

/** Leaves transient keys alone. Rejects with the Problems of the store and of `write`; it is safe to retry. */
export async function loadBackup(
  store: Pick<Store, 'read'>,
  write: Write,
  { entries }: Backup,
): Promise<void> {
  const old = (await store.read(KEY_PREFIX)).entries.filter(({ key }) => !isTransient(key));
  for (const part of toWriteParts(old.map(({ key }) => ({ kind: 'delete', key })))) await write(part);
  const isUnordered = ({ key }: BackupEntry): boolean => UNORDERED.some((prefix) => key.startsWith(prefix));
  for (const part of toWriteParts(entries.filter(isUnordered).map(toPut))) await write(part);
  const ordered = entries
    .filter((entry) => !isUnordered(entry))
    .sort((a, b) => a.modRevision - b.modRevision);
  const revisions = new Map<number, number>();
  for (const [before, together] of Map.groupBy(ordered, ({ modRevision }) => modRevision)) {
    const puts = together.map((entry) => toPut(entry.key === HEAD_KEY ? rebased(entry, revisions) : entry));
    for (const part of toWriteParts(puts)) revisions.set(before, await write(part));
  }
}

function toPut({ key, value }: BackupEntry): StoreChange {
  return { kind: 'put', key, value };
}

/** Translates the store revisions in the head of the usage history. `revisions` maps old to new, ascending. */
function rebased(entry: BackupEntry, revisions: ReadonlyMap<number, number>): BackupEntry {
  const head = readHead({ revision: 0, entries: [{ ...entry, createRevision: 0 }] });
  const toNew = (revision: number): number => [...revisions].findLast(([old]) => old <= revision)?.[1] ?? 0;
  const folding = head.folding && { ...head.folding, revision: toNew(head.folding.revision) };
  return { ...entry, value: JSON.stringify({ ...head, folded: 0, folding }) };
}
