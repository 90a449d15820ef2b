// Reserves one call at the sidecar, and settles it. A reservation lasts as long as its connection, so it needs no
// renewal while the event loop is blocked, and it ends with the process.

import { setTimeout as pause } from 'node:timers/promises';
import { DeniedError, parseDenial, sidecarUnreachable } from './denied-error.ts';
import { post, type Reply } from './post.ts';
import type { Usage } from './usage.ts';

/** Per-call options, such as the caller's identity and the timeout. */
export type CallOptions = {
  /** The arguments that rules and approvals see, as a JSON object. Default: the first parameter, if it is an object. */
  readonly args?: object | undefined;
  /** The user on whose behalf the agent acts. Not verified. */
  readonly user?: string | undefined;
  /** A signed token that identifies the user, for a sidecar with `--user-keys`. */
  readonly userToken?: string | undefined;
  /** The conversation or job. Default: the run or the pod. */
  readonly session?: string | undefined;
  /** The service behind the tool, as referenced by a policy's `match.upstreams`. */
  readonly upstream?: string | undefined;
  /**
   * The price of a call in dollars. It is reserved first, and charged unless the function reports its cost. Without it,
   * the call is denied once a limit in dollars is spent, so pass 0 for a free function.
   */
  readonly costUsd?: number | undefined;
  /** The maximum time to wait before the function starts. Does not limit its execution time. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the wait. Default: a parameter that is a signal, or the `signal` or `abortSignal` of a parameter. */
  readonly signal?: AbortSignal | undefined;
};

export type Outcome = 'complete' | 'failed' | 'cancelled';

/** Settles a reservation. Never rejects: if the report is lost, closing the connection releases the reservation. */
export type Settle = (outcome: Outcome, usage: Usage) => Promise<void>;

const DEFAULT_TIMEOUT_MS = 30_000;

/**
 * The minimum response timeout, even close to the deadline, because the sidecar may need to query its control plane.
 */
const MIN_REPLY_MS = 5_000;

/** The maximum duration of a single request or timer. Longer waits are split into several. */
const MAX_STEP_MS = 3_600_000;

/**
 * Reserves a call, and resolves when it is allowed.
 *
 * @throws DeniedError if the call is denied, or the signal's abort reason if it is aborted.
 */
export async function reserve(sidecarUrl: string, tool: string, options: CallOptions): Promise<Settle> {
  const { timeoutMs = DEFAULT_TIMEOUT_MS, signal, userToken } = options;
  if (!(timeoutMs >= 0)) throw new RangeError('timeoutMs must be a number of at least 0');
  const deadlineMs = performance.now() + timeoutMs;
  const route = `${sidecarUrl}/v1/reservations`;
  const url = `${route}?${toQuery(tool, options)}`;
  const body = options.args === undefined ? '' : JSON.stringify(options.args, withBigInts);
  for (let retries = 0; ; retries++) {
    signal?.throwIfAborted();
    const leftMs = Math.ceil(Math.min(MAX_STEP_MS, Math.max(1, deadlineMs - performance.now())));
    const headers = {
      'flyball-timeout': String(leftMs / 1_000),
      'flyball-retry-count': String(retries),
      ...(userToken && { 'flyball-user-token': userToken }),
    };
    const replied = post(url, { headers, body, signal, timeoutMs: Math.max(leftMs, MIN_REPLY_MS) });
    const result = await replied.then((reply) => toResult(route, reply), sidecarUnreachable);
    if (!(result instanceof DeniedError)) return result;
    signal?.throwIfAborted();
    const dueMs = performance.now() + (result.retryAfterMs ?? backoffMs(retries));
    if (!(result.retryable && dueMs <= deadlineMs)) throw result;
    await pauseUntil(dueMs, signal);
  }
}

function toQuery(tool: string, { user, session, upstream, costUsd }: CallOptions): URLSearchParams {
  const query = new URLSearchParams({ tool });
  for (const [name, value] of Object.entries({ user, session, upstream, costUsd }))
    if (value || value === 0) query.set(name, String(value));
  return query;
}

function withBigInts(_key: string, value: unknown): unknown {
  if (typeof value !== 'bigint') return value;
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
}

function toResult(route: string, { reservationId, body, close }: Reply): Settle | DeniedError {
  if (reservationId === undefined)
    return parseDenial(body) ?? sidecarUnreachable(new Error('the response is not from a Flyball sidecar'));
  return async (outcome, usage) => {
    const report = JSON.stringify({ ...usage, outcome });
    await post(`${route}/${reservationId}`, { body: report, timeoutMs: MIN_REPLY_MS }).then(close, close);
  };
}

/** The retry delay if the sidecar did not specify one: exponential backoff from 0.1 s to 1 s, with jitter. */
function backoffMs(retries: number): number {
  return Math.min(1_000, 100 * 2 ** retries) * (1 + Math.random() / 4);
}

/** Resolves at `dueMs`, or when the signal aborts. */
async function pauseUntil(dueMs: number, signal: AbortSignal | undefined): Promise<void> {
  // A timer may fire a millisecond early.
  for (let nowMs = performance.now(); nowMs < dueMs && !signal?.aborted; nowMs = performance.now())
    await pause(Math.min(MAX_STEP_MS, dueMs - nowMs), undefined, { signal }).catch(() => undefined);
}
