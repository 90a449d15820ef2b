// A task that this process runs, from its first write until its final state is stored. The caller gets the tool's
// response if it arrives in time, and otherwise the task.

import { end, isOpen, type ResultHead, renew, type Task } from '../../core/tasks/task.ts';
import type { StoredTask } from '../../core/tasks/task-store.ts';
import type { Timer } from '../../lib/runtime/clock.ts';
import type { DenialOf } from '../call/open-calls.ts';
import { sendResponse } from '../protocol/response/send-response.ts';
import type { BufferedResponse } from '../transport/buffered-response.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import type { Messages, ResponseWriter, WholeResponse } from '../transport/http1/request-handler.ts';
import type { TaskRecords } from './store/task-records.ts';
import { TaskCall, type TaskCallContext } from './task-call.ts';
import type { TaskOutcome } from './task-request.ts';

export type RunningContext = TaskCallContext & {
  readonly records: TaskRecords;
  /** Called once, when nothing is left to do. */
  done(): void;
};

/** How a call finished: `answered` if the tool returned a result, otherwise `ended`. */
export type UnstoredEnd = 'answered' | 'ended';

/** The interval for checking whether anything must be stored. */
const SAVE_MS = 1_000;

/** The result headers to store. Cookies are excluded. */
const STORED_FIELDS = ['content-type', 'content-encoding', 'location', 'flyball-decision'];
const MAX_FIELD_LENGTH = 512;

export class RunningTask {
  readonly #context: RunningContext;
  readonly #call: TaskCall;
  readonly #saver: Timer;
  #stored: StoredTask;
  /** The caller's response writer, until a response is sent or the caller disconnects. */
  #caller: ResponseWriter | undefined;
  #callerTimer: Timer | undefined;
  #isAcknowledged = false;
  #outcome: TaskOutcome | undefined;
  #saving: Promise<void> | undefined;
  #isDone = false;

