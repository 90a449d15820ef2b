// The tasks of other agents that this process follows.

import type { StoredTask } from '../../core/task/task-store.ts';
import type { Tasks } from '../tasks/tasks.ts';
import type { RemoteState } from './answer.ts';
import { type RemoteCall, RemoteTask } from './remote-task.ts';

/** The most ended tasks that this process leaves in the store. No caller has asked for them, and others need the room. */
const MAX_ENDED = 250;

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
