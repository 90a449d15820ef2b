// Promises that wait on a clock.

import type { Clock } from './clock.ts';

type SleepOptions = {
  readonly signal?: AbortSignal | undefined;
  /** Whether the wait keeps the process alive. Default: true. */
  readonly ref?: boolean;
};

/** Resolves after `delayMs`, or as soon as the signal is aborted. Never rejects. */
export function sleep(
  clock: Clock,
  delayMs: number,
  { signal, ref = true }: SleepOptions = {},
): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const wake = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const timer = clock.after(delayMs, wake);
    if (!ref) timer.unref();
    signal?.addEventListener('abort', wake);
  });
}

/**
 * Settles as `work` does, or resolves to undefined after `limitMs`. The work then continues, and its result is ignored.
 */
export async function within<Result>(
  clock: Clock,
  limitMs: number,
  work: Promise<Result>,
): Promise<Result | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = clock.after(limitMs, () => late.resolve(undefined));
  try {
    return await Promise.race([work, late.promise]);
  } finally {
    timer.cancel();
  }
}
