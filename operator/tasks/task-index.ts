// A replica's cache of tasks: those of its last sweep, plus its own writes since. Size bounds are checked against it,
// so between two sweeps each replica can fill the remaining room.

import { fits, fitsShare, NAMESPACE_BOUNDS, type StoreSize } from '../../core/task/task-store.ts';
import { prefixOfKey, type TaskEntry } from './task-layout.ts';

/** The bounds for all namespaces together. etcd has 2 GiB by default, and budgets need room too. */
const CLUSTER_BOUNDS: StoreSize = { tasks: 20_000, bytes: 192 * 2 ** 20 };

type Namespace = { readonly entries: Map<string, TaskEntry>; bytes: number };

export class TaskIndex {
  /** By prefix. */
  readonly #namespaces = new Map<string, Namespace>();
  readonly #size = { tasks: 0, bytes: 0 };

  get(key: string): TaskEntry | undefined {
    return this.#namespaces.get(prefixOfKey(key))?.entries.get(key);
  }

  /** The tasks of the namespace with this prefix. */
  below(prefix: string): readonly TaskEntry[] {
    return [...(this.#namespaces.get(prefix)?.entries.values() ?? [])];
  }

  hasRoom(key: string, added: StoreSize, member: string | undefined): boolean {
    const namespace = this.#namespaces.get(prefixOfKey(key));
    const used = { tasks: namespace?.entries.size ?? 0, bytes: namespace?.bytes ?? 0 };
    if (!fits(used, added, NAMESPACE_BOUNDS) || !fits(this.#size, added, CLUSTER_BOUNDS)) return false;
    if (member === undefined) return true;
    const own = this.below(prefixOfKey(key)).filter(({ task }) => task.member === member);
    const bytes = own.reduce((sum, { bodyBytes }) => sum + Math.abs(bodyBytes), 0);
    return fitsShare(used, { tasks: own.length, bytes }, added);
  }

  /** Stores an entry; undefined deletes it. */
  set(key: string, entry: TaskEntry | undefined): void {
    const prefix = prefixOfKey(key);
    const namespace: Namespace = this.#namespaces.get(prefix) ?? { entries: new Map(), bytes: 0 };
    this.#namespaces.set(prefix, namespace);
    const before = namespace.entries.get(key);
    // A deleted result counts until its task is deleted, because it stays in etcd's history that long.
    const addedBytes = Math.abs(entry?.bodyBytes ?? 0) - Math.abs(before?.bodyBytes ?? 0);
    namespace.bytes += addedBytes;
    this.#size.bytes += addedBytes;
    this.#size.tasks += Number(entry !== undefined) - Number(before !== undefined);
    if (entry === undefined) namespace.entries.delete(key);
    else namespace.entries.set(key, entry);
  }
}
