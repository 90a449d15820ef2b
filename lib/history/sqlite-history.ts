// The usage history in SQLite. Several processes may add to one file.

import { writeFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import { closedUntil, isDayOver, monthStartOf } from '../../core/history/closed-months.ts';
import { coarsenInSteps } from '../../core/history/coarse-sums.ts';
import type { HourSum } from '../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryRow, Span, UsageHistory } from '../../core/history/usage-history.ts';
import { inSteps } from '../runtime/in-steps.ts';
import { makeFolder } from '../runtime/make-folder.ts';
import { Problem } from '../runtime/problem.ts';
import { ACCEPTED, LostFile, ManifestEntry } from '../state-file/manifest.ts';
import {
  DAYS,
  FORMAT,
  toAdding,
  toCounting,
  toFinishing,
  toForgetting,
  toListing,
  toMergingSessions,
  toQuerying,
  toReplacing,
  toRevisions,
} from './history-sql.ts';
import { type SqlFailure, type SqlRow, type SqlStep, SqlThread } from './sql-thread.ts';

/** The name of the file in a state folder. */
export const HISTORY_FILE = 'usage.db';

/** The file has no log that could be lost, so its mark says only that it exists. */
const MARK = { id: 'history', writes: 0 };

/** A month is deleted when all of it is this old. That keeps all of last year's usage until the end of this year. */
const RETENTION_DAYS = 800;

/** If the last recorded day is more than this many days ago, the clock may be wrong, so pruning does not trust it. */
const JUMP_DAYS = 100;

/** The most rows of an hour, and of a day that is over. */
export type RowRooms = { readonly hour: number; readonly day: number };

const ROOMS: RowRooms = { hour: 16_000, day: 8_000 };

/** If a span has this many times more rows than fit, SQLite merges all of its sessions before any row is read. */
const SESSION_FACTOR = 4;

export type OpenHistory = UsageHistory & {
  /** Closes the file. Usage that has not been written by then is lost. */
  close(): Promise<void>;
};

/**
 * Opens the history in this file, or in memory if no file is given. The file is created by the first write, readable only
 * by its owner. Rows that exceed `rooms` are merged.
 */
export function openHistory(file: string | undefined, rooms = ROOMS): OpenHistory {
  return new SqliteHistory(file, rooms);
}

type Day = { readonly dayMs: number; readonly grain: number };

class SqliteHistory implements OpenHistory {
  readonly #entry: ManifestEntry | undefined;
  readonly #rooms: RowRooms;
  readonly #thread: SqlThread;
  /** The newest hour at the last pruning, and the rows added since then, with their hours. */
  #pruned = { hourMs: 0, added: 0, hoursMs: new Set<number>() };

  constructor(file: string | undefined, rooms: RowRooms) {
    this.#entry = file === undefined ? undefined : new ManifestEntry(dirname(file), basename(file));
    this.#rooms = rooms;
    this.#thread = new SqlThread({ ...FORMAT, path: file ?? ':memory:', waitMs: 5_000 });
  }

  async add(sums: readonly HourSum[]): Promise<void> {
    if (sums.length === 0) return;
    await this.#run(true, toAdding(sums));
    const hourMs = sums.reduce((newest, sum) => Math.max(newest, sum.hourMs), this.#pruned.hourMs);
    this.#pruned.added += sums.length;
    const { hoursMs } = this.#pruned;
    for (const sum of sums) hoursMs.add(sum.hourMs);
    if (hourMs < this.#pruned.hourMs + HOUR_MS && this.#pruned.added < this.#rooms.hour / 4) return;
    this.#pruned = { hourMs, added: 0, hoursMs: new Set() };
    // Ignore pruning errors: the sums are stored, and a caller that saw a failure would add them again.
    await this.#prune(Math.min(hourMs, Date.now()), hoursMs).catch(() => undefined);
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

  async #prune(wallMs: number, changedHoursMs: Iterable<number>): Promise<void> {
    const all = (await this.#run(false, [DAYS])) as Day[];
    const beforeMs = all.findLast(({ dayMs }) => dayMs + DAY_MS <= wallMs)?.dayMs ?? wallMs;
    const nowMs = wallMs - beforeMs > JUMP_DAYS * DAY_MS ? beforeMs : wallMs;
    const keptFromMs = monthStartOf(nowMs - RETENTION_DAYS * DAY_MS);
    const days = (await this.#run(true, [...toForgetting(keptFromMs), DAYS])) as Day[];
    for (const fromMs of changedHoursMs)
      await this.#fit({ fromMs, toMs: fromMs + HOUR_MS }, this.#rooms.hour);
    // A day stays as it is if its month closed while nothing was recorded.
    const openFromMs = closedUntil(wallMs);
    for (const { dayMs, grain } of days) {
      if (grain > 0 || dayMs < openFromMs || !isDayOver(dayMs, nowMs)) continue;
      const day = { fromMs: dayMs, toMs: dayMs + DAY_MS };
      await this.#fit(day, this.#rooms.day);
      await this.#run(true, [toFinishing(day)]);
    }
  }

  /** Merges the rows of an hour or a day until they fit. Rejects if another process adds to the span meanwhile. */
  async #fit(span: Span, rows: number): Promise<void> {
    let found = await this.#count(span);
    if (found.count > SESSION_FACTOR * rows) {
      await this.#run(true, toMergingSessions(span));
      found = await this.#count(span);
    }
    if (found.count <= rows) return;
    const room = { rows, joinsHours: span.toMs - span.fromMs > HOUR_MS };
    let sums: HourSum[] = [];
    // Read one hour at a time, which bounds the memory.
    for (let fromMs = span.fromMs; fromMs < span.toMs; fromMs += HOUR_MS) {
      const more = (await this.#run(false, [toListing({ fromMs, toMs: fromMs + HOUR_MS })])) as HourSum[];
      if (sums.length > 2 * rows) sums = await inSteps(coarsenInSteps(sums, room));
      sums = sums.concat(more);
    }
    sums = await inSteps(coarsenInSteps(sums, room));
    await this.#run(true, toReplacing(span, found.revision, sums));
  }

  async #count(span: Span): Promise<{ readonly count: number; readonly revision: number }> {
    const [{ count, revision } = {}] = await this.#run(false, [toCounting(span)]);
    return { count: Number(count), revision: Number(revision) };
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
