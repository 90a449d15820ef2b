// When Node first uses a standard stream that is a pipe, it makes that pipe non-blocking for every process that shares it.
// Most programs then fail with EAGAIN, and lose output, as soon as their reader is slow.

import { isatty } from 'node:tty';

/** Node has no public API for the mode of a pipe. A stream to a file has no handle. */
type WithHandle = { readonly _handle?: { setBlocking?(isBlocking: boolean): void } };

/** Opens both output streams in blocking mode. Node would otherwise open them at any time, such as for a new thread. */
export function keepOutputBlocking(): void {
  if (!isatty(1)) (process.stdout as WithHandle)._handle?.setBlocking?.(true);
  if (!isatty(2)) (process.stderr as WithHandle)._handle?.setBlocking?.(true);
}
