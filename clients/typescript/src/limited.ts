// Wraps a function, so that each of its calls is decided by the sidecar.

import { isGeneratorFunction } from 'node:util/types';
import { DeniedError, sidecarMissing } from './denied-error.ts';
import { type CallOptions, type Outcome, reserve, type Settle } from './reservation.ts';
import { collectUsage, type Usage } from './usage.ts';

export type LimitedOptions<Fallback = never> = CallOptions & {
  /** Makes the result of a denied call, in place of rejecting. Some frameworks hide errors from the model. */
  readonly onDenied?: ((denial: DeniedError) => Fallback) | undefined;
};

/**
 * Returns `fn` under the limits of the tool `tool`. Each call waits until the sidecar of FLYBALL_URL allows it, runs
 * `fn` once, and reports its end. It then returns or throws what `fn` did. `options` may be a function, which gets
 * the parameters of each call.
 *
 * If `fn` is not run, the call rejects with a `DeniedError`, or with the reason of its signal. A running `fn` is never
 * interrupted: it keeps its reservation until it ends.
 */
export function limited<Params extends unknown[], Result, Fallback = never>(
  tool: string,
  fn: (...params: Params) => Result,
  options: LimitedOptions<Fallback> | ((...params: NoInfer<Params>) => LimitedOptions<Fallback>) = {},
): (...params: Params) => Promise<Awaited<Result | Fallback>> {
  if (typeof tool !== 'string' || typeof fn !== 'function')
    throw new TypeError('limited(tool, fn) takes the name of a tool and a function');
  if (isGeneratorFunction(fn))
    throw new TypeError('a generator would run after its call has ended: wrap the function that reads it');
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

/** Runs an allowed call, and settles it however it ends. */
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

/** The URL that names the sidecar, the agent and the run. Undefined if the program may run without a sidecar. */
function findSidecar(): string | undefined {
  const { FLYBALL_URL: url = '', FLYBALL_OPTIONAL: optional } = process.env;
  if (url === '' && optional === 'true') return undefined;
  if (!url.startsWith('http://') || !URL.canParse(url)) throw sidecarMissing();
  return url.replace(/\/+$/, '');
}

function isArguments(param: unknown): param is object {
  return Object.prototype.toString.call(param) === '[object Object]';
}

/** Agent frameworks pass their signal in an object after the arguments. */
function findSignal(params: readonly unknown[]): AbortSignal | undefined {
  return params
    .flatMap((param) => [param, Object(param).signal, Object(param).abortSignal])
    .find((found) => found instanceof AbortSignal);
}
