// The files of a state folder on which decisions depend, and how to continue after the loss of each.

import { existsSync, renameSync, rmSync } from 'node:fs';
import { parseJob } from '../../core/jobs/parse-job.ts';
import { HISTORY_FILE, openHistory } from '../../lib/history/sqlite-history.ts';
import { ACCEPTED, LostFile, ManifestEntry } from '../../lib/state-file/manifest.ts';
import { OWNERS_LAYOUT } from '../../sidecar/front-ends/gateway/objects/sqlite-owner-store.ts';
import { JOBS_LAYOUT } from '../../sidecar/jobs/sqlite-job-store.ts';
import { checkKeysHaveMoved } from '../../sidecar/start/gateway-stores.ts';
import { JOINED } from '../../sidecar/state/open-state.ts';
import { SQLITE_SUFFIXES, type SqliteLayout } from '../../sidecar/state/sqlite-connection.ts';
import { type Row, SqliteFile } from '../../sidecar/state/sqlite-file.ts';
import { KEYS_LAYOUT, parseKeyRow } from '../../sidecar/state/sqlite-key-store.ts';
import { forgetStarts } from '../../sidecar/state/usage/budget-starts.ts';
import { parseSnapshot } from '../../sidecar/state/usage/rate-table.ts';
import { USAGE_LAYOUT } from '../../sidecar/state/usage/usage-layout.ts';
import { parseRecord } from '../../sidecar/state/usage/usage-rows.ts';
import { STOPS_FILE, StopFile } from '../../sidecar/steps/stops/stop-file.ts';
import { TASKS_LAYOUT } from '../../sidecar/tasks/store/sqlite-task-store.ts';

export type StateFile = {
  readonly name: string;
  /** What follows from accepting the loss. */
  readonly effect: string;
  /** Throws a LostFile if some of the records are unknown, or another Problem if that cannot be determined. */
  check(folder: string): unknown;
  /** Removes the invalid records. Throws as `check` does if the rest is not usable either. */
  salvage?(folder: string): void;
};

/** A table whose rows can be invalid although SQLite accepts them. `key` names the columns that identify a row. */
type CheckedTable = { readonly table: string; readonly key: readonly string[]; parse(row: Row): unknown };

type DatabaseHooks = {
  /** Throws a LostFile if the folder shows that the file is lost. */
  checkFolder?(folder: string): void;
  /** Runs in a transaction on a file that lacks some records, and stays in use. */
  repair?(file: SqliteFile): void;
};

const BUCKET = ['rule_id', 'kind', 'key'];
const JOBS: CheckedTable = { table: 'job', key: ['key'], parse: ({ json }) => parseJob(String(json)) };
const JOBS_EFFECT = 'Open jobs remain charged at their estimated cost.';

export const STATE_FILES: readonly StateFile[] = [
  {
    name: HISTORY_FILE,
    effect:
      'The usage history starts again. Existing budgets keep their usage, but a new or edited one starts from zero.',
    check: (folder) => {
      const history = openHistory(new ManifestEntry(folder, HISTORY_FILE).path);
      return history
        .query({ fromMs: 0, toMs: Number.MAX_SAFE_INTEGER, by: [] })
        .finally(() => history.close());
    },
  },
  ofDatabase(
    USAGE_LAYOUT,
    'Budgets in dollars, tokens or requests catch up with the usage history. Other lost usage and top-ups are forgotten.',
    [
      { table: 'bucket_use', key: BUCKET, parse: parseRecord },
      { table: 'rate_state', key: BUCKET, parse: parseSnapshot },
    ],
    { repair: forgetStarts },
  ),
  {
    name: STOPS_FILE,
    effect: 'Lost stops no longer apply: check flyball stops, and stop those agents again.',
    check: (folder) => new StopFile(folder).read(),
  },
  ofDatabase(
    KEYS_LAYOUT,
    'Revoked tokens may work again, and changed caps return to the value in each token. Repeat those commands, or replace the signing key.',
    [{ table: 'record', key: ['position'], parse: parseKeyRow }],
    { checkFolder: checkKeysHaveMoved },
  ),
  ofDatabase(
    OWNERS_LAYOUT,
    'Every caller can use the files whose owners are lost: delete them at the provider. No caller can use the batches, and conversation ids may no longer work.',
  ),
  ofDatabase(JOBS_LAYOUT, JOBS_EFFECT, [JOBS]),
  ofDatabase({ ...JOBS_LAYOUT, name: JOINED + JOBS_LAYOUT.name }, JOBS_EFFECT, [JOBS]),
  ofDatabase(TASKS_LAYOUT, 'Lost tasks are unknown, so a request that is repeated runs its tool again.'),
];

