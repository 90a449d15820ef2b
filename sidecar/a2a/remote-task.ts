// A task of another agent that is still active when its message has been answered. The call of the message stays open
// until the agent stops working, and one of our tasks shows it.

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
import type { OpenTask, Tasks } from '../tasks/tasks.ts';
import { NO_BYTES } from '../transport/http1/body-piece.ts';
import type { Dispatcher, OutgoingRequest } from '../transport/http1/dispatcher.ts';
import { withoutFields } from '../transport/http1/fields.ts';
import { type A2aNews, isTerminal, NewsReader, type RemoteState } from './answer.ts';
import type { A2aRequest } from './request.ts';

/** The call of the message. */
export type RemoteCall = Pick<TaskPlan, 'caller' | 'upstream' | 'tool'> & {
  readonly user: string;
  readonly remoteId: string;
  readonly agent: Pick<RemoteAgent, 'ask'>;
  isStopped(): boolean;
  renew(): void;
  /** Called once. `isOver`: the remote task is known to be terminal. */
  settle(isOver: boolean): void;
};

const TICK_MS = 1_000;

/** A task counts as lost if its agent has not shown it for this long. */
const SILENCE_MS = 60_000;

/** How long the ended task is listed. Its result stays at the agent. */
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
 * Our task may end before the call does. After a cancellation the call stays open until the agent has obeyed, so that
 * cancelling gains no slot.
 */
class RemoteTask implements OpenTask {
  readonly unstoredEnd = undefined;
  readonly #tasks: Tasks;
  readonly #call: RemoteCall;
  readonly #ended: (stored: StoredTask) => void;
  readonly #beganMs: number;
  #ticker: NodeJS.Timeout | undefined;
  /** The callback from `Tasks.adopt`, from the start until the task is no longer followed. */
  #onEnd: (() => void) | undefined;
  /** The revision is 0 until the task is stored. */
  #stored: StoredTask;
  #ending: TaskEnding | undefined;
  #isSettled = false;
  #isCancelled = false;
  #seenMs: number;
  /** Infinity while the agent is being asked. */
  #askAtMs = 0;
  #saving: Promise<void> = Promise.resolve();
  #saves = 0;

  /** `ended` gets the task when its end is stored. */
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

