// When a backup was last saved, and when a scheduled one last failed. The process that takes a backup writes the time to
// etcd, because it exits before anything could scrape it. Every replica exports both times.

import type { ControlMetrics } from './metrics.ts';
import { parseJsonMap } from './store/json-map.ts';
import { KEY_PREFIX, type Store, type StoreChange } from './store/store.ts';

const PREFIX = `${KEY_PREFIX}v1/backups/`;
const OUTCOMES = ['saved', 'failed'] as const;

export type BackupOutcome = (typeof OUTCOMES)[number];

/** Returns the write that records the outcome of a backup that was taken at `atMs`. */
export function toBackupRecord(outcome: BackupOutcome, atMs: number): StoreChange {
  return { kind: 'put', key: PREFIX + outcome, value: JSON.stringify({ atMs }) };
}

/** Exports the times once they have been read, with 0 for never. Returns a function that stops watching. */
export function observeBackups(
  metrics: Pick<ControlMetrics, 'lastBackup'>,
  store: Pick<Store, 'watch'>,
): () => void {
  let records: ReadonlyMap<string, string> | undefined;
  metrics.lastBackup.observe((set) => {
    if (records === undefined) return;
    for (const outcome of OUTCOMES) {
      const { atMs } = parseJsonMap(records.get(PREFIX + outcome) ?? '');
      set({ outcome }, typeof atMs === 'number' ? atMs / 1_000 : 0);
    }
  });
  return store.watch(PREFIX, ({ entries }) => {
    records = new Map(entries.map(({ key, value }) => [key, value]));
  });
}
