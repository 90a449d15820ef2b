// A value loaded from files and reloaded when they change, so that credentials rotate without a restart.

import type { Clock } from './clock.ts';
import { Problem, toProblem } from './problem.ts';
import { readTextFile } from './text-file.ts';

const POLL_MS = 500;

export type Watched<Value> = { readonly current: Value };

/** The change listener, and the signal that stops watching. */
export type WatchOptions = {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Whether a missing or empty file yields undefined instead of an error. */
  readonly isOptional?: boolean;
  /** Receives a human-readable line for each change. */
  say(sentence: string): void;
  /** Receives the cause of a failed reload. By default, `say` receives it as a warning. */
  warn?(problem: string): void;
};

/**
 * Builds the value from the contents of `files`, in order; an undefined path yields undefined. If a later reload fails,
 * the last valid value is kept.
 * @throws Problem (INVALID) if the first read or the first call of `make` fails.
 */
export async function watchFiles<Value>(
  files: readonly (string | undefined)[],
  make: (texts: readonly (string | undefined)[]) => Value,
  {
    clock,
    signal,
    say,
    warn = (problem) => say(`warning: ${problem}; continuing with the last valid contents`),
    isOptional = false,
  }: WatchOptions,
): Promise<Watched<Value>> {
  const readAll = () =>
    Promise.all(files.map((file) => (file === undefined ? undefined : read(file, isOptional))));
  let texts = await readAll();
  const watched = { current: make(texts) };
  let failure: string | undefined;
  const poll = async (): Promise<void> => {
    try {
      const now = await readAll();
      const changed = files.filter((_, at) => now[at] !== texts[at]);
      if (changed.length > 0) {
        watched.current = make(now);
        texts = now;
        say(`reloaded ${changed.join(' and ')}`);
      }
      failure = undefined;
    } catch (error) {
      const { message } = toProblem(error);
      if (message !== failure) warn(message);
      failure = message;
    }
    later();
  };
  const later = (): unknown => clock.after(POLL_MS, () => signal.aborted || poll()).unref();
  later();
  return watched;
}

async function read(file: string, isOptional: boolean): Promise<string | undefined> {
  const text = await readTextFile(file).catch((error: NodeJS.ErrnoException) => {
    if (isOptional && error.code === 'ENOENT') return '';
    const fix = error.code === 'EACCES' ? 'make it readable by this user' : 'check the path';
    throw new Problem('INVALID', `failed to read ${file} (${error.code}): ${fix}`, error);
  });
  return isOptional && text.trim() === '' ? undefined : text;
}
