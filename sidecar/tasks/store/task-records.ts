// Reads and changes stored tasks. Every change is a compare-and-set, so any number of sidecars may attempt it.

import { EventEmitter } from 'node:events';
import {
  end,
  FINAL_STATES,
  isAbandoned,
  type Task,
  type TaskWrite,
  WORKER_LOST,
  type WorkerId,
} from '../../../core/tasks/task.ts';
import type { StoredTask, TaskStore } from '../../../core/tasks/task-store.ts';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { reportFull } from '../../../lib/runtime/full-tables.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toProblem } from '../../../lib/runtime/problem.ts';
import type { Metrics } from '../../call/metrics.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';

/** A task store, and this process's identity in it. */
export type TaskStorage = {
  readonly store: TaskStore;
  readonly worker: WorkerId;
  /** Whether tasks persist across restarts. */
  readonly isDurable: boolean;
};

export type TaskRecordsContext = { readonly clock: Clock; readonly log: Log; readonly metrics: Metrics };

/** A state transition from core/tasks/task.ts. */
type Change = (task: Task, nowMs: number) => Task | undefined;

const WARNING_GAP_MS = 60_000;

/**
 * Reads and updates task records with compare-and-set.
 * @throws Problem (as a rejection) from any method if the underlying store fails.
 */
export class TaskRecords {
  readonly storage: TaskStorage;
  /**
   * Emits events for this process's writes. Every change is emitted under its task's id, and `ended` is emitted when a
   * task ends.
   */
  readonly events = new EventEmitter<Record<string, [StoredTask]>>().setMaxListeners(0);
  readonly #context: TaskRecordsContext;
  readonly #spool: Spool;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(storage: TaskStorage, context: TaskRecordsContext) {
    this.storage = storage;
    this.#context = context;
    this.#spool = new Spool(context.clock);
  }

  /**
   * Replaces or removes this revision of a task. Resolves to undefined on a write conflict. All writes go through here.
   */
  async write(write: TaskWrite, next: StoredTask, body?: Buffer): Promise<StoredTask | undefined> {
    const { metrics } = this.#context;
    try {
      const written = await (write === 'remove' ? this.#remove(next) : this.#put(next, body));
      metrics.taskWrites.at({ write, outcome: written === undefined ? 'conflict' : 'written' }).add(1);
      return written;
    } catch (error) {
      metrics.taskWrites.at({ write, outcome: 'failed' }).add(1);
      if (toProblem(error).code === 'EXHAUSTED') reportFull(metrics, 'tasks');
      this.warn(error);
      throw error;
    }
  }

  /**
   * Applies a change to the newest state of a task. Resolves to the stored result, or to undefined if the task no
   * longer exists.
   */
  async change(
    write: TaskWrite,
    known: StoredTask,
    change: Change,
    body?: Buffer,
  ): Promise<StoredTask | undefined> {
    const task = change(known.task, this.#context.clock.wallMs());
    if (task === undefined) return known;
    const written = await this.write(write, { task, revision: known.revision }, body);
    if (written !== undefined) {
      this.#announce(write, written);
      return written;
    }
    const stored = await this.storage.store.get(task);
    // The idempotency key may now belong to a newer task.
    return stored?.task.createdMs === task.createdMs ? this.change(write, stored, change, body) : undefined;
  }

  /** Ends the task if its worker is dead. */
  failIfLost(stored: StoredTask): Promise<StoredTask | undefined> {
    return this.change('end', stored, (task, nowMs) =>
      isAbandoned(task, this.storage.worker, nowMs) ? end(task, WORKER_LOST, nowMs) : undefined,
    );
  }

  /** Returns the body of a task's result. Returns undefined if there is none, or if this process cannot access it. */
  async body(task: Task): Promise<Buffer | undefined> {
    if (task.result === undefined) return undefined;
    if (task.result.bytes === 0) return NO_BYTES;
    const body = this.#spool.get(task.id) ?? (await this.storage.store.body(task));
    return body && Buffer.from(body.buffer, body.byteOffset, body.length);
  }

  /** Logs a store failure, at most once a minute. */
  warn(error: unknown): void {
    const { clock, log } = this.#context;
    if (clock.nowMs() - this.#warnedMs < WARNING_GAP_MS) return;
    this.#warnedMs = clock.nowMs();
    log.warn('task store operation failed', { error });
  }

  async #put({ task, revision }: StoredTask, body?: Buffer): Promise<StoredTask | undefined> {
    try {
      const written = await this.storage.store.put(task, revision, body);
      return written === undefined ? undefined : { task, revision: written };
    } catch (error) {
      if (body === undefined || toProblem(error).code !== 'EXHAUSTED') throw error;
      this.#spool.storeBody(task.id, body, task.ttlMs);
      return this.#put({ task, revision });
    }
  }

  async #remove(stored: StoredTask): Promise<StoredTask | undefined> {
    return (await this.storage.store.remove(stored.task, stored.revision)) ? stored : undefined;
  }

  #announce(write: TaskWrite, written: StoredTask): void {
    this.events.emit(written.task.id, written);
    const state = FINAL_STATES.find((final) => final === written.task.state);
    if (write !== 'end' || state === undefined) return;
    this.#context.metrics.tasksEnded.at({ state }).add(1);
    this.events.emit('ended', written);
  }
}

const MAX_BYTES = 32 * 2 ** 20;

/** Holds results that do not fit in the store. They stay in the worker's memory until they expire or are evicted. */
export class Spool {
  readonly #clock: Clock;
  /** Keyed by task id, oldest first. */
  readonly #entries = new Map<string, { readonly body: Buffer; readonly expiry: Timer }>();
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get(id: string): Buffer | undefined {
    return this.#entries.get(id)?.body;
  }

  storeBody(id: string, body: Buffer, ttlMs: number): void {
    this.#drop(id);
    const expiry = this.#clock.after(ttlMs, () => this.#drop(id)).unref();
    // Copy the body, because it may be a small slice of a large buffer.
    this.#entries.set(id, { body: Buffer.from(body), expiry });
    this.#bytes += body.length;
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes <= MAX_BYTES) return;
      this.#drop(oldest);
    }
  }

  #drop(id: string): void {
    const kept = this.#entries.get(id);
    kept?.expiry.cancel();
    this.#bytes -= kept?.body.length ?? 0;
    this.#entries.delete(id);
  }
}
