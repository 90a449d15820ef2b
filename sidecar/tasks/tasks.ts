// What a caller can do with tasks, in any protocol: submit, read, list, watch and cancel.

import { createHmac, hash, randomUUID } from 'node:crypto';
import { SharedCapacity } from '../../core/common/caller-share.ts';
import {
  createTask,
  end,
  isOpen,
  replay,
  retentionOf,
  TASK_ID,
  type Task,
  type TaskKey,
  type TaskPlan,
  WORKER_LOST,
} from '../../core/tasks/task.ts';
import type { StoredTask } from '../../core/tasks/task-store.ts';
import { toStatusMessage } from '../../core/tasks/task-text.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { DenialOf } from '../call/open-calls.ts';
import { sendResponse } from '../protocol/response/send-response.ts';
import type { Messages } from '../transport/http1/request-handler.ts';
import { RunningTask, type UnstoredEnd } from './running-task.ts';
import type { TaskRecords, TaskRecordsContext } from './store/task-records.ts';
import { SHUTTING_DOWN } from './task-call.ts';
import { TaskProblem } from './task-problem.ts';
import type { StartCall, TaskRequest } from './task-request.ts';

/** A task request and its caller. */
export type Submission = Pick<TaskPlan, 'caller' | 'member' | 'upstream' | 'callback'> & {
  readonly request: TaskRequest;
  readonly messages: Messages;
  readonly startCall: StartCall;
};

/** A task that this process keeps open. */
export type OpenTask = Pick<RunningTask, 'task' | 'unstoredEnd' | 'abort' | 'drain' | 'interrupt'>;

export type TasksContext = TaskRecordsContext & {
  /** True in a gateway, whose users each get a share of the capacity. */
  readonly isGateway?: boolean;
};

const MAX_OPEN = 1_000;
const MAX_WATCHERS = 1_000;

/** The memory budget for the requests and responses of all open tasks. Requests may use at most half of it. */
const MEMORY_BYTES = 64 * 2 ** 20;

/** The interval for polling a watched task, because writes by other sidecars are not announced. */
const POLL_MS = 1_000;

const UNSTORED_TEXTS: Readonly<Record<UnstoredEnd, string>> = {
  answered:
    'The tool has responded, but the result is not stored yet. It can be read once the task store is available again.',
  ended:
    'The call has ended, but its outcome is not stored yet. The task will show it once the task store is available again.',
};

/**
 * The tasks of one sidecar.
 * @throws Problem (as a rejection) from any async method unless stated otherwise. Its message can be shown to the
 * caller.
 */
export class Tasks {
  readonly records: TaskRecords;
  readonly clock: Clock;
  readonly #log: Log;
  readonly #running = new Map<string, OpenTask>();
  readonly #isGateway: boolean;
  readonly #memory = new SharedCapacity(MEMORY_BYTES);
  /** Open tasks, including those whose first write is under way. */
  readonly #open = new SharedCapacity(MAX_OPEN);
  readonly #watchers = new SharedCapacity(MAX_WATCHERS);
  #started = 0;
  #isStopping = false;

  constructor(records: TaskRecords, { clock, log, isGateway = false }: TasksContext) {
    this.#isGateway = isGateway;
    this.#log = log;
    this.records = records;
    this.clock = clock;
  }

  /** The number of tasks that this process is running. */
  get open(): number {
    return this.#open.used;
  }

  /** Returns the gateway caller to whom this user's tasks are attributed. */
  memberOf(user: string): string | undefined {
    return this.#isGateway ? hash('sha256', user).slice(0, 32) : undefined;
  }