  constructor(context: RunningContext, stored: StoredTask) {
    this.#context = context;
    this.#stored = stored;
    this.#saver = context.clock.every(SAVE_MS, () => void this.#save());
    this.#call = new TaskCall(context, {
      overflowed: () => this.#detachCaller(),
      queued: (waitMs) => this.#queued(waitMs),
      hasLease: () => context.clock.wallMs() < this.#stored.task.leaseEndMs,
      ended: (outcome, whole) => void this.#ended(outcome, whole),
    });
  }

  /** The task's current state in this process. A final state is visible only once it is stored. */
  get task(): Task {
    const { task } = this.#stored;
    return isOpen(task) ? { ...task, state: this.#call.state } : task;
  }

  /** How the call ended, even if that is not stored yet. Undefined while the call runs. */
  get unstoredEnd(): UnstoredEnd | undefined {
    if (this.#outcome === undefined) return undefined;
    return this.#outcome.executed === true && this.#outcome.response !== undefined ? 'answered' : 'ended';
  }

  /** Starts the call. Call this once. */
  start({ response, connection }: Pick<Messages, 'response' | 'connection'>): void {
    const { waitMs, idempotency } = this.#context.request;
    if (!connection.isOpen) {
      if (idempotency === undefined) this.#call.abort({ state: 'cancelled' });
      else this.#call.start();
      return;
    }
    this.#caller = response;
    response.on('close', () => this.#callerLeft());
    this.#call.start();
    if (waitMs === 'never') this.#acknowledge();
    // Use a microtask, because it runs after an immediate denial but before any timer.
    else if (waitMs === 0) queueMicrotask(() => this.#acknowledge());
    else this.#callerTimer = this.#context.clock.after(waitMs, () => this.#acknowledge());
  }

  /** Aborts the call if it is still running, and tries to store the final state. */
  abort(ending: Pick<TaskOutcome, 'state' | 'reason'>): Promise<void> {
    this.#acknowledge();
    this.#call.abort(ending);
    return this.#save();
  }

  /** Fails the task if a stop has left its call without a response, or if its credential is revoked. */
  interrupt(denialOf: DenialOf): void {
    const isRevoked = this.#outcome === undefined && this.#context.request.head.authenticated?.isRevoked?.();
    if (isRevoked || this.#call.isInterrupted(denialOf))
      void this.abort({ state: 'failed', reason: 'INTERRUPTED' });
  }

  /** Prevents further attempts during shutdown. See `TaskCall.drain`. */
  drain(): void {
    this.#call.drain();
  }

  /** Stores any changes. Never rejects: a failure is logged, and the save is retried. */
  #save(): Promise<void> {
    this.#saving ??= this.#write()
      .catch(() => undefined)
      .finally(() => {
        this.#saving = undefined;
      });
    return this.#saving;
  }

  #detachCaller(): ResponseWriter | undefined {
    const caller = this.#caller;
    this.#caller = undefined;
    this.#callerTimer?.cancel();
    return caller;
  }

  #acknowledge(): void {
    const caller = this.#detachCaller();
    if (caller === undefined) return;
    this.#isAcknowledged = true;
    sendResponse(caller, this.#context.request.toAccepted(this.task));
  }

  /**
   * Cancels the call when the caller disconnects. The call continues if the caller sent an idempotency key, because the
   * caller may then retrieve the task later.
   */
  #callerLeft(): void {
    if (this.#detachCaller() !== undefined && this.#context.request.idempotency === undefined)
      this.#call.abort({ state: 'cancelled' });
  }

  #queued(limitWaitMs: number): void {
    const { waitMs } = this.#context.request;
    if (waitMs === 'never' || limitWaitMs >= waitMs) this.#acknowledge();
  }

  async #ended(outcome: TaskOutcome, whole: BufferedResponse | undefined): Promise<void> {
    this.#outcome = outcome;
    const caller = this.#detachCaller();
    // Store first, so that a retry sent after the response finds the final state.
    if (this.#context.request.idempotency !== undefined) await this.#save();
    if (whole === undefined) caller?.destroy();
    else if (caller !== undefined) whole.sendTo(caller);
    await this.#save();
  }

  async #write(): Promise<void> {
    const { records } = this.#context;
    if (this.#outcome === undefined)
      this.#applyStored(
        await records.change('renew', this.#stored, (task, nowMs) => renew(task, this.#call.state, nowMs)),
      );
    if (this.#outcome !== undefined && !this.#isDone) this.#applyStored(await this.#writeEnd(this.#outcome));
  }

  async #writeEnd({ response, ...outcome }: TaskOutcome): Promise<StoredTask | undefined> {
    const { records, request } = this.#context;
    // If the call was never made, its idempotency key can be reused.
    const isKeyUsed = request.idempotency !== undefined && outcome.executed !== false;
    const isNeeded = this.#isAcknowledged || this.#stored.task.isReplayed || isKeyUsed;
    if (!isNeeded && (await records.write('remove', this.#stored)) !== undefined) return undefined;
    const ending = { ...outcome, result: response && toResultHead(response) };
    return records.change('end', this.#stored, (task, nowMs) => end(task, ending, nowMs), response?.body);
  }

  #applyStored(stored: StoredTask | undefined): void {
    this.#stored = stored ?? this.#stored;
    if (stored !== undefined && isOpen(stored.task)) return;
    this.#isDone = true;
    this.#saver.cancel();
    // Respond to the caller if it is still waiting, because another sidecar may have ended the task.
    this.#acknowledge();
    this.#call.abort({ state: 'cancelled' });
    this.#call.release();
    this.#context.done();
  }
}

function toResultHead({ status, fields, body }: WholeResponse): ResultHead {
  const stored = STORED_FIELDS.flatMap((name) => {
    const value = fieldValue(fields, name);
    return value === undefined || JSON.stringify(value).length > MAX_FIELD_LENGTH ? [] : [name, value];
  });
  return { status, fields: stored, bytes: body.length };
}