  /** Begins to follow the task. False, and nothing happens, if this process can take no more tasks. */
  start(): boolean {
    this.#onEnd = this.#tasks.adopt(this);
    if (this.#onEnd === undefined) return false;
    this.#ticker = setInterval(() => this.#tick(), TICK_MS).unref();
    void this.#save();
    this.interrupt();
    return true;
  }

  /** Takes a state of the task that the agent has reported, to the sidecar or to a client. */
  see(state: RemoteState): void {
    this.#seenMs = this.#tasks.clock.nowMs();
    const ending = ENDINGS[state];
    if (ending !== undefined) this.#settle(ending, isTerminal(state));
  }

  /** The remote task is cancelled, unless this process is stopping: then it runs on, and its client can still read it. */
  abort(ending: Pick<TaskEnding, 'state' | 'reason'>): Promise<void> {
    if (ending.reason === WORKER_LOST.reason) this.#settle(WORKER_LOST, false);
    else this.#cancel({ ...ending, executed: null });
    return this.#save();
  }

  interrupt(): void {
    if (this.#ending === undefined && this.#call.isStopped())
      void this.abort({ state: 'failed', reason: 'INTERRUPTED' });
  }

  /** There is no further attempt to prevent. */
  drain(): void {}

  #tick(): void {
    const nowMs = this.#tasks.clock.nowMs();
    if (this.#saves === 0) void this.#save();
    if (this.#isSettled) return;
    this.#call.renew();
    if (nowMs - this.#beganMs >= MAX_TTL_MS) {
      this.#cancel(TOO_OLD);
      this.#settle(TOO_OLD, false);
    } else if (nowMs >= this.#askAtMs) void this.#ask();
  }

  #cancel(ending: TaskEnding): void {
    if (this.#ending !== undefined) return;
    this.#ending = ending;
    void this.#ask();
  }

  /** Reads the task. A cancellation is sent first, and is repeated until the agent has answered it. */
  async #ask(): Promise<void> {
    const { agent, remoteId } = this.#call;
    const { clock } = this.#tasks;
    const verb = this.#ending !== undefined && !this.#isCancelled ? 'cancel' : 'get';
    this.#askAtMs = Number.POSITIVE_INFINITY;
    const answer = await agent.ask(verb, remoteId);
    // An answer about another task is no answer: it must neither free the slot nor keep it.
    const news = answer?.kind === 'task' && answer.id !== remoteId ? undefined : answer;
    this.#isCancelled ||= verb === 'cancel' && news !== undefined;
    // Half a tick less, or the next tick but one would be the first that is late enough.
    this.#askAtMs = clock.nowMs() + pollIntervalMs(this.task, clock.wallMs()) - TICK_MS / 2;
    this.#take(news, verb);
  }

  #take(news: A2aNews | undefined, verb: 'get' | 'cancel'): void {
    if (news?.kind === 'task') this.see(news.state);
    else if (verb === 'get' && news?.kind === 'error' && news.isTaskUnknown) this.#settle(LOST, false);
    else if (this.#tasks.clock.nowMs() - this.#seenMs >= SILENCE_MS) this.#settle(LOST, false);
  }

  #settle(ending: TaskEnding, isOver: boolean): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.#ending ??= ending;
    this.#call.settle(isOver);
    void this.#save();
  }

  /** Stores any changes. Never rejects: the records log a failure, and the next tick tries again. */
  #save(): Promise<void> {
    this.#saves += 1;
    this.#saving = this.#saving
      .then(() => this.#write())
      .catch(() => undefined)
      .finally(() => {
        this.#saves -= 1;
        // A task that could not be stored while it ran is not worth waiting for the store.
        if (this.#isSettled && (this.#stored.revision === 0 || !isOpen(this.task))) this.#finish();
      });
    return this.#saving;
  }

  async #write(): Promise<void> {
    const { records } = this.#tasks;
    if (this.#onEnd === undefined) return;
    if (this.#stored.revision === 0) {
      // After a conflict: an earlier write has arrived although its reply was lost.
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
    // Another sidecar has cancelled the task. If it has only given it up as lost, the agent may finish.
    if (this.task.state === 'cancelled') this.#cancel({ state: 'cancelled', executed: null });
  }

  #finish(): void {
    if (this.#onEnd === undefined) return;
    clearInterval(this.#ticker);
    this.#onEnd();
    this.#onEnd = undefined;
    if (this.#stored.revision > 0) this.#ended(this.#stored);
  }
}

/** The most ended tasks that this process leaves in the store. No caller has asked for them, and others need the room. */
const MAX_ENDED = 250;

/** The tasks of other agents that this process follows. */
export class RemoteTasks {
  readonly #tasks: Tasks;
  /** By endpoint and remote id. Each message to a task is a call of its own. */
  readonly #followed = new Map<string, Set<RemoteTask>>();
  /** Oldest first. */
  readonly #ended: StoredTask[] = [];

  constructor(tasks: Tasks) {
    this.#tasks = tasks;
  }

  /** Keeps the call open while the task is active. If this process can take no more tasks, it is settled at once. */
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

  /** Takes a state that an agent reports to a client. So the slot is free when the client learns of the end. */
  see(endpoint: string, remoteId: string, state: RemoteState): void {
    for (const task of [...(this.#followed.get(`${endpoint}\n${remoteId}`) ?? [])]) task.see(state);
  }

  #keep(ended: StoredTask): void {
    const oldest = this.#ended.push(ended) > MAX_ENDED ? this.#ended.shift() : undefined;
    // A record that cannot be removed expires.
    if (oldest !== undefined) this.#tasks.records.write('remove', oldest).catch(() => undefined);
  }
}

const TIMEOUT_MS = 10_000;

/** The headers that describe the message, not its sender. */
const OF_MESSAGE = [
  ...['accept', 'content-type', 'content-encoding', 'content-md5', 'content-digest', 'digest'],
  ...['idempotency-key', 'baggage', 'traceparent', 'tracestate'],
];

const METHODS = {
  get: { current: 'GetTask', legacy: 'tasks/get' },
  cancel: { current: 'CancelTask', legacy: 'tasks/cancel' },
} as const;

/**
 * The sidecar as the client of an agent: it reads and cancels a task, in the binding and with the credentials of the
 * message that began it. These requests are under no limit.
 */
export class RemoteAgent {
  readonly #dispatcher: Dispatcher;
  readonly #message: A2aRequest;
  readonly #target: string;
  readonly #fields: readonly string[];

  /** `sent` is the message as the agent got it. Its body is not kept. */
  constructor(dispatcher: Dispatcher, message: A2aRequest, sent: Pick<OutgoingRequest, 'target' | 'fields'>) {
    this.#dispatcher = dispatcher;
    this.#message = message;
    this.#target = sent.target;
    const json = ['accept', 'application/json', 'content-type', 'application/json'];
    this.#fields = [...withoutFields(sent.fields, OF_MESSAGE), ...json];
  }

  /** Resolves to what the agent says; undefined if it gives no answer that can be read. Never rejects. */
  ask(verb: keyof typeof METHODS, taskId: string): Promise<A2aNews | undefined> {
    const request = { fields: this.#fields, headMs: TIMEOUT_MS, idleTimeoutMs: TIMEOUT_MS };
    return new Promise((resolve) => {
      let reader: NewsReader | undefined;
      const end = (news?: A2aNews): void => {
        clearTimeout(deadline);
        resolve(news);
        transfer.abort();
      };
      // The timeouts of a transfer do not end an answer that trickles.
      const deadline = setTimeout(end, 2 * TIMEOUT_MS).unref();
      const later = (news?: A2aNews): void => queueMicrotask(() => end(news));
      const transfer = this.#dispatcher.dispatch(
        { ...request, ...this.#toRequest(verb, taskId) },
        {
          onSent: () => undefined,
          onHead: (head) => {
            if (head.status === 404) later({ kind: 'error', isTaskUnknown: true });
            else reader = new NewsReader(head, later);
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