  /** Stores the task and then makes its call. A retry gets the existing task. If this rejects, no call was made. */
  async submit(submission: Submission): Promise<void> {
    const plan = toPlan(submission);
    if (!this.#running.has(plan.id) && (await this.#start(plan, submission))) return;
    const stored = await this.records.storage.store.get(plan);
    if (stored !== undefined && stored.task.fingerprint !== plan.fingerprint)
      throw new TaskProblem('key-reused');
    const replayed = stored && (await this.records.change('replay', stored, replay));
    if (replayed === undefined)
      throw new Problem(
        'UNAVAILABLE',
        'another call with this idempotency key is finishing; resend this request',
      );
    const accepted = submission.request.toAccepted(this.#requireRetained(await this.#current(replayed)));
    const headers = [...accepted.headers, ['idempotency-replayed', 'true'] as const];
    sendResponse(submission.messages.response, { ...accepted, headers });
  }

  /**
   * Counts a remote task as open until the returned function is called. Returns undefined if the task limit is reached.
   */
  adopt(open: OpenTask): (() => void) | undefined {
    const { id, member } = open.task;
    const share = this.#open.shareOf(member);
    if (this.#isStopping || share.free === 0) return undefined;
    share.acquire(1);
    this.#running.set(id, open);
    return () => {
      share.acquire(-1);
      this.#running.delete(id);
    };
  }

  async get(key: TaskKey): Promise<Task> {
    return this.#runningOf(key)?.task ?? this.#requireRetained(await this.#current(await this.#stored(key)));
  }

  /**
   * Returns a human-readable task status. The status also covers a call that has finished but whose final state is not
   * stored yet.
   */
  statusMessageOf(task: Task): string {
    const unstored = isOpen(task) ? this.#runningOf(task)?.unstoredEnd : undefined;
    return unstored === undefined
      ? toStatusMessage(task, this.records.storage.isDurable)
      : UNSTORED_TEXTS[unstored];
  }

  /** Why a task has no result. */
  toNoResult(task: Task): TaskProblem {
    return new TaskProblem(isOpen(task) ? (this.#runningOf(task)?.unstoredEnd ?? 'open') : 'no-result');
  }

  /** Lists a caller's tasks, newest first. */
  async list(caller: string): Promise<readonly Task[]> {
    const stored = await this.records.storage.store.list(caller);
    const tasks = await Promise.all(stored.map((each) => this.#current(each)));
    return tasks.flatMap((task) => (task && retentionOf(task, this.clock.wallMs()) === 'kept' ? task : []));
  }

  /** Cancels a task and resolves to it. A task that had already ended stays unchanged. */
  async cancel(key: TaskKey): Promise<Task> {
    await this.#runningOf(key)?.abort({ state: 'cancelled' });
    const stored = await this.records.change('end', await this.#stored(key), (task, nowMs) =>
      end(task, { state: 'cancelled', executed: null }, nowMs),
    );
    return this.#requireRetained(stored?.task);
  }

  /**
   * Resolves to the task when it finishes, the timeout expires or the caller disconnects. `seen` is called with the
   * task at least once a second.
   */
  async watch(
    key: TaskKey,
    connection: Messages['connection'],
    waitMs: number,
    seen?: (task: Task) => void,
  ): Promise<Task> {
    let task = await this.get(key);
    const share = this.#watchers.shareOf(task.member);
    if (share.free === 0)
      throw new Problem('EXHAUSTED', 'too many requests are waiting for tasks; poll without waiting');
    const endMs = this.clock.nowMs() + waitMs;
    share.acquire(1);
    try {
      for (;;) {
        seen?.(task);
        const leftMs = endMs - this.clock.nowMs();
        if (!isOpen(task) || leftMs <= 0 || !connection.isOpen) return task;
        await this.#changed(key.id, Math.min(leftMs, POLL_MS));
        task = await this.get(key);
      }
    } finally {
      share.acquire(-1);
    }
  }

  /** Stops starting new calls for a graceful shutdown. The proxy denies held calls, like any others. */
  drain(): void {
    this.#isStopping = true;
    for (const running of this.#running.values()) running.drain();
    const count = [...this.#running.values()].filter(({ task }) => task.state === 'running').length;
    if (count > 0)
      this.#log.warn(
        'tasks are still running at shutdown; any that exceed the grace period will fail, although their tools may have run',
        {
          count,
        },
      );
  }

  /** Ends the running tasks that a stop matches, or whose credential is revoked. Call it after the proxy has answered or aborted their open calls. */
  interrupt(denialOf: DenialOf): void {
    for (const running of this.#running.values()) running.interrupt(denialOf);
  }

  /** Ends every task of this process, and tries once to store their final state. Never rejects. */
  async stop(): Promise<void> {
    await Promise.all([...this.#running.values()].map((running) => running.abort(WORKER_LOST)));
  }

  /** Creates and starts a task. False if a task with this id already exists. */
  async #start(plan: TaskPlan, { request, messages, startCall }: Submission): Promise<boolean> {
    const { records, clock } = this;
    const release = this.#reserve(plan.member, request.body.length);
    let stored: StoredTask | undefined;
    try {
      const task = createTask(plan, records.storage.worker, clock.wallMs());
      stored = await records.write('create', { task, revision: 0 });
    } finally {
      if (stored === undefined) release();
    }
    if (stored === undefined) return false;
    // The id is negative, because real connections have positive ids.
    const connection = { id: -++this.#started, isOpen: true, isTask: true };
    const done = (): void => {
      this.#running.delete(plan.id);
      release();
    };
    const budget = this.#memory.shareOf(plan.member);
    const context = { request, startCall, connection, records, clock, budget, done };
    const running = new RunningTask(context, stored);
    this.#running.set(plan.id, running);
    if (!this.#isStopping) {
      running.start(messages);
      return true;
    }
    await running.abort(SHUTTING_DOWN);
    throw new Problem('UNAVAILABLE', 'the sidecar is shutting down; resend the call');
  }

  /** Reserves room for one more task, and returns a function that releases it. */
  #reserve(member: string | undefined, bytes: number): () => void {
    const [open, memory] = [this.#open.shareOf(member), this.#memory.shareOf(member)];
    if (open.free === 0 || memory.free - bytes < MEMORY_BYTES / 2)
      throw new Problem(
        'EXHAUSTED',
        `this sidecar is running the maximum number of tasks${member === undefined ? '' : ' for you'}; wait for one to finish, or cancel one`,
      );
    open.acquire(1);
    memory.acquire(bytes);
    return () => {
      open.acquire(-1);
      memory.acquire(-bytes);
    };
  }

  #runningOf({ caller, id }: TaskKey): OpenTask | undefined {
    const running = this.#running.get(id);
    return running?.task.caller === caller ? running : undefined;
  }

  async #stored(key: TaskKey): Promise<StoredTask> {
    const stored = TASK_ID.test(key.id) ? await this.records.storage.store.get(key) : undefined;
    if (stored === undefined) throw new TaskProblem('unknown');
    return stored;
  }

  async #current(stored: StoredTask): Promise<Task | undefined> {
    if (!isOpen(stored.task)) return stored.task;
    return (this.#runningOf(stored.task) ?? (await this.records.failIfLost(stored)))?.task;
  }

  #requireRetained(task: Task | undefined): Task {
    if (task === undefined) throw new TaskProblem('unknown');
    if (retentionOf(task, this.clock.wallMs()) !== 'kept') throw new TaskProblem('expired');
    return task;
  }

  #changed(id: string, timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.records.events.off(id, wake);
        // Deferred, so that the writer applies the change first.
        setImmediate(resolve);
      };
      const timer = this.clock.after(timeoutMs, wake).unref();
      this.records.events.on(id, wake);
    });
  }
}

/** The task id is derived from the idempotency key, so that a single write creates the task and claims the key. */
function toPlan({ caller, member, upstream, callback, request }: Submission): TaskPlan {
  const { tool, ttlMs, idempotency } = request;
  const id = `fbt_${hash('sha256', `${caller}\n${upstream}\n${idempotency?.key ?? randomUUID()}`).slice(0, 32)}`;
  const fingerprint =
    idempotency && createHmac('sha256', idempotency.key).update(idempotency.content).digest('base64url');
  return { id, caller, member, upstream, tool, ttlMs, callback, fingerprint };
}
