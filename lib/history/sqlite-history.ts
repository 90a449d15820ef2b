// The usage history in SQLite. Several processes may add to one file.

import { writeFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import type { HourSum } from '../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryRow, Span, UsageHistory } from '../../core/history/usage-history.ts';
import { makeFolder } from '../runtime/make-folder.ts';
import { Problem } from '../runtime/problem.ts';
import { ACCEPTED, LostFile, ManifestEntry } from '../state-file/manifest.ts';
import {
  DAYS,
  FORMAT,
  GRAINS,
  ROW_COUNT,
  toAdding,
  toCoarsening,
  toForgetting,
  toQuerying,
  toRevisions,
} from './history-sql.ts';
import { type SqlFailure, type SqlRow, type SqlStep, SqlThread } from './sql-thread.ts';

/** The name of the file in a state folder. */
export const HISTORY_FILE = 'usage.db';

/** The file has no log that could be lost, so its mark says only that it exists. */
const MARK = { id: 'history', writes: 0 };

/** The retention period. It is long enough to keep all of last year's usage until the end of this year. */
const RETENTION_DAYS = 800;

/** If the last recorded day is more than this many days ago, the clock may be wrong, so pruning does not trust it. */
const JUMP_DAYS = 100;

/** Beyond this many rows, days are downsampled further than their age requires (see `GRAINS`). */
const MAX_ROWS = 500_000;

export type OpenHistory = UsageHistory & {
  /** Closes the file. Usage that has not been written by then is lost. */
  close(): Promise<void>;
};

/**
 * Opens the history in this file, or in memory if no file is given. The file is created by the first write, readable only
 * by its owner. Old days are downsampled (see `GRAINS`). Newer days are downsampled too if there are more than
 * `maxRows` rows.
 */
export function openHistory(file: string | undefined, maxRows = MAX_ROWS): OpenHistory {
  return new SqliteHistory(file, maxRows);
}

type Day = { readonly dayMs: number; grain: number };

class SqliteHistory implements OpenHistory {
  readonly #entry: ManifestEntry | undefined;
  readonly #maxRows: number;
  readonly #thread: SqlThread;
  /** The newest hour at the last pruning, and the rows added since then. */
  #pruned = { hourMs: 0, added: 0 };

  constructor(file: string | undefined, maxRows: number) {
    this.#entry = file === undefined ? undefined : new ManifestEntry(dirname(file), basename(file));
    this.#maxRows = maxRows;
    this.#thread = new SqlThread({ ...FORMAT, path: file ?? ':memory:', waitMs: 5_000 });
  }

  async add(sums: readonly HourSum[]): Promise<void> {
    if (sums.length === 0) return;
    await this.#run(true, toAdding(sums));
    const hourMs = sums.reduce((newest, sum) => Math.max(newest, sum.hourMs), this.#pruned.hourMs);
    this.#pruned.added += sums.length;
    if (hourMs < this.#pruned.hourMs + HOUR_MS && this.#pruned.added < this.#maxRows / 20) return;
    this.#pruned = { hourMs, added: 0 };
    // Ignore pruning errors: the sums are stored, and a caller that saw a failure would add them again.
    await this.#prune(Math.min(hourMs, Date.now())).catch(() => undefined);
  }

  async query(query: HistoryQuery): Promise<HistoryRow[]> {
    return (await this.#run(false, toQuerying(query))) as HistoryRow[];
  }

  async revisions(spans: readonly Span[]): Promise<number[]> {
    const rows = await this.#run(false, [toRevisions(spans)]);
    return spans.map((_, at) => Number(rows[at]?.revision ?? 0));
  }

  close(): Promise<void> {
    return this.#thread.close();
  }

  async #prune(wallMs: number): Promise<void> {
    const all = (await this.#run(false, [DAYS])) as Day[];
    const beforeMs = all.findLast(({ dayMs }) => dayMs + DAY_MS <= wallMs)?.dayMs ?? wallMs;
    const nowMs = wallMs - beforeMs > JUMP_DAYS * DAY_MS ? beforeMs : wallMs;
    const days = (await this.#run(true, [...toForgetting(nowMs - RETENTION_DAYS * DAY_MS), DAYS])) as Day[];
    const coarsen = (day: Day, grain: number): Promise<unknown> => {
      day.grain = grain;
      return this.#run(true, toCoarsening(day.dayMs, grain));
    };
    for (const day of days) {
      const due = GRAINS.filter(({ afterDays }) => nowMs - day.dayMs > (afterDays + 1) * DAY_MS).length;
      if (day.grain < due) await coarsen(day, due);
    }
    for (const { day, grain } of inOrderOfLoss(days, nowMs)) {
      if (day.grain >= grain) continue;
      const [{ count } = {}] = await this.#run(false, [ROW_COUNT]);
      if (Number(count) <= this.#maxRows) return;
      await coarsen(day, grain);
    }
  }

  async #run(isWrite: boolean, steps: readonly SqlStep[]): Promise<SqlRow[]> {
    const entry = this.#entry;
    const mark = entry?.read();
    if (entry?.hasContent(mark) === false) {
      if (!isWrite) return [];
      await makeFile(entry.path);
    }
    const result = await this.#thread.run({ isWrite, steps });
    if (result.kind !== 'done') throw toProblem(result, entry);
    if (isWrite && (mark === undefined || mark === ACCEPTED)) attempt(() => entry?.write(MARK));
    return result.rows;
  }
}

/**
 * Orders the downsampling steps for when space is low. The last two days contain "today" in every time zone, so they
 * lose only session detail until all other days have lost agent detail. Claims are always dropped last, so that a flood
 * of client-supplied names cannot erase them.
 */
function inOrderOfLoss(days: readonly Day[], nowMs: number): { day: Day; grain: number }[] {
  const steps = GRAINS.flatMap((_, at) => days.map((day) => ({ day, grain: at + 1 })));
  const rankOf = ({ day, grain }: (typeof steps)[number]): number =>
    grain === GRAINS.length ? 2 : Number(grain > 1 && nowMs - day.dayMs < 2 * DAY_MS);
  return steps.sort((a, b) => rankOf(a) - rankOf(b));
}

/**
 * Creates the file with mode 0600, because it contains user names and SQLite would make it world-readable.
 */
async function makeFile(file: string): Promise<void> {
  try {
    await makeFolder(dirname(file));
    // Never open an existing file: closing it would drop SQLite's locks on it.
    await writeFile(file, '', { mode: 0o600, flag: 'wx' });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EEXIST')
      throw new Problem('UNAVAILABLE', `failed to write the usage history ${file} (${code})`, error);
  }
}

/** SQLITE_CORRUPT and SQLITE_NOTADB. */
const DAMAGED: readonly number[] = [11, 26];

function toProblem(failure: SqlFailure, entry: ManifestEntry | undefined): Problem {
  const name = entry === undefined ? 'the usage history' : `the usage history ${entry.path}`;
  if (failure.kind === 'version')
    return new Problem(
      'INVALID',
      `${name} has format ${failure.version}, but this version of flyball reads format ${FORMAT.version}: upgrade flyball`,
    );
  const isDamaged = failure.kind === 'foreign' || DAMAGED.includes(failure.code);
  const symptom = failure.kind === 'foreign' ? 'belongs to another program' : 'is corrupt';
  if (entry !== undefined && isDamaged) return new LostFile(entry, symptom);
  return new Problem(
    'UNAVAILABLE',
    `failed to access ${name}: ${failure.kind === 'error' ? failure.message : symptom}`,
  );
}
