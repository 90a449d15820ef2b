// Calls etcd within a deadline, and fails over between its members. The store has one client for each kind of call.

import { type CallOptions, InterceptingCall, status } from '@grpc/grpc-js';
import type { Clock } from '../../lib/runtime/clock.ts';
import { toConnectionError } from '../../lib/runtime/grpc-connection-error.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem, type ProblemCode } from '../../lib/runtime/problem.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { type EtcdAccess, EtcdConnection } from './etcd-connection.ts';

/** The members of etcd, and the credentials for it. */
export type EtcdAddress = EtcdAccess & {
  /** The etcd endpoints; must not be empty. */
  readonly urls: readonly URL[];
  /** Where a store keeps its keys; by default KEY_PREFIX. */
  readonly prefix?: string;
};

/** Per-call options. */
export type CallTerms = {
  /** The deadline of the call, retries included. */
  readonly deadlineMs: number;
  /** True if the call is safe to repeat. It is then retried at other members until the deadline. */
  readonly isRepeatable: boolean;
};

const RETRY_PAUSE_MS = 100;

/** An etcd client that sends calls to one member until it fails, and then fails over to the next. */
export class EtcdClient {
  readonly clock: Clock;
  readonly #address: EtcdAddress;
  readonly #calls = new Set<InterceptingCall>();
  #etcd: EtcdConnection | undefined;
  #member = 0;
  #isClosed = false;

  constructor(address: EtcdAddress, clock: Clock) {
    this.clock = clock;
    this.#address = address;
  }

  /**
   * Makes a call and resolves to its response.
   *
   * @throws Problem with one of the codes listed on `Store`.
   */
  async call<T>(
    terms: CallTerms,
    make: (etcd: EtcdConnection, options: CallOptions) => Promise<T>,
  ): Promise<T> {
    const endMs = this.clock.nowMs() + terms.deadlineMs;
    for (;;) {
      const leftMs = endMs - this.clock.nowMs();
      // Limit each attempt, so that an unresponsive member leaves time to try another one.
      const attemptMs = terms.isRepeatable ? Math.min(leftMs, terms.deadlineMs / 2) : leftMs;
      const etcd = this.#connect();
      try {
        const options = this.#options(attemptMs);
        await etcd.signIn(options);
        return await make(etcd, options);
      } catch (error) {
        const problem = toProblem(error);
        if (problem.code === 'UNAVAILABLE') this.leave(etcd);
        await this.#waitToRetry(problem, terms, endMs);
      }
    }
  }

  /** Resolves when the call may be retried. Rejects with `problem` if it may not. */
  async #waitToRetry(problem: Problem, terms: CallTerms, endMs: number): Promise<void> {
    if (!this.#mayRepeat(problem, terms, endMs)) throw problem;
    await sleep(this.clock, RETRY_PAUSE_MS);
    // The process may have stalled. An attempt without time would fail, and close the connection of all other calls.
    if (!this.#mayRepeat(problem, terms, endMs)) throw problem;
  }

  #mayRepeat({ code, cause }: Problem, { isRepeatable }: CallTerms, endMs: number): boolean {
    const isTimeLeft = endMs - this.clock.nowMs() > RETRY_PAUSE_MS;
    return code === 'UNAVAILABLE' && !this.#isClosed && isTimeLeft && (isRepeatable || wasNeverSent(cause));
  }

  /** Closes a suspect connection. The next call goes to the next member. */
  leave(etcd: EtcdConnection): void {
    // Another call may have closed it already.
    if (this.#etcd !== etcd) return;
    this.#etcd = undefined;
    this.#member++;
    etcd.close();
  }

  /** Ends all calls, and the connection. */
  close(): void {
    this.#isClosed = true;
    this.#etcd?.close();
    for (const call of this.#calls) call.cancelWithStatus(status.CANCELLED, 'the store is closed');
  }

  #connect(): EtcdConnection {
    if (this.#isClosed) throw new Problem('UNAVAILABLE', 'the store is closed');
    const { urls } = this.#address;
    const url = urls[this.#member % urls.length];
    if (url === undefined) throw new Error('no etcd address is configured');
    this.#etcd ??= new EtcdConnection(url, this.#address);
    return this.#etcd;
  }

  #options(attemptMs: number): CallOptions {
    return {
      deadline: Date.now() + attemptMs,
      interceptors: [
        (options, next) => {
          const call = new InterceptingCall(next(options), {
            start: (metadata, _, start) =>
              start(metadata, {
                onReceiveStatus: (received, forward) => {
                  this.#calls.delete(call);
                  forward(received);
                },
              }),
          });
          this.#calls.add(call);
          return call;
        },
      ],
    };
  }
}

/** Maps etcd's error messages to Problems. Any other error counts as UNAVAILABLE. */
const ERRORS: readonly (readonly [words: RegExp, code: ProblemCode, message: string])[] = [
  [
    /database space exceeded/,
    'EXHAUSTED',
    'etcd is full and rejects writes: to free up space, see docs/help/runbook.md#when-etcd-is-full',
  ],
  [
    /too large|larger than max|too many operations/,
    'TOO_LARGE',
    "the write exceeds etcd's request size limit",
  ],
  [/requested lease not found/, 'NOT_FOUND', 'the etcd lease has expired or was revoked'],
  [/has been compacted/, 'NOT_FOUND', 'the etcd revision has been compacted'],
  [
    /authentication failed|user name is empty/,
    'UNAUTHENTICATED',
    'etcd authentication failed: check the user, password and certificate',
  ],
  [
    /permission denied/,
    'FORBIDDEN',
    'etcd denied access to the keys under --etcd-prefix (by default /flyball/): grant the user a role that can read and write them',
  ],
];

function toProblem(error: unknown): Problem {
  if (error instanceof Problem) return error;
  const words = error instanceof Error ? error.message : '';
  const [, code, message] = ERRORS.find(([pattern]) => pattern.test(words)) ?? [];
  return code === undefined || message === undefined
    ? new Problem('UNAVAILABLE', `etcd is unavailable: ${toPrintable(toConnectionError(words), 200)}`, error)
    : new Problem(code, message, error);
}

/** True if the call cannot have had an effect: there was no connection, or the token had expired. */
function wasNeverSent(error: unknown): boolean {
  return error instanceof Error && /No connection established|invalid auth token/.test(error.message);
}
