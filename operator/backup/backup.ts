// A backup of Flyball's keys in etcd, and its file format: a header line, then one line for each key. The keys of
// remembered approvals are in the header instead, because version 0.7 rejects a file that has lines for them.

import { listOf } from '../../core/common/plain-value.ts';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { BOOKS, CALLS_PREFIX, OUTBOX_PREFIX, toRestoredBook } from '../approvals/etcd-approval-store.ts';
import { OUTAGES_PREFIX } from '../clusters/outage-exchange.ts';
import { COUNTERS_KEY } from '../history/history-layout.ts';
import { CLUSTER_PREFIX, readCluster } from '../membership/cluster-layout.ts';
import { HEAD_KEY, readHead } from '../registry/registry-layout.ts';
import { LAST_REPORTS_PREFIX } from '../shards/last-reports.ts';
import { AWAITED_PREFIX } from '../shards/shard-draws.ts';
import { SHARE_RECORDS_PREFIX } from '../shards/share-record-table.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type Store, type StoreEntry } from '../store/store.ts';

export type BackupEntry = Omit<StoreEntry, 'createRevision'>;

/** All keys at one revision. */
export type Backup = {
  /** Wall-clock time of the backup. It contains every write before this time. */
  readonly takenMs: number;
  readonly entries: readonly BackupEntry[];
};

const FORMAT = 'flyball-backup/1';

/** The replica name that a restore uses to hold every claim until it has finished. */
export const RESTORE_HOLDER = 'unfinished-restore';

/**
 * Keys that are not restored. Keys of running replicas would be stale. The list of clusters that have reported to a hub
 * is dropped, so that the hub waits for all of them again.
 * The usage counters would decrease, so they begin again as new series.
 */
const TRANSIENT = [
  CLUSTER_PREFIX,
  `${KEY_PREFIX}v1/page/`,
  SHARE_RECORDS_PREFIX,
  LAST_REPORTS_PREFIX,
  AWAITED_PREFIX,
  OUTAGES_PREFIX,
  COUNTERS_KEY,
  CALLS_PREFIX,
  OUTBOX_PREFIX,
];

/** True for a key that must not be restored. */
export function isTransient(key: string): boolean {
  return TRANSIENT.some((prefix) => key.startsWith(prefix));
}

/**
 * Takes a backup; replicas may keep running.
 *
 * @throws Problem (CONFLICT) during a restore, (NOT_FOUND) if no policy was ever published, or the store's error.
 */
export async function takeBackup(store: Pick<Store, 'read'>, takenMs: number): Promise<Backup> {
  const reading = await store.read(KEY_PREFIX);
  const { entries } = reading;
  // Scheduled backups keep running during a restore, and a backup of partly restored data would become the newest one.
  if (readCluster(reading).holders.get('publisher')?.replica === RESTORE_HOLDER)
    throw new Problem(
      'CONFLICT',
      'cannot save a backup, because a restore is running or was interrupted: wait for the restore to finish, or rerun it',
    );
  if (!entries.some(({ key }) => key === HEAD_KEY))
    throw new Problem(
      'NOT_FOUND',
      'no Flyball data found in this etcd, so no backup was saved: check that it is the right etcd',
    );
  return { takenMs, entries: entries.filter(({ key }) => !isTransient(key)).flatMap(withoutRequests) };
}

/** Keeps only the remembered approvals of a book. The verdict of any other request could be used twice. */
function withoutRequests(entry: StoreEntry): BackupEntry[] {
  if (!isBook(entry)) return [entry];
  const change = toRestoredBook(entry);
  return change.kind === 'put' ? [{ ...entry, value: change.value }] : [];
}

function isBook({ key }: BackupEntry): boolean {
  return key.startsWith(BOOKS);
}

/** The text of the backup file. */
export function formatBackup({ takenMs, entries }: Backup): string {
  const toLine = ({ key, value, modRevision }: BackupEntry) => JSON.stringify({ key, modRevision, value });
  const lines = entries.filter((entry) => !isBook(entry)).map(toLine);
  const books = entries.filter(isBook).map(toLine);
  const taken = new Date(takenMs).toISOString();
  const head = {
    format: FORMAT,
    taken,
    digest: digestOf([taken, ...lines]),
    books,
    booksDigest: digestOf(books),
  };
  return [JSON.stringify(head), ...lines, ''].join('\n');
}

/**
 * Parses a backup file. `name` is the file name, for error messages.
 *
 * @throws Problem (INVALID) for any text that `formatBackup` did not write.
 */
export function parseBackup(text: string, name: string): Backup {
  const [first = '', ...lines] = text.trimEnd().split('\n');
  const { format, taken, digest, books, booksDigest = digestOf([]) } = parseJsonMap(first);
  if (format !== FORMAT || typeof taken !== 'string')
    throw new Problem(
      'INVALID',
      `${name} is not a backup that this version can read: use a file written by \`backup save\``,
    );
  const bookLines = listOf(books).map(String);
  const all = [...lines, ...bookLines];
  const entries = all.flatMap((line) => {
    const { key, value, modRevision } = parseJsonMap(line);
    const isEntry = typeof key === 'string' && typeof value === 'string' && typeof modRevision === 'number';
    return isEntry && key.startsWith(KEY_PREFIX) && !isTransient(key) ? [{ key, value, modRevision }] : [];
  });
  const takenMs = Date.parse(taken);
  const isIntact = digest === digestOf([taken, ...lines]) && booksDigest === digestOf(bookLines);
  if (!isIntact || entries.length < all.length || Number.isNaN(takenMs))
    throw new Problem(
      'INVALID',
      `${name} is truncated or was modified: use another backup${oddCharacterHint(text)}`,
    );
  return { takenMs, entries };
}

/** The id of the registry in the backup. It changes when etcd is emptied. */
export function lineageOf({ entries }: Backup): string | undefined {
  return readHead(entries.find(({ key }) => key === HEAD_KEY)?.value ?? '')?.lineage;
}
