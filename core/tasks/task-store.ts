// The interface for storing the tasks of one namespace. Its contract is defined by
// test/sidecar/tasks/task-store.slow.test.ts.

import { freeForCaller } from '../common/caller-share.ts';
import { isAbandoned, retentionOf, type Task, type TaskKey, type WorkerId } from './task.ts';

/** A task with its store revision, which changes on each write and is never 0. */
export type StoredTask = { readonly task: Task; readonly revision: number };

/** A query for due callbacks: the querying worker, and the URLs that it may call. */
export type DueQuery = { readonly worker: WorkerId; readonly callbacks: readonly string[] };

/**
 * Stores tasks, and deletes expired data according to `retentionOf`.
 *
 * @throws Problem (as a rejection) from any method. EXHAUSTED: a bound was reached, and nothing was written.
 * UNAVAILABLE: any other failure, and a write may have been applied.
 * @example
 * const stored = await store.get(key);
 * const next = stored && renew(stored.task, 'running', nowMs);
 * if (stored && next) await store.put(next, stored.revision); // Undefined on a conflict.
 */
export interface TaskStore {
  get(key: TaskKey): Promise<StoredTask | undefined>;
  /** The body of the task's result; undefined if none is stored. */
  body(key: TaskKey): Promise<Uint8Array | undefined>;
  /** The caller's tasks, selected and sorted by `newest`. */
  list(caller: string): Promise<readonly StoredTask[]>;
  /** The tasks for which `isDue` is true. The result may be up to SWEEP_MS old. */
  due(query: DueQuery): Promise<readonly StoredTask[]>;
  /**
   * Writes task and body atomically, if the stored revision is `revision` (0: no task yet). Returns the new revision,
   * or undefined on a conflict.
   */
  put(task: Task, revision: number, body?: Uint8Array): Promise<number | undefined>;
  /** Deletes the task if it has this revision. True if it was deleted. */
  remove(key: TaskKey, revision: number): Promise<boolean>;
}

/** The size of a store: its number of tasks, and the total bytes of their results. */
export type StoreSize = { readonly tasks: number; readonly bytes: number };

export const NAMESPACE_BOUNDS: StoreSize = { tasks: 5_000, bytes: 64 * 2 ** 20 };

/** The largest result that the control plane stores. */
export const MAX_SHARED_BODY_BYTES = 256 * 1_024;

/** The interval at which a store deletes expired data. */
export const SWEEP_MS = 10_000;

const MAX_LISTED = 1_000;

/**
 * Whether an addition fits the bounds. A write that adds nothing always fits, so tasks in a full store can still end.
 */
export function fits(used: StoreSize, added: StoreSize, bounds: StoreSize): boolean {
  return (['tasks', 'bytes'] as const).every((of) => added[of] <= 0 || used[of] + added[of] <= bounds[of]);
}

/** Like `fits`, but for one gateway caller's share of the store. `own` is that member's portion of `used`. */
export function fitsShare(used: StoreSize, own: StoreSize, added: StoreSize): boolean {
  return (['tasks', 'bytes'] as const).every(
    (of) => added[of] <= freeForCaller(NAMESPACE_BOUNDS[of] - used[of], own[of]),
  );
}

/** Returns the most recent tasks, newest first, up to the maximum that one response can list. */
export function newest(tasks: readonly StoredTask[]): readonly StoredTask[] {
  return tasks.toSorted((a, b) => b.task.createdMs - a.task.createdMs).slice(0, MAX_LISTED);
}

/** Whether the task's callback is still pending, and no live worker is sending it. */
export function isDue(task: Task, { worker, callbacks }: DueQuery, nowMs: number): boolean {
  if (task.callback === undefined || !callbacks.includes(task.callback)) return false;
  return isAbandoned(task, worker, nowMs) && retentionOf(task, nowMs) === 'kept';
}
