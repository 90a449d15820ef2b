// A protocol-independent description of a call whose client supports tasks.

import type { Call } from '../../core/call/call.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Task, TaskEnding, TaskPlan } from '../../core/tasks/task.ts';
import type { HttpResponse } from '../protocol/protocol.ts';
import type { BufferedResponse } from '../transport/buffered-response.ts';
import type { RequestHead } from '../transport/http1/head.ts';
import type { Messages, ResponseWriter, WholeResponse } from '../transport/http1/request-handler.ts';

/** The outcome of a task. Without `response` there is no result. */
export type TaskOutcome = Omit<TaskEnding, 'result'> & { readonly response?: WholeResponse };

/** An ordinary call on its way through the sidecar. */
export type StartedCall = {
  readonly isHeld: boolean;
  readonly denial: Denial | undefined;
  readonly sent: readonly Call[];
};

/** Decides and forwards a request to the upstream that its caller named. */
export type StartCall = (messages: Messages) => StartedCall;

/** Like `StartCall`, for a request that is in memory. Without `response`, its response is dropped. */
export type SendRequest = (head: RequestHead, body: Buffer, response?: ResponseWriter) => StartedCall;

/** A task request as its protocol has parsed it. */
export type TaskRequest = Pick<TaskPlan, 'tool' | 'ttlMs'> & {
  /** The request head to send upstream. */
  readonly head: RequestHead;
  readonly body: Buffer;
  /** How long the caller waits for the tool's own response. `never` means that the caller accepts only a task. */
  readonly waitMs: number | 'never';
  /** The idempotency key, if any. `content` is the same for each retry of the call. */
  readonly idempotency: { readonly key: string; readonly content: string } | undefined;
  /** The body of a request that cancels the call. Set if closing the connection is not enough to cancel it. */
  readonly cancellation?: Buffer | undefined;
  /**
   * Wraps the buffered response `kept`. Used by protocols that need additional requests to get the complete response.
   */
  follow?(kept: BufferedResponse, send: SendRequest): ResponseWriter;
  /** The response that returns the task to the caller. */
  toAccepted(task: Task): HttpResponse;
  toOutcome(response: WholeResponse): TaskOutcome;
};
