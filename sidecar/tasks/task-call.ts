// Makes the call for a task. It is an ordinary call, except that its response is buffered. If it is denied with a retry
// delay, it is retried.

import { type CapacityShare, SharedCapacity } from '../../core/common/caller-share.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { executedOf, isInterruption } from '../../core/denial/deny-class.ts';
import type { OpenState } from '../../core/tasks/task.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { DenialOf } from '../call/open-calls.ts';
import { BufferedResponse, type ResponseListener } from '../transport/buffered-response.ts';
import { IncomingBody } from '../transport/http1/incoming-body.ts';
import type { Messages } from '../transport/http1/request-handler.ts';
import type { SendRequest, StartCall, StartedCall, TaskOutcome, TaskRequest } from './task-request.ts';

export type TaskCallContext = {
  readonly request: TaskRequest;
  readonly startCall: StartCall;
  /**
   * A connection identity that stays the same across retries, so that the call keeps its position in the admission
   * queue.
   */
  readonly connection: Messages['connection'];
  readonly budget: CapacityShare;
  readonly clock: Clock;
};

export type CallListener = Pick<ResponseListener, 'overflowed'> & {
  /** The call was denied, and will be retried after this time. */
  queued(waitMs: number): void;
  /**
   * Whether the task's lease is still valid. If it is not, another sidecar may already have recorded that the task will
   * never run again.
   */
  hasLease(): boolean;
  /** Called once. `whole` is the response that the caller would have received without a task. */
  ended(outcome: TaskOutcome, whole?: BufferedResponse): void;
};

const WITHOUT_RESULT: Readonly<Record<'too-large' | 'broken', TaskOutcome>> = {
  'too-large': { state: 'failed', executed: true, reason: 'RESULT_TOO_LARGE' },
  broken: { state: 'failed', executed: null, reason: 'UPSTREAM_BROKEN' },
};

export const SHUTTING_DOWN: TaskOutcome = { state: 'rejected', executed: false, reason: 'SHUTTING_DOWN' };

/** The interval for checking whether an expired lease was renewed. */
const LEASE_WAIT_MS = 1_000;

const NO_LISTENER: ResponseListener = { overflowed: () => undefined, ended: () => undefined };

export class TaskCall {
  readonly #context: TaskCallContext;
  readonly #listener: CallListener;
  #lastStartMs: number;
  #response: BufferedResponse | undefined;
  /** The current attempt; undefined between attempts. */
  #call: StartedCall | undefined;
  #retry: Timer | undefined;
  #hasEnded = false;

  constructor(context: TaskCallContext, listener: CallListener) {
    this.#context = context;
    this.#listener = listener;
    this.#lastStartMs = context.clock.nowMs() + context.request.ttlMs;
  }

  get state(): OpenState {
    return this.#call === undefined || this.#call.isHeld ? 'queued' : 'running';
  }

  /**
   * Whether a stop matches the call while its response is incomplete. An incomplete response was either aborted, or is
   * being resumed by requests that bypass the governor.
   */
  isInterrupted(denialOf: DenialOf): boolean {
    return !this.#hasEnded && this.#response?.isWhole === false && this.#call?.sent.some(denialOf) === true;
  }

  start(): void {
    this.release();
    const response: BufferedResponse = new BufferedResponse(this.#context.budget, {
      overflowed: () => this.#listener.overflowed(),
      ended: (how) => (how === 'whole' ? this.#handleResponse(response) : this.#end(WITHOUT_RESULT[how])),
    });
    this.#response = response;
    const { request } = this.#context;
    this.#call = this.#send(request.head, request.body, request.follow?.(response, this.#send) ?? response);
  }

  /**
   * Prevents further attempts, because the process is shutting down. A call that waits for a retry ends with its last
   * denial.
   */
  drain(): void {
    this.#lastStartMs = Number.NEGATIVE_INFINITY;
    if (this.#call !== undefined || this.#response === undefined) return;
    this.#retry?.cancel();
    this.#end({ ...this.#context.request.toOutcome(this.#response), ...SHUTTING_DOWN }, this.#response);
  }

  /** Aborts the call if it is still running. */
  abort(ending: Pick<TaskOutcome, 'state' | 'reason'>): void {
    if (this.#hasEnded) return;
    const { head, cancellation } = this.#context.request;
    const wasSent = this.state === 'running';
    this.#retry?.cancel();
    this.#response?.destroy();
    // Close immediately. Otherwise a held call could still be allowed in this turn of the event loop, after it was
    // reported as not run.
    if (!wasSent) this.#response?.close();
    if (wasSent && ending.state === 'cancelled' && cancellation !== undefined) this.#send(head, cancellation);
    this.#end({ ...ending, executed: wasSent ? null : false });
  }

  /** Releases the response's memory. */
  release(): void {
    this.#response?.release();
  }

  readonly #send: SendRequest = (
    head,
    bytes,
    response = new BufferedResponse(new SharedCapacity(0).shareOf(undefined), NO_LISTENER),
  ) => {
    const { startCall, connection } = this.#context;
    const request = { ...head, framing: bytes.length, expectation: undefined };
    return startCall({ request, body: IncomingBody.of(bytes), response, connection });
  };

  #handleResponse(response: BufferedResponse): void {
    if (this.#hasEnded) return;
    const denial = this.#call?.denial;
    if (denial !== undefined && this.#waitsFor(denial)) {
      this.#call = undefined;
      this.#startAfter(denial.waitMs);
      this.#listener.queued(denial.waitMs);
      return;
    }
    const outcome = this.#context.request.toOutcome(response);
    this.#end({ ...outcome, ...(denial && toDenied(denial)) }, response);
  }

  #startAfter(waitMs: number): void {
    this.#retry = this.#context.clock.after(waitMs, () => {
      if (this.#listener.hasLease()) this.start();
      else this.#startAfter(LEASE_WAIT_MS);
    });
  }

  /** Whether to retry. Retrying is safe, because only calls that never reached an upstream get a retry delay. */
  #waitsFor({ waitMs }: Denial): boolean {
    return waitMs > 0 && this.#context.clock.nowMs() + waitMs <= this.#lastStartMs;
  }

  #end(outcome: TaskOutcome, whole?: BufferedResponse): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#listener.ended(outcome, whole);
  }
}

function toDenied({ class: denyClass, reason }: Denial): TaskOutcome {
  return {
    state: denyClass === 'UPSTREAM_FAILED' || isInterruption(reason) ? 'failed' : 'rejected',
    executed: executedOf({ reason }),
    reason,
  };
}
