// Wraps a function so that the sidecar allows or denies each call.

import { isGeneratorFunction } from 'node:util/types';
import { DeniedError, sidecarMissing } from './denied-error.ts';
import { type CallOptions, type Outcome, reserve, type Settle } from './reservation.ts';
import { collectUsage, type Usage } from './usage.ts';

export type LimitedOptions<Fallback = never> = CallOptions & {
  /**
   * Returns a fallback result for a denied call instead of rejecting. Useful with frameworks that hide errors from the
   * model.
   */
  readonly onDenied?: ((denial: DeniedError) => Fallback) | undefined;
};

/**
 * Wraps `fn` so that the limits for `tool` apply to it. Each call waits until the sidecar at FLYBALL_URL allows it,
 * runs `fn` once, and reports completion. The result or error of `fn` is passed through. `options` may be a function,
 * which receives the parameters of each call.
 *
 * If `fn` is not run, the call rejects with a `DeniedError` or with the signal's abort reason. A running `fn` is never
 * interrupted, and keeps its reservation until it finishes.
 *
 * @throws TypeError if `tool` is not a string, or if `fn` is a generator or not a function.
 * @example
 * const sendEmail = limited('send_email', (args: { to: string }) => mailer.send(args), { costUsd: 0.01 });
 * await sendEmail({ to: 'ann@example.com' });
 */
export function limited<Params extends unknown[], Result, Fallback = never>(
  tool: string,
  fn: (...params: Params) => Result,
  options: LimitedOptions<Fallback> | ((...params: NoInfer<Params>) => LimitedOptions<Fallback>) = {},
): (...params: Params) => Promise<Awaited<Result | Fallback>> {
  if (typeof tool !== 'string' || typeof fn !== 'function')
    throw new TypeError('limited(tool, fn) requires a tool name and a function');
  if (isGeneratorFunction(fn))
    throw new TypeError(
      'cannot wrap a generator, because it would run after the call has ended: wrap the function that consumes it',
    );
  async function call(this: unknown, ...params: Params): Promise<Awaited<Result | Fallback>> {
    const given = typeof options === 'function' ? options(...params) : options;
    const { args = params.slice(0, 1).find(isArguments), signal = findSignal(params) } = given;
    signal?.throwIfAborted();
    let settle: Settle;
    try {
      const sidecarUrl = findSidecar();
      settle =
        sidecarUrl === undefined
          ? async () => undefined
          : await reserve(sidecarUrl, tool, { ...given, args, signal });
    } catch (error) {
      if (error instanceof DeniedError && given.onDenied) return await given.onDenied(error);
      throw error;
    }
    return await runOnce(() => fn.apply(this, params), settle, signal);
  }
  return Object.defineProperties(call, { name: { value: fn.name }, length: { value: fn.length } });
}

/** Runs an allowed call and settles it, regardless of the outcome. */
async function runOnce<Result>(
  run: () => Result,
  settle: Settle,
  signal?: AbortSignal,
): Promise<Awaited<Result>> {
  const usage: Usage = {};
  let outcome: Outcome | undefined;
  try {
    signal?.throwIfAborted();
    const result = await collectUsage(usage, run);
    outcome = 'complete';
    return result;
  } finally {
    await settle(outcome ?? (signal?.aborted ? 'cancelled' : 'failed'), usage);
  }
}

/**
 * Returns the sidecar URL, which also identifies the agent and the run. Returns undefined if it is unset and the
 * sidecar is optional.
 */
function findSidecar(): string | undefined {
  const { FLYBALL_URL: url = '', FLYBALL_OPTIONAL: optional } = process.env;
  if (url === '' && optional === 'true') return undefined;
  if (!url.startsWith('http://') || !URL.canParse(url)) throw sidecarMissing();
  return url.replace(/\/+$/, '');
}

function isArguments(param: unknown): param is object {
  return Object.prototype.toString.call(param) === '[object Object]';
}

/** Finds an abort signal in the parameters. Agent frameworks pass it in an object after the tool's arguments. */
function findSignal(params: readonly unknown[]): AbortSignal | undefined {
  return params
    .flatMap((param) => [param, Object(param).signal, Object(param).abortSignal])
    .find((found) => found instanceof AbortSignal);
}
