// Tracks a task that another agent continues to run after it has responded to a message. The call that sent the message
// stays open until the agent stops working. It is exposed as a local task.

import { randomUUID } from 'node:crypto';
import {
  createTask,
  end,
  isOpen,
  MAX_TTL_MS,
  renew,
  type Task,
  type TaskEnding,
  type TaskPlan,
  WORKER_LOST,
} from '../../core/tasks/task.ts';
import type { StoredTask } from '../../core/tasks/task-store.ts';
import { pollIntervalMs } from '../../core/tasks/task-text.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { OpenTask, Tasks } from '../tasks/tasks.ts';
import { NO_BYTES } from '../transport/http1/body-piece.ts';
import type { Dispatcher, OutgoingRequest } from '../transport/http1/dispatcher.ts';
import { withoutFields } from '../transport/http1/fields.ts';
import type { A2aRequest } from './request.ts';
import { type A2aUpdate, isTerminal, type RemoteState, UpdateReader } from './response.ts';

/** The call that sent the message. */
export type RemoteCall = Pick<TaskPlan, 'caller' | 'upstream' | 'tool'> & {
  readonly user: string;
  readonly remoteId: string;
  readonly agent: Pick<RemoteAgent, 'sendRequest'>;
  isStopped(): boolean;
  renew(): void;
  /** Calls `onOverrun`, now or later, if the call has overrun a budget of compute time. */
  checkOverrun(onOverrun: () => void): void;
  /** Settles the call. Called once. `isOver` is true if the remote task is known to have reached a terminal state. */
  settle(isOver: boolean): void;
};

const TICK_MS = 1_000;

/** A task is considered lost if its agent has not reported it for this long. */
const SILENCE_MS = 60_000;

/** How long a finished task remains in the task list. Its result is stored only by the remote agent. */
const TTL_MS = 600_000;

const ENDINGS: Readonly<Partial<Record<RemoteState, TaskEnding>>> = {
  completed: { state: 'succeeded', executed: true },
  'input-required': { state: 'succeeded', executed: true, reason: 'AWAITS_INPUT' },
  'auth-required': { state: 'succeeded', executed: true, reason: 'AWAITS_AUTH' },
  failed: { state: 'tool_failed', executed: true },
  rejected: { state: 'tool_failed', executed: true, reason: 'REMOTE_REJECTED' },
  canceled: { state: 'cancelled', executed: null },
};

const LOST: TaskEnding = { state: 'failed', executed: null, reason: 'REMOTE_LOST' };
const TOO_OLD: TaskEnding = { state: 'failed', executed: null, reason: 'UPSTREAM_TIMEOUT' };

/**
 * A local task that mirrors a remote task. If it is cancelled, its call stays open until the remote agent has stopped,
 * so that cancelling cannot free a concurrency slot early.
 */
class RemoteTask implements OpenTask {
  readonly unstoredEnd = undefined;
  readonly #tasks: Tasks;
  readonly #call: RemoteCall;
  readonly #ended: (stored: StoredTask) => void;
  readonly #beganMs: number;
  #ticker: Timer | undefined;
  /** The callback returned by `Tasks.adopt`. Set while the task is being tracked. */
  #onEnd: (() => void) | undefined;
  /** The task's record in the store. Its revision is 0 until the first write. */
  #stored: StoredTask;
  #ending: TaskEnding | undefined;
  #isSettled = false;
  #isCancelled = false;
  #seenMs: number;
  /** When to poll the agent next; Infinity while a poll is in flight. */
  #pollAtMs = 0;
  #saving: Promise<void> = Promise.resolve();
  #saves = 0;

  /** `ended` is called once the task's final state is stored. */
  constructor(tasks: Tasks, call: RemoteCall, ended: (stored: StoredTask) => void) {
    const { caller, upstream, tool, remoteId } = call;
    const plan = { id: `fbt_${randomUUID().replaceAll('-', '')}`, caller, upstream, tool, ttlMs: TTL_MS };
    const member = tasks.memberOf(call.user);
    const task = {
      ...createTask(plan, tasks.records.storage.worker, tasks.clock.wallMs()),
      remoteId,
      member,
    };
    this.#tasks = tasks;
    this.#call = call;
    this.#ended = ended;
    this.#stored = { task, revision: 0 };
    this.#beganMs = tasks.clock.nowMs();
    this.#seenMs = this.#beganMs;
  }

  get task(): Task {
    return this.#stored.task;
  }

