// Stores tasks in `tasks.db` in a state folder, which several processes may share, or in memory. Each write is on disk
// before it returns. The file is created with the first task.

import { hostname } from 'node:os';
import type { SQLInputValue } from 'node:sqlite';
import { formatRunName, parseRunName } from '../../../core/call/pod-name.ts';
import { attempt } from '../../../core/common/attempt.ts';
import { parseTask } from '../../../core/tasks/parse-task.ts';
import { retentionOf, type Task, type TaskKey } from '../../../core/tasks/task.ts';
import {
  type DueQuery,
  fits,
  fitsShare,
  isDue,
  NAMESPACE_BOUNDS,
  newest,
  type StoredTask,
  type StoreSize,
  type TaskStore,
} from '../../../core/tasks/task-store.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { SqliteLayout } from '../../state/sqlite-connection.ts';
import { SqliteFile } from '../../state/sqlite-file.ts';

/** Replacing a row always assigns a revision that was never used before. */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS task (
    revision INTEGER PRIMARY KEY AUTOINCREMENT,
    caller TEXT NOT NULL,
    id TEXT NOT NULL,
    json TEXT NOT NULL,
    body BLOB,
    UNIQUE (caller, id)
  ) STRICT;
  CREATE INDEX IF NOT EXISTS task_bytes ON task (length(body));
`;

export const TASKS_LAYOUT: SqliteLayout = {
  name: 'tasks.db',
  format: 1,
  pragmas: 'PRAGMA secure_delete = ON;',
  schema: SCHEMA,
};

/** The place of this process's worker. Other processes on this machine can tell from it whether the worker is alive. */
export function localWorkerPlace(): string {
  return formatRunName(hostname(), process.pid);
}

const REPLACE = `
  REPLACE INTO task (caller, id, json, body)
  VALUES (?, ?, ?, coalesce(?, (SELECT body FROM task WHERE revision = ?))) RETURNING revision
`;

const KEY_CONDITION = 'caller = ? AND id = ?';

export class SqliteTaskStore implements TaskStore {
  readonly #file: SqliteFile;
  readonly #clock: Clock;

  /** Without a `folder`, tasks are stored in memory. */
  constructor(folder: string | undefined, clock: Clock) {
    this.#file = new SqliteFile(folder, TASKS_LAYOUT);
    this.#clock = clock;
  }

  async get({ caller, id }: TaskKey): Promise<StoredTask | undefined> {
    return this.#select(KEY_CONDITION, caller, id)[0];
  }

  async body({ caller, id }: TaskKey): Promise<Uint8Array | undefined> {
    const [row] = this.#file.run(`SELECT body FROM task WHERE ${KEY_CONDITION}`, caller, id);
    return row?.body instanceof Uint8Array ? row.body : undefined;
  }

  async list(caller: string): Promise<readonly StoredTask[]> {
    return newest(this.#select('caller = ?', caller));
  }

  async due(query: DueQuery): Promise<readonly StoredTask[]> {
    const nowMs = this.#clock.wallMs();
    return newest(
      this.#select(`iif(json_valid(json), json ->> 'callback' NOT NULL)`).filter(({ task }) =>
        isDue(task, query, nowMs),
      ),
    );
  }

  async put(task: Task, revision: number, body?: Uint8Array): Promise<number | undefined> {
    const { caller, id } = task;
    return this.#file.inTransaction(() => {
      const [stored] = this.#file.run(`SELECT revision FROM task WHERE ${KEY_CONDITION}`, caller, id);
      if ((stored?.revision ?? 0) !== revision) return undefined;
      this.#checkRoom(task.member, { tasks: revision === 0 ? 1 : 0, bytes: body?.length ?? 0 });
      return Number(
        this.#file.run(REPLACE, caller, id, JSON.stringify(task), body ?? null, revision)[0]?.revision,
      );
    });
  }

  async remove({ caller, id }: TaskKey, revision: number): Promise<boolean> {
    const statement = `DELETE FROM task WHERE ${KEY_CONDITION} AND revision = ? RETURNING id`;
    return this.#file.inTransaction(() => this.#file.run(statement, caller, id, revision)).length > 0;
  }

  /** Deletes expired data, and rows that are not JSON. */
  async sweep(): Promise<void> {
    const nowMs = this.#clock.wallMs();
    // Select only the tasks that may have expired, because reading all of them would delay calls.
    const mayBeOld = `iif(json_valid(json), (json ->> 'updatedMs') + (json ->> 'ttlMs') <= ?, true)`;
    const old = this.#file.run(`SELECT json, revision FROM task WHERE ${mayBeOld}`, nowMs);
    if (old.length === 0) return;
    const byRetention = Map.groupBy(old, ({ json }) => {
      const task = parseTask(String(json));
      return task && retentionOf(task, nowMs);
    });
    const revisionsOf = (retention: 'expired' | 'gone'): string =>
      JSON.stringify(byRetention.get(retention)?.map(({ revision }) => revision) ?? []);
    const isListed = 'revision IN (SELECT value FROM json_each(?))';
    this.#file.inTransaction(() => {
      this.#file.run(
        `UPDATE task SET body = NULL WHERE body NOT NULL AND ${isListed}`,
        revisionsOf('expired'),
      );
      this.#file.run(`DELETE FROM task WHERE ${isListed} OR NOT json_valid(json)`, revisionsOf('gone'));
    });
  }

  close(): void {
    this.#file.close();
  }

  #checkRoom(member: string | undefined, added: StoreSize): void {
    if (added.tasks === 0 && added.bytes === 0) return;
    const fix = 'wait for tasks to expire, or lower resultTTL';
    const used = this.#sizeOf('true');
    if (!fits(used, added, NAMESPACE_BOUNDS))
      throw new Problem('EXHAUSTED', `the task store is full; ${fix}`);
    // Finding a gateway caller's tasks requires parsing all tasks. Skip that if the member would stay within their share
    // even if all current usage were theirs.
    if (member === undefined || fitsShare(used, used, added)) return;
    if (!fitsShare(used, this.#sizeOf(`iif(json_valid(json), json ->> 'member' = ?)`, member), added))
      throw new Problem('EXHAUSTED', `your share of the task store is full; ${fix}`);
  }

  #sizeOf(condition: string, ...values: SQLInputValue[]): StoreSize {
    const [size] = this.#file.run(
      `SELECT count(*) AS tasks, total(length(body)) AS bytes FROM task WHERE ${condition}`,
      ...values,
    );
    return { tasks: Number(size?.tasks), bytes: Number(size?.bytes) };
  }

  #select(condition: string, ...values: SQLInputValue[]): StoredTask[] {
    return this.#file.run(`SELECT json, revision FROM task WHERE ${condition}`, ...values).flatMap((row) => {
      const task = parseTask(String(row.json));
      return task === undefined
        ? []
        : { task: this.#withLeaseOfLiveWorker(task), revision: Number(row.revision) };
    });
  }

  /** Ends the lease of a worker whose process has exited, so that nobody waits for that. */
  #withLeaseOfLiveWorker(task: Task): Task {
    const worker = parseRunName(task.worker.place);
    const isDead = worker?.host === hostname() && attempt(() => process.kill(worker.pid, 0)) !== true;
    return isDead ? { ...task, leaseEndMs: Math.min(task.leaseEndMs, this.#clock.wallMs()) } : task;
  }
}
