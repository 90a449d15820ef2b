// Where the tasks of one namespace are kept: the port. Its contract is test/sidecar/tasks/task-store.test.ts.

import { isAbandoned, retentionOf, type Task, type TaskKey, type WorkerId } from './task.ts';

/** `revision` is another after each write, and never 0. */
export type StoredTask = { readonly task: Task; readonly revision: number };

/** Who looks for tasks to notify of, and the URLs that it may call. */
export type DueQuery = { readonly worker: WorkerId; readonly callbacks: readonly string[] };

/**
 * Every method rejects with a Problem: EXHAUSTED at a bound, and nothing was written; UNAVAILABLE otherwise, and a write may have
 * happened. The store deletes by itself what `retentionOf` says.
 */
export interface TaskStore {
  get(key: TaskKey): Promise<StoredTask | undefined>;
  /** The body of its result; undefined where none is stored. */
  body(key: TaskKey): Promise<Uint8Array | undefined>;
  /** See `newest`. */
  list(caller: string): Promise<readonly StoredTask[]>;
  /** See `isDue`. May be as old as SWEEP_MS. */
  due(query: DueQuery): Promise<readonly StoredTask[]>;
  /** Writes task and body in one step, if the stored one is of `revision` (0: there is none). The new revision, else undefined. */
  put(task: Task, revision: number, body?: Uint8Array): Promise<number | undefined>;
  /** Whether it was of this revision, and is deleted. */
  remove(key: TaskKey, revision: number): Promise<boolean>;
}

/** Tasks, and the bytes of their results. */
export type StoreSize = { readonly tasks: number; readonly bytes: number };

export const NAMESPACE_BOUNDS: StoreSize = { tasks: 5_000, bytes: 64 * 2 ** 20 };

/** The largest result that the control plane stores. */
export const MAX_SHARED_BODY_BYTES = 256 * 1_024;

/** Between two looks of a store at what has expired. */
export const SWEEP_MS = 10_000;

const MAX_LISTED = 1_000;

/** What adds nothing always fits: a full store still lets its tasks end. */
export function fits(used: StoreSize, added: StoreSize, bounds: StoreSize): boolean {
  return (['tasks', 'bytes'] as const).every((of) => added[of] <= 0 || used[of] + added[of] <= bounds[of]);
}

/** As many as one answer has, the newest first. */
export function newest(tasks: readonly StoredTask[]): readonly StoredTask[] {
  return tasks.toSorted((a, b) => b.task.createdMs - a.task.createdMs).slice(0, MAX_LISTED);
}

/** Its callback is still to be notified, and no worker takes care of that. */
export function isDue(task: Task, { worker, callbacks }: DueQuery, nowMs: number): boolean {
  if (task.callback === undefined || !callbacks.includes(task.callback)) return false;
  return isAbandoned(task, worker, nowMs) && retentionOf(task, nowMs) === 'kept';
}
