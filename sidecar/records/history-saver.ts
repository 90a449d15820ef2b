// Saves the hourly sums of a standalone sidecar to its usage history. No call waits for a save or fails because of one.

import { resolve } from 'node:path';
import type { HourSums } from '../../core/history/hour-sums.ts';
import type { HistoryReader } from '../../core/history/usage-history.ts';
import { HISTORY_FILE, openHistory } from '../../history/sqlite-history.ts';
import type { Lifecycle } from '../../runtime/lifecycle.ts';
import { toProblem } from '../../runtime/problem.ts';

/** Where the history is stored. Without a folder it is in memory and ends with the process. */
export type HistoryStorage = { readonly folder: string | undefined };

type Context = {
  readonly lifecycle: Lifecycle;
  readonly closeGraceMs: number;
  failed(sentence: string): void;
};

/** The interval between saves, and so the most that a crash loses. */
const SAVE_MS = 2_000;

/** An in-memory history needs a thread. That starts only at the first read, or when this many rows are waiting. */
const WAITING_ROWS = 1_000;

/**
 * Saves `sums` periodically and before each read. `record` adds pending events to `sums`. If a save fails, the sums are
 * kept and retried.
 */
export function startHistorySaver(
  sums: HourSums,
  { folder }: HistoryStorage,
  { lifecycle, closeGraceMs, failed }: Context,
  record: () => void,
): HistoryReader {
  const history = openHistory(folder === undefined ? undefined : resolve(folder, HISTORY_FILE));
  let isFailing = false;
  const add = async (): Promise<void> => {
    record();
    const taken = sums.take();
    try {
      await history.add(taken);
      isFailing = false;
    } catch (error) {
      for (const sum of taken) sums.add(sum);
      if (!isFailing) failed(`${toProblem(error).message} (usage is not saved; limits still hold)`);
      isFailing = true;
    }
  };
  let saving = Promise.resolve();
  const save = (): Promise<void> => {
    saving = saving.then(add);
    return saving;
  };
  const timer = setInterval(() => {
    if (sums.size > (folder === undefined ? WAITING_ROWS : 0)) void save();
  }, SAVE_MS).unref();
  const close = async (): Promise<void> => {
    clearInterval(timer);
    if (folder !== undefined) await save();
    await history.close();
  };
  lifecycle.onStop('usage history', close, closeGraceMs);
  return {
    query: (query) => save().then(() => history.query(query)),
    revisions: (spans) => save().then(() => history.revisions(spans)),
  };
}
