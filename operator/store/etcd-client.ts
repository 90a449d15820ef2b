// Calls etcd within a deadline, and fails over between its members. The store has one client for each kind of call.

import { type CallOptions, InterceptingCall, status } from '@grpc/grpc-js';
import type { Clock } from '../../lib/runtime/clock.ts';
import { toConnectionError } from '../../lib/runtime/grpc-connection-error.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem, type ProblemCode } from '../../lib/runtime/problem.ts';
import { afterRunningFor } from '../../lib/runtime/stall-tolerant-timer.ts';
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
  /** The deadline of the call, retries included. Time in which this process is stalled does not count. */
  readonly deadlineMs: number;
  /** True if the call is safe to repeat. It is then retried at other members until the deadline. */
  readonly isRepeatable: boolean;
};

/** Starts a call on the connection. It must pass the options on, so that the call can be cancelled. */
type MakeCall<T> = (etcd: EtcdConnection, options: CallOptions) => Promise<T>;

const RETRY_PAUSE_MS = 100;

/** An etcd client that sends calls to one member until it fails, and then fails over to the next. */
export class EtcdClient {
  readonly clock: Clock;
  readonly #address: EtcdAddress;
  /** The running attempts. A connection that was left stays open until its last attempt has ended. */
  readonly #attempts = new Set<Attempt>();
  #etcd: EtcdConnection | undefined;
  /** The number of calls that have succeeded on the current connection. */
  #successes = 0;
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
  async call<T>({ deadlineMs, isRepeatable }: CallTerms, make: MakeCall<T>): Promise<T> {
    let leftMs = deadlineMs;
    for (;;) {
      // Limit each attempt, so that an unresponsive member leaves time to try another one.
      const attemptMs = isRepeatable ? Math.min(leftMs, deadlineMs / 2) : leftMs;
      const [attempt, startMs] = [new Attempt(this.#connect()), this.clock.nowMs()];
      try {
        return await this.#run(attempt, attemptMs, make);
      } catch (error) {
        const problem = toProblem(error);
        leftMs -= Math.min(attemptMs, this.clock.nowMs() - startMs) + RETRY_PAUSE_MS;
        const mayRepeat = problem.code === 'UNAVAILABLE' && (isRepeatable || wasNeverSent(error));
        if (!mayRepeat || this.#isClosed || leftMs <= RETRY_PAUSE_MS) throw problem;
        await sleep(this.clock, RETRY_PAUSE_MS);
      }
    }
  }

  /** Stops using a suspect connection. The next call goes to the next member, and running calls continue. */
  leave(etcd: EtcdConnection): void {
    // Another call may have left it already.
    if (this.#etcd !== etcd) return;
    this.#etcd = undefined;
    this.#member++;
    this.#closeIfUnused(etcd);
  }

  /** Ends all calls and connections. */
  close(): void {
    this.#isClosed = true;
    if (this.#etcd !== undefined) this.leave(this.#etcd);
    for (const attempt of this.#attempts) attempt.cancel('the store is closed');
  }

  async #run<T>(attempt: Attempt, attemptMs: number, make: MakeCall<T>): Promise<T> {
    const { etcd } = attempt;
    const successesBefore = this.#successes;
    const timer = afterRunningFor(this.clock, attemptMs, () =>
      attempt.cancel(`no response within ${attemptMs} ms`),
    );
    this.#attempts.add(attempt);
    try {
      const response = await attempt.run(make);
      if (etcd === this.#etcd) this.#successes++;
      return response;
    } catch (error) {
      // One slow call says nothing against a member that has served other calls meanwhile.
      const isMerelySlow = attempt.isCancelled && this.#successes > successesBefore;
      if (toProblem(error).code === 'UNAVAILABLE' && !isMerelySlow) this.leave(etcd);
      throw error;
    } finally {
      timer.cancel();
      this.#attempts.delete(attempt);
      this.#closeIfUnused(etcd);
    }
  }

  #closeIfUnused(etcd: EtcdConnection): void {
    if (etcd !== this.#etcd && ![...this.#attempts].some((attempt) => attempt.etcd === etcd)) etcd.close();
  }

  #connect(): EtcdConnection {
    if (this.#isClosed) throw new Problem('UNAVAILABLE', 'the store is closed');
    const { urls } = this.#address;
    const url = urls[this.#member % urls.length];
    if (url === undefined) throw new Error('no etcd address is configured');
    this.#etcd ??= new EtcdConnection(url, this.#address);
    return this.#etcd;
  }
}

/** One attempt of a call, on one connection. It has no gRPC deadline, which would expire while this process is stalled. */
class Attempt {
  readonly etcd: EtcdConnection;
  isCancelled = false;
  /** The attempt's newest gRPC call. */
  #call: InterceptingCall | undefined;
  readonly #cancelled = Promise.withResolvers<never>();

  constructor(etcd: EtcdConnection) {
    this.etcd = etcd;
  }

  run<T>(make: MakeCall<T>): Promise<T> {
    const options: CallOptions = {
      interceptors: [
        (options, next) => {
          this.#call = new InterceptingCall(next(options));
          return this.#call;
        },
      ],
    };
    const response = this.etcd
      .signIn(options)
      .then(() => (this.isCancelled ? this.#cancelled.promise : make(this.etcd, options)));
    return Promise.race([response, this.#cancelled.promise]);
  }

  /** Makes `run` reject with this reason. */
  cancel(reason: string): void {
    this.isCancelled = true;
    this.#cancelled.reject(new Error(reason));
    this.#call?.cancelWithStatus(status.CANCELLED, reason);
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