  /** Starts tracking the task. Returns false and does nothing if this process is at its task limit. */
  start(): boolean {
    this.#onEnd = this.#tasks.adopt(this);
    if (this.#onEnd === undefined) return false;
    this.#ticker = this.#tasks.clock.every(TICK_MS, () => this.#tick());
    void this.#save();
    this.interrupt();
    return true;
  }

  /** Records a task state that the agent reported to the sidecar or to a client. */
  recordState(state: RemoteState): void {
    this.#seenMs = this.#tasks.clock.nowMs();
    const ending = ENDINGS[state];
    if (ending !== undefined) this.#settle(ending, isTerminal(state));
  }

  /** Cancels the remote task. During shutdown it is left running instead, so that its client can still read it. */
  abort(ending: Pick<TaskEnding, 'state' | 'reason'>): Promise<void> {
    if (ending.reason === WORKER_LOST.reason) this.#settle(WORKER_LOST, false);
    else this.#cancel({ ...ending, executed: null });
    return this.#save();
  }

  interrupt(): void {
    if (this.#ending === undefined && this.#call.isStopped())
      void this.abort({ state: 'failed', reason: 'INTERRUPTED' });
  }

  /** A no-op, because remote tasks are never retried. */
  drain(): void {}

  #tick(): void {
    const nowMs = this.#tasks.clock.nowMs();
    if (this.#saves === 0) void this.#save();
    if (this.#isSettled) return;
    this.#call.renew();
    this.#call.checkOverrun(() => void this.abort({ state: 'failed', reason: 'BUDGET_OVERRUN' }));
    if (nowMs - this.#beganMs >= MAX_TTL_MS) {
      this.#cancel(TOO_OLD);
      this.#settle(TOO_OLD, false);
    } else if (nowMs >= this.#pollAtMs) void this.#poll();
  }

  #cancel(ending: TaskEnding): void {
    if (this.#ending !== undefined) return;
    this.#ending = ending;
    void this.#poll();
  }

  /** Polls the task. A pending cancellation is sent first, and is retried until the agent responds. */
  async #poll(): Promise<void> {
    const { agent, remoteId } = this.#call;
    const { clock } = this.#tasks;
    const verb = this.#ending !== undefined && !this.#isCancelled ? 'cancel' : 'get';
    this.#pollAtMs = Number.POSITIVE_INFINITY;
    const response = await agent.sendRequest(verb, remoteId);
    // Ignore a response about a different task, so that it cannot release or extend this task's concurrency slot.
    const update = response?.kind === 'task' && response.id !== remoteId ? undefined : response;
    this.#isCancelled ||= verb === 'cancel' && update !== undefined;
    // Subtract half a tick, or the poll would run one tick late.
    this.#pollAtMs = clock.nowMs() + pollIntervalMs(this.task, clock.wallMs()) - TICK_MS / 2;
    this.#applyUpdate(update, verb);
  }

  #applyUpdate(update: A2aUpdate | undefined, verb: 'get' | 'cancel'): void {
    if (update?.kind === 'task') this.recordState(update.state);
    else if (verb === 'get' && update?.kind === 'error' && update.isTaskUnknown) this.#settle(LOST, false);
    else if (this.#tasks.clock.nowMs() - this.#seenMs >= SILENCE_MS) this.#settle(LOST, false);
  }

  #settle(ending: TaskEnding, isOver: boolean): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.#ending ??= ending;
    this.#call.settle(isOver);
    void this.#save();
  }

  /** Stores any changes. Never rejects: failures are logged, and the next tick tries again. */
  #save(): Promise<void> {
    this.#saves += 1;
    this.#saving = this.#saving
      .then(() => this.#write())
      .catch(() => undefined)
      .finally(() => {
        this.#saves -= 1;
        // If the task could not be stored while it was running, finish without waiting for the store.
        if (this.#isSettled && (this.#stored.revision === 0 || !isOpen(this.task))) this.#finish();
      });
    return this.#saving;
  }

  async #write(): Promise<void> {
    const { records } = this.#tasks;
    if (this.#onEnd === undefined) return;
    if (this.#stored.revision === 0) {
      // A conflict means that an earlier write succeeded but its reply was lost.
      const created =
        (await records.write('create', this.#stored)) ?? (await records.storage.store.get(this.task));
      if (created === undefined) return;
      this.#stored = created;
    }
    const ending = this.#ending;
    const stored = await records.change(ending ? 'end' : 'renew', this.#stored, (task, nowMs) =>
      ending ? end(task, ending, nowMs) : renew(task, 'running', nowMs),
    );
    this.#stored = stored ?? { ...this.#stored, revision: 0 };
    // Another sidecar changed the task. If it cancelled the task, cancel it at the agent too. If it only marked the
    // task as lost, let the agent finish.
    if (this.task.state === 'cancelled') this.#cancel({ state: 'cancelled', executed: null });
  }

  #finish(): void {
    if (this.#onEnd === undefined) return;
    this.#ticker?.cancel();
    this.#onEnd();
    this.#onEnd = undefined;
    if (this.#stored.revision > 0) this.#ended(this.#stored);
  }
}

/**
 * Maximum number of finished tasks that this process leaves in the store. The limit is low because no caller created
 * them explicitly, and other tasks need the space.
 */
const MAX_ENDED = 250;

/** The remote tasks that this process is tracking. */
export class RemoteTasks {
  readonly #tasks: Tasks;
  /** Keyed by endpoint and remote id. Each message to a task is a separate call. */
  readonly #followed = new Map<string, Set<RemoteTask>>();
  /** The finished tasks that remain in the store, oldest first. */
  readonly #ended: StoredTask[] = [];

  constructor(tasks: Tasks) {
    this.#tasks = tasks;
  }

  /**
   * Keeps the call open while the task is active. If this process is at its task limit, the call is settled
   * immediately.
   */
  follow(endpoint: string, call: RemoteCall): void {
    const key = `${endpoint}\n${call.remoteId}`;
    const same = this.#followed.get(key) ?? new Set();
    const settle = (isOver: boolean): void => {
      same.delete(task);
      if (same.size === 0) this.#followed.delete(key);
      call.settle(isOver);
    };
    const task = new RemoteTask(this.#tasks, { ...call, settle }, (stored) => this.#keep(stored));
    this.#followed.set(key, same.add(task));
    if (!task.start()) settle(false);
  }

  /**
   * Records the task state that an agent is reporting to a client. This frees the concurrency slot before the client
   * sees the task finish.
   */
  recordState(endpoint: string, remoteId: string, state: RemoteState): void {
    for (const task of [...(this.#followed.get(`${endpoint}\n${remoteId}`) ?? [])]) task.recordState(state);
  }

  #keep(ended: StoredTask): void {
    const oldest = this.#ended.push(ended) > MAX_ENDED ? this.#ended.shift() : undefined;
    // If removal fails, the record expires anyway.
    if (oldest !== undefined) this.#tasks.records.write('remove', oldest).catch(() => undefined);
  }
}

const TIMEOUT_MS = 10_000;

/** The headers that describe the A2A message itself, as opposed to its sender. */
const MESSAGE_HEADERS = [
  ...['accept', 'content-type', 'content-encoding', 'content-md5', 'content-digest', 'digest'],
  ...['idempotency-key', 'baggage', 'traceparent', 'tracestate'],
];

const METHODS = {
  get: { current: 'GetTask', legacy: 'tasks/get' },
  cancel: { current: 'CancelTask', legacy: 'tasks/cancel' },
} as const;

/**
 * An A2A client that polls and cancels a task. It reuses the protocol binding and credentials of the original message.
 * Its requests are exempt from limits.
 */
export class RemoteAgent {
  readonly #clock: Clock;
  readonly #dispatcher: Dispatcher;
  readonly #message: A2aRequest;
  readonly #target: string;
  readonly #fields: readonly string[];

  /** `sent` is the message as it was sent to the agent. Its body is not kept. */
  constructor(
    dispatcher: Dispatcher,
    message: A2aRequest,
    sent: Pick<OutgoingRequest, 'target' | 'fields'>,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#dispatcher = dispatcher;
    this.#message = message;
    this.#target = sent.target;
    const json = ['accept', 'application/json', 'content-type', 'application/json'];
    this.#fields = [...withoutFields(sent.fields, MESSAGE_HEADERS), ...json];
  }

  /** Resolves to the agent's response, or to undefined if there is none or it cannot be parsed. Never rejects. */
  sendRequest(verb: keyof typeof METHODS, taskId: string): Promise<A2aUpdate | undefined> {
    const request = { fields: this.#fields, headMs: TIMEOUT_MS, idleTimeoutMs: TIMEOUT_MS };
    return new Promise((resolve) => {
      let reader: UpdateReader | undefined;
      const end = (update?: A2aUpdate): void => {
        deadline.cancel();
        resolve(update);
        transfer.abort();
      };
      // The transfer's own timeouts do not catch a response that arrives very slowly.
      const deadline = this.#clock.after(2 * TIMEOUT_MS, end).unref();
      const later = (update?: A2aUpdate): void => queueMicrotask(() => end(update));
      const transfer = this.#dispatcher.dispatch(
        { ...request, ...this.#toRequest(verb, taskId) },
        {
          onSent: () => undefined,
          onHead: (head) => {
            if (head.status === 404) later({ kind: 'error', isTaskUnknown: true });
            else reader = new UpdateReader(head, later);
          },
          onData: (data) => reader?.push(data),
          onEnd: (data) => {
            reader?.end(data);
            later();
          },
          onError: () => later(),
        },
      );
    });
  }

  #toRequest(verb: keyof typeof METHODS, id: string): Pick<OutgoingRequest, 'method' | 'target' | 'body'> {
    const { binding, isLegacy, tenant } = this.#message;
    if (binding === 'JSONRPC') {
      const params = { id, tenant, ...(verb === 'get' && { historyLength: 0 }) };
      const rpc = { jsonrpc: '2.0', id: 1, method: METHODS[verb][isLegacy ? 'legacy' : 'current'], params };
      return { method: 'POST', target: this.#target, body: Buffer.from(JSON.stringify(rpc)) };
    }
    const [path = '', ...query] = this.#target.split('?');
    const task = `${path.replace(/\/[^/]+\/?$/, '')}/tasks/${encodeURIComponent(id)}`;
    if (verb === 'cancel')
      return { method: 'POST', target: [`${task}:cancel`, ...query].join('?'), body: Buffer.from('{}') };
    return { method: 'GET', target: `${task}?${[...query, 'historyLength=0'].join('&')}`, body: NO_BYTES };
  }
}
