// The tasks of all namespaces, in the store of the control plane. Every replica serves all of them.

import { retentionOf, type Task } from '../../core/tasks/task.ts';
import {
  fits,
  fitsShare,
  isDue,
  MAX_SHARED_BODY_BYTES,
  NAMESPACE_BOUNDS,
  newest,
  type StoreSize,
  type TaskStore,
} from '../../core/tasks/task-store.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { MAX_WRITE_CHANGES, type Store, type StoreChange, type WriteCondition } from '../store/store.ts';
import {
  keyOf,
  prefixOf,
  prefixOfKey,
  putTask,
  resultKeyOf,
  TASKS_PREFIX,
  type TaskEntry,
  toTaskEntry,
} from './task-layout.ts';

/** How far in the future a task's timestamps may be. Without a bound, a task might never expire. */
const MAX_AHEAD_MS = 3_600_000;

/** The number of tasks deleted per write. Each task has two keys. */
const SWEEP_BATCH_SIZE = MAX_WRITE_CHANGES / 2;

export class SharedTasks {
  readonly #store: Store;
  readonly #clock: Clock;
  #index = new TaskIndex();
  /** Bytes of the results that are being written, in all namespaces. */
  #pendingBytes = 0;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** The task store of one namespace. Callers and ids must be well-formed. */
  forNamespace(namespace: string): TaskStore {
    return {
      get: async (key) => (await this.#read(keyOf(namespace, key)))[0],
      body: async (key) => {
        const [entry] = (await this.#store.read(resultKeyOf(keyOf(namespace, key)))).entries;
        return entry && Buffer.from(entry.value, 'base64');
      },
      list: async (caller) => newest(await this.#read(keyOf(namespace, { caller, id: '' }))),
      due: async (query) => {
        const nowMs = this.#clock.wallMs();
        return newest(this.#index.below(prefixOf(namespace)).filter(({ task }) => isDue(task, query, nowMs)));
      },
      put: (task, revision, body) => this.#put(keyOf(namespace, task), task, revision, body),
      remove: (key, revision) => this.#remove(keyOf(namespace, key), revision),
    };
  }

  /**
   * Rebuilds the index from the tasks of all replicas, and deletes expired ones.
   *
   * @throws If the store operation fails.
   */
  async sweep(): Promise<void> {
    const entries = await this.#read(TASKS_PREFIX);
    this.#index = new TaskIndex();
    for (const entry of entries) this.#index.set(entry.key, entry);
    const nowMs = this.#clock.wallMs();
    const old = entries.filter((entry) => toExpiry(entry, nowMs).length > 0);
    for (let at = 0; at < old.length; at += SWEEP_BATCH_SIZE) {
      const some = old.slice(at, at + SWEEP_BATCH_SIZE);
      await this.#store.write(
        some.map(toCondition),
        some.flatMap((entry) => toExpiry(entry, nowMs)),
      );
    }
  }

  /**
   * Reads the tasks under a prefix. It parses only changed entries, because parsing 20,000 tasks would delay the calls
   * of sidecars.
   */
  async #read(prefix: string): Promise<TaskEntry[]> {
    const { entries } = await this.#store.read(prefix);
    return entries.flatMap((entry) => this.#known(entry.key, entry.modRevision) ?? toTaskEntry(entry) ?? []);
  }

  #known(key: string, revision: number): TaskEntry | undefined {
    const known = this.#index.get(key);
    return known?.revision === revision ? known : undefined;
  }

  async #put(key: string, task: Task, revision: number, body?: Uint8Array): Promise<number | undefined> {
    if (Math.max(task.updatedMs, task.leaseEndMs) > this.#clock.wallMs() + MAX_AHEAD_MS)
      throw new Problem(
        'INVALID',
        "the sidecar's clock is more than an hour ahead of the control plane's; synchronize both clocks",
      );
    const hasRoom = (): boolean => this.#hasRoom(key, task, revision === 0 ? 1 : 0, body?.length ?? 0);
    // A new task needs only one request to the store. If the store is full, read first, because a retry must still find
    // its existing task.
    const before =
      revision === 0 && hasRoom() ? undefined : (this.#known(key, revision) ?? (await this.#read(key))[0]);
    if ((before?.revision ?? 0) !== revision) return undefined;
    if (!hasRoom())
      throw new Problem(
        'EXHAUSTED',
        'the control plane has no capacity for more tasks; wait until some expire, or lower resultTTL',
      );
    return this.#write({ key, task, revision, bodyBytes: body?.length ?? before?.bodyBytes ?? 0 }, body);
  }

  #hasRoom(key: string, { member }: Task, tasks: number, bytes: number): boolean {
    const added = { tasks, bytes: bytes === 0 ? 0 : bytes + this.#pendingBytes };
    return bytes <= MAX_SHARED_BODY_BYTES && this.#index.hasRoom(key, added, member);
  }

  async #write(entry: TaskEntry, body: Uint8Array | undefined): Promise<number | undefined> {
    const { key, task, bodyBytes } = entry;
    const changes = [putTask(key, task, bodyBytes)];
    if (body !== undefined)
      changes.push({ kind: 'put', key: resultKeyOf(key), value: Buffer.from(body).toString('base64') });
    const bytes = body?.length ?? 0;
    this.#pendingBytes += bytes;
    try {
      const written = await this.#store.write([toCondition(entry)], changes);
      if (written.kind === 'conflict') return undefined;
      this.#index.set(key, { ...entry, revision: written.revision });
      return written.revision;
    } finally {
      this.#pendingBytes -= bytes;
    }
  }

  async #remove(key: string, revision: number): Promise<boolean> {
    const { kind } = await this.#store.write([toCondition({ key, revision })], toRemoval(key));
    if (kind === 'written') this.#index.set(key, undefined);
    return kind === 'written';
  }
}

function toCondition({ key, revision }: Pick<TaskEntry, 'key' | 'revision'>): WriteCondition {
  return revision === 0 ? { kind: 'absent', key } : { kind: 'unchanged', key, modRevision: revision };
}

function toRemoval(key: string): StoreChange[] {
  return [key, resultKeyOf(key)].map((each) => ({ kind: 'delete', key: each }));
}

function toExpiry({ key, task, bodyBytes }: TaskEntry, nowMs: number): StoreChange[] {
  const retention = retentionOf(task, nowMs);
  if (retention === 'gone') return toRemoval(key);
  if (retention === 'kept' || bodyBytes <= 0) return [];
  return [putTask(key, task, -bodyBytes), { kind: 'delete', key: resultKeyOf(key) }];
}

/** The size limits for all namespaces together. etcd has 2 GiB by default, and budgets need space too. */
const CLUSTER_BOUNDS: StoreSize = { tasks: 20_000, bytes: 192 * 2 ** 20 };

type Namespace = { readonly entries: Map<string, TaskEntry>; bytes: number };

/**
 * A replica's cache of tasks. It holds the tasks from the last sweep, plus this replica's writes since then. Size
 * limits are checked against this cache, so between sweeps each replica can use up all remaining space.
 */
class TaskIndex {
  /** The tasks of each namespace, by key prefix. */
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
    const namespace = this.#namespaces.getOrInsertComputed(prefix, () => ({ entries: new Map(), bytes: 0 }));
    const before = namespace.entries.get(key);
    // A deleted result still counts toward the size until its task is deleted, because etcd's history keeps it for that
    // long.
    const addedBytes = Math.abs(entry?.bodyBytes ?? 0) - Math.abs(before?.bodyBytes ?? 0);
    namespace.bytes += addedBytes;
    this.#size.bytes += addedBytes;
    this.#size.tasks += Number(entry !== undefined) - Number(before !== undefined);
    if (entry === undefined) namespace.entries.delete(key);
    else namespace.entries.set(key, entry);
  }
}
