// A delegation in the task store of the control plane, where the other sidecars of its namespace find it. It is the
// result of an ended task, so the store deletes it by itself.

import { hash } from 'node:crypto';
import { CLEAN_ID } from '../../core/call/call.ts';
import { type Delegation, MAX_DELEGATION_DEPTH, type Payer } from '../../core/call/delegation.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { createTask, retentionOf, type Task, type TaskKey } from '../../core/task/task.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { TaskStorage } from '../tasks/store/task-records.ts';

/** How long a delegation stays valid if the end of the agent's work is not seen. */
export const LINGER_MS = 600_000;

/** Leaves time for two failed renewals. */
const RENEW_MS = LINGER_MS / 4;

/** Each caller pays with at most two sessions. */
const MAX_PAYERS = 2 * MAX_DELEGATION_DEPTH;

export class StoredDelegation {
  readonly #storage: TaskStorage;
  readonly #clock: Clock;
  readonly #key: TaskKey;
  #revision = 0;
  #renewer: NodeJS.Timeout | undefined;
  /** The last write. It never rejects. */
  #writing: Promise<unknown> = Promise.resolve();

  constructor(storage: TaskStorage, clock: Clock, id: string) {
    this.#storage = storage;
    this.#clock = clock;
    // Only a holder of the id can compute the caller, so no list of tasks has the record.
    const digest = hash('sha256', id);
    this.#key = { caller: digest.slice(0, 32), id: `fbt_${digest.slice(32)}` };
  }

  /** Undefined if the namespace has no such delegation. Rejects if the store is unavailable. */
  async read(): Promise<Delegation | undefined> {
    const { store } = this.#storage;
    const [stored, body] = await Promise.all([store.get(this.#key), store.body(this.#key)]);
    const isKept = stored !== undefined && retentionOf(stored.task, this.#clock.wallMs()) === 'kept';
    return isKept && body !== undefined ? parseDelegation(Buffer.from(body).toString()) : undefined;
  }

  /** Stores the delegation, and renews it until `close`. Rejects if it could not be stored. */
  create(delegation: Delegation): Promise<void> {
    const creating = this.#put(Buffer.from(JSON.stringify(delegation)));
    this.#writing = creating.catch(() => undefined);
    this.#renewer = setInterval(() => this.#enqueue(() => this.#put()), RENEW_MS).unref();
    return creating;
  }

  /** Stops the renewals. Unless `isRevoked`, the record stays until it expires. */
  close(isRevoked: boolean): void {
    clearInterval(this.#renewer);
    if (isRevoked) this.#enqueue(() => this.#storage.store.remove(this.#key, this.#revision));
  }

  /** A failure is harmless: the next renewal follows, and a record that is not removed expires. */
  #enqueue(write: () => Promise<unknown>): void {
    this.#writing = this.#writing.then(() => this.#revision > 0 && write()).catch(() => undefined);
  }

  async #put(body?: Buffer): Promise<void> {
    const { store, worker } = this.#storage;
    const plan = { ...this.#key, upstream: '', tool: 'delegation', ttlMs: LINGER_MS + RENEW_MS };
    const task: Task = {
      ...createTask(plan, worker, this.#clock.wallMs()),
      state: 'succeeded',
      executed: true,
    };
    // After a conflict: an earlier write has arrived although its reply was lost.
    this.#revision = (await store.put(task, this.#revision, body)) ?? (await store.get(task))?.revision ?? 0;
  }
}

/** Undefined unless the text is a delegation as a sidecar stores it. */
export function parseDelegation(text: string): Delegation | undefined {
  const value = parseJsonText(text);
  if (!isMap(value) || !Array.isArray(value.payers) || value.payers.length > MAX_PAYERS) return undefined;
  const { depth } = value;
  const [first, ...others] = value.payers.flatMap((payer) => toPayer(payer) ?? []);
  const isWhole = first !== undefined && others.length + 1 === value.payers.length;
  return isWhole && typeof depth === 'number' && Number.isInteger(depth) && depth > 0
    ? { payers: [first, ...others], depth }
    : undefined;
}

function toPayer(value: unknown): Payer | undefined {
  if (!isMap(value)) return undefined;
  const { agent, user, session, policies } = value;
  if (!isId(agent) || !isId(user) || !isId(session) || !Array.isArray(policies)) return undefined;
  return {
    ...{ agent, user, session },
    policies: policies.filter((label) => typeof label === 'string'),
    agentListed: value.agentListed === true,
    userVerified: value.userVerified === true,
    podSession: value.podSession === true,
  };
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && CLEAN_ID.test(value);
}