/** `keptAt` is where the unusable file is now; undefined if there was none, or if the rest of it stays in use. */
export type AcceptedLoss = { readonly loss: LostFile; readonly keptAt: string | undefined };

/**
 * Resolves to the file's loss, or to undefined if it is intact or has never existed.
 * @throws Problem (as a rejection) if that cannot be determined.
 */
export async function findLoss(
  folder: string,
  file: Pick<StateFile, 'check'>,
): Promise<LostFile | undefined> {
  try {
    await file.check(folder);
    return undefined;
  } catch (error) {
    if (error instanceof LostFile) return error;
    throw error;
  }
}

/**
 * Makes the file usable again with whatever is left of it. Nothing is deleted except invalid rows: a file that cannot be
 * used is renamed with `suffix`. Resolves to undefined if nothing was lost.
 *
 * @throws Problem or an error from the file system (as a rejection) on failure.
 */
export async function acceptLoss(
  folder: string,
  file: StateFile,
  suffix: string,
): Promise<AcceptedLoss | undefined> {
  const entry = new ManifestEntry(folder, file.name);
  const loss = await findLoss(folder, file);
  // A running process may know of a file whose entry was deleted together with it.
  if (loss !== undefined || !existsSync(entry.path)) entry.write(ACCEPTED);
  if (loss === undefined) return undefined;
  const hasContent = entry.hasContent();
  if (hasContent && (await findLoss(folder, { check: file.salvage ?? file.check })) === undefined)
    return { loss, keptAt: undefined };
  // A write-ahead log must not be applied to the next file.
  for (const part of SQLITE_SUFFIXES.filter((each) => existsSync(entry.path + each)))
    if (part === '-shm') rmSync(entry.path + part);
    else renameSync(entry.path + part, entry.path + suffix + part);
  // Whoever has opened the file in the meantime has replaced the mark.
  entry.write(ACCEPTED);
  return { loss, keptAt: hasContent ? entry.path + suffix : undefined };
}

function ofDatabase(
  layout: SqliteLayout,
  effect: string,
  tables: readonly CheckedTable[] = [],
  { checkFolder, repair }: DatabaseHooks = {},
): StateFile {
  return {
    name: layout.name,
    effect,
    check: (folder) => {
      checkFolder?.(folder);
      const file = new SqliteFile(folder, layout, 'read');
      try {
        if (findInvalidRows(file, tables).length > 0) throw file.invalidRow();
      } finally {
        file.close();
      }
    },
    salvage: (folder) => {
      const file = new SqliteFile(folder, layout);
      try {
        file.inTransaction(() => {
          for (const [{ table, key }, rows] of findInvalidRows(file, tables)) {
            const sql = `DELETE FROM ${table} WHERE (${key}) = (${key.map(() => '?')})`;
            for (const row of rows) file.run(sql, ...key.map((column) => row[column] ?? null));
          }
          repair?.(file);
        });
      } finally {
        file.close();
      }
    },
  };
}

/** Returns the tables that have invalid rows, with those rows. Throws a LostFile if SQLite finds the file corrupt. */
function findInvalidRows(file: SqliteFile, tables: readonly CheckedTable[]): [CheckedTable, Row[]][] {
  if (file.run('PRAGMA quick_check(1)').some((row) => row.quick_check !== 'ok')) throw file.invalidRow();
  const existing = file.run('SELECT name FROM sqlite_schema').map(({ name }) => name);
  return tables
    .filter(({ table }) => existing.includes(table))
    .flatMap((checked) => {
      const rows = file
        .run(`SELECT * FROM ${checked.table}`)
        .filter((row) => checked.parse(row) === undefined);
      return rows.length === 0 ? [] : [[checked, rows]];
    });
}
