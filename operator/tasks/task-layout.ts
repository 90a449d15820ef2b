// Tasks in the store:
//
//   /flyball/v1/tasks/NAMESPACE/CALLER/ID          the size of its result (negative once deleted), a space, its JSON
//   /flyball/v1/task-results/NAMESPACE/CALLER/ID   the body of its result in base64

import { parseTask } from '../../core/tasks/parse-task.ts';
import type { Task, TaskKey } from '../../core/tasks/task.ts';
import type { StoredTask } from '../../core/tasks/task-store.ts';
import { KEY_PREFIX, type StoreChange, type StoreEntry } from '../store/store.ts';

export const TASKS_PREFIX = `${KEY_PREFIX}v1/tasks/`;
const RESULTS_PREFIX = `${KEY_PREFIX}v1/task-results/`;

export type TaskEntry = StoredTask & { readonly key: string; readonly bodyBytes: number };

/** The key prefix of a namespace. It is never a prefix of another namespace's keys. */
export function prefixOf(namespace: string): string {
  return `${TASKS_PREFIX}${encodeURIComponent(namespace)}/`;
}

/** The prefix of the namespace that a key is in. */
export function prefixOfKey(key: string): string {
  return key.slice(0, key.indexOf('/', TASKS_PREFIX.length) + 1);
}

/** Returns a task's key, or the caller's key prefix if the id is empty. */
export function keyOf(namespace: string, { caller, id }: TaskKey): string {
  return `${prefixOf(namespace)}${caller}/${id}`;
}

export function resultKeyOf(key: string): string {
  return RESULTS_PREFIX + key.slice(TASKS_PREFIX.length);
}

export function putTask(key: string, task: Task, bodyBytes: number): StoreChange {
  return { kind: 'put', key, value: `${bodyBytes} ${JSON.stringify(task)}` };
}

/** Parses a task entry. Returns undefined if this version cannot parse it. */
export function toTaskEntry({ key, value, modRevision }: StoreEntry): TaskEntry | undefined {
  const [, bodyBytes, json = ''] = /^(-?\d+) (.*)/s.exec(value) ?? [];
  const task = parseTask(json);
  return task && { key, task, revision: modRevision, bodyBytes: Number(bodyBytes) };
}
