// Sets up the usage that persists across restarts. A process with its own folder saves budgets and slow limits there.
// Otherwise it shares budgets with the user's other runs. Learned response lengths are saved in the same folder.

import { resolve } from 'node:path';
import { Estimator } from '../../core/estimate/estimator.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { warnOfFutureUsage } from '../../lib/runtime/clock-watch.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import type { Lifecycle } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type { OnEvent } from '../call/host-program.ts';
import type { Metrics } from '../call/metrics.ts';
import { readLearned, writeLearned } from './learned-file.ts';
import type { MachineSharing } from './machine-sharing.ts';
import { SharedBudgets } from './shared-budgets.ts';
import { DELETE, openUsageDatabase, toRecord, toRow, toStateProblem, UPSERT } from './usage-database.ts';
import { type SaverObserver, UsageSaver } from './usage-saver.ts';
import type { UsageStore } from './usage-store.ts';

/** The folder in which all of this user's runs share their budgets. It is not accessed unless a limit needs it. */
export type BudgetFolder = {
  /** The folder's path; undefined if the environment specifies none, in which case nothing is saved. */
  readonly path: string | undefined;
  /** Called if the folder cannot be used. Budgets then start from zero in this process. */
  forgotten(problem: Problem): void;
};

export type PersistentUsage = {
  readonly saving: UsageSaver | undefined;
  readonly spending: SharedBudgets | undefined;
  /** The token estimator. Once a state folder is open, it includes what earlier processes learned. */
  readonly estimator: Estimator;
  /**
   * Prepares storage for these rules. Call it before they are enforced.
   * @throws Problem if these are the first rules and the budget file cannot be read.
   */
  prepare(rules: readonly LimitRule[], isFirst: boolean): void;
  /** The absolute path of the folder in which usage is currently saved. */
  readonly folder: string | undefined;
  readonly checks: readonly ReadinessCheck[];
};

type Context = {
  readonly clock: Clock;
  readonly lifecycle: Lifecycle;
  readonly metrics: Metrics;
  readonly log: Log;
  readonly onEvent: OnEvent;
  readonly outerPids?: readonly number[] | undefined;
  readonly machine?: MachineSharing | undefined;
};

const UNSAVED = 'failed to save usage, so budgets and always-on limits deny calls until saving succeeds';

/** Takes an exclusive lock, which is held until the database is closed. */
const EXCLUSIVE_PRAGMAS =
  'PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;';

/**
 * Opens persistent usage. `place` is either a folder exclusive to this process, or the user's shared folder.
 * @throws Problem if the exclusive folder cannot be used.
 */
export function openPersistentUsage(
  place: string | BudgetFolder | undefined,
  { clock, lifecycle, metrics, log, onEvent, outerPids, machine }: Context,
): PersistentUsage {
  const observer: SaverObserver = {
    failed: (error, isFirst) => {
      metrics.useWriteFailures.at({}).add(1);
      if (isFirst)
        onEvent({
          kind: 'saving-changed',
          sentence: `${UNSAVED}: ${toProblem(error).message}`,
          level: 'error',
          isUsageSaved: false,
        });
    },
    recovered: () =>
      onEvent({
        kind: 'saving-changed',
        sentence: 'resumed saving usage',
        level: 'warn',
        isUsageSaved: true,
      }),
  };
  const store = typeof place === 'string' ? openSqliteUsageStore(place) : undefined;
  const saving = store && new UsageSaver(store, observer);
  const folder = typeof place === 'string' ? undefined : place;
  const spending = folder && new SharedBudgets(clock, observer, outerPids, machine);
  const estimator = new Estimator();
  if (typeof place === 'string') estimator.resume(readLearned(place));
  lifecycle.onStop(
    'state',
    () => {
      const path = folderOf(place, spending);
      if (path !== undefined) writeLearned(path, estimator.learnedResponses());
      (store ?? spending)?.close();
    },
    0,
  );
  return {
    saving,
    spending,
    estimator,
    prepare: (rules, isFirst) => {
      const needsFolder = rules.some(
        ({ shape, isMachineWide }) => shape.calendar !== undefined || isMachineWide,
      );
      if (spending?.isOn === false && needsFolder) openBudgets(spending, folder, isFirst);
      if (!isFirst) return;
      if (spending?.isOn) estimator.resume(readLearned(folder?.path ?? ''));
      warnOfFutureUsage(usageOfRules(rules, saving?.saved ?? spending?.load()), clock.wallMs(), log);
    },
    get folder() {
      return folderOf(place, spending);
    },
    get checks() {
      if (saving !== undefined) return [stateCheck(saving)];
      return spending?.isOn ? [stateCheck(spending)] : [];
    },
  };
}

function folderOf(
  place: string | BudgetFolder | undefined,
  spending: SharedBudgets | undefined,
): string | undefined {
  const path = typeof place === 'string' ? place : spending?.isOn && place?.path;
  return typeof path === 'string' ? resolve(path) : undefined;
}

function usageOfRules(rules: readonly LimitRule[], saved: readonly UsageRecord[] = []): UsageRecord[] {
  const ids = new Set(rules.map(({ id }) => id));
  return saved.filter(({ ruleId }) => ids.has(ruleId));
}

const NO_HOME =
  'no state folder, because neither HOME nor XDG_STATE_HOME is set; set one, or use --state DIR';

function openBudgets(spending: SharedBudgets, folder: BudgetFolder | undefined, isFirst: boolean): void {
  try {
    if (folder?.path === undefined) throw new Problem('UNAVAILABLE', NO_HOME);
    spending.open(folder.path);
  } catch (error) {
    const problem = toProblem(error);
    if (isFirst && problem.code !== 'UNAVAILABLE') throw problem;
    folder?.forgotten(problem);
  }
}

function stateCheck({ isFailing }: Pick<UsageSaver, 'isFailing'>): ReadinessCheck {
  const detail = isFailing
    ? 'Failed to save usage: calls under a budget or an always-on limit are denied.'
    : 'Usage is being saved.';
  return { name: 'state', ok: !isFailing, detail, advisory: true };
}

// The SQLite usage store of a single process. Each write is one transaction that is on disk before it returns.

/**
 * Opens the usage store in a folder.
 * @throws Problem in the same cases as `openUsageDatabase`.
 */
export function openSqliteUsageStore(directory: string): UsageStore {
  const { database, file, checkPlace } = openUsageDatabase(directory, EXCLUSIVE_PRAGMAS);
  const upsert = database.prepare(UPSERT);
  const remove = database.prepare(DELETE);
  return {
    load: () => {
      const rows = database.prepare('SELECT * FROM bucket_use').all();
      return rows.map((row) => toRecord(row, file));
    },
    save: ({ forgotten, records }) => {
      checkPlace();
      database.exec('BEGIN IMMEDIATE');
      try {
        for (const { ruleId, kind, key } of forgotten) remove.run(ruleId, kind, JSON.stringify(key));
        for (const record of records) upsert.run(...toRow(record));
        database.exec('COMMIT');
      } catch (error) {
        // SQLite rolls back automatically after some errors.
        if (database.isTransaction) database.exec('ROLLBACK');
        throw toStateProblem(error, file);
      }
    },
    close: () => database.close(),
  };
}
