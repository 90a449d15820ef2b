// A value that is made from files, and made again when they change, so that credentials are renewed without a restart.

import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import { readTextFile } from '../../../lib/runtime/text-file.ts';

const POLL_MS = 500;

export type Watched<Value> = { readonly current: Value };

/** Who is notified of changes, and until when. */
export type Watching = {
  readonly signal: AbortSignal;
  /** Receives one line for people about each change. */
  say(sentence: string): void;
};

/**
 * Makes the value from the texts of `files`, in their order; an undefined file has an undefined text. Throws a Problem
 * (INVALID) if the first read or `make` fails. After a later failure the last good value stays.
 */
export async function watchFiles<Value>(
  files: readonly (string | undefined)[],
  make: (texts: readonly (string | undefined)[]) => Value,
  { signal, say }: Watching,
): Promise<Watched<Value>> {
  const readAll = () => Promise.all(files.map((file) => (file === undefined ? undefined : read(file))));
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
        say(`${changed.join(' and ')} read again`);
      }
      failure = undefined;
    } catch (error) {
      const { message } = toProblem(error);
      if (message !== failure) say(`warning: ${message}; the earlier content stays active`);
      failure = message;
    }
    later();
  };
  const later = (): unknown => setTimeout(() => signal.aborted || poll(), POLL_MS).unref();
  later();
  return watched;
}

function read(file: string): Promise<string> {
  return readTextFile(file).catch((error: NodeJS.ErrnoException) => {
    const fix = error.code === 'EACCES' ? 'let this user read it' : 'check the path';
    throw new Problem('INVALID', `${file} cannot be read (${error.code}): ${fix}`, error);
  });
}
