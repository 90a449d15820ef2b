// Shares this process's output pipes with a command.
//
// When Node first uses a standard stream that is a pipe, it makes that pipe non-blocking for every process that shares it.
// Most programs then fail with EAGAIN, and lose output, as soon as their reader is slow. So the pipes must stay blocking.
// But a write to a full one would then stall the sidecar, so messages are written by another thread while the command runs.

import { fstatSync, write } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';

/** Node has no public API for the mode of a pipe. A stream to a file has no handle. */
type WithHandle = { readonly _handle?: { setBlocking?(isBlocking: boolean): void } };

const RETRY_MS = 50;

/** The last queued write to standard error, or undefined while messages are written directly. */
let lastWrite: Promise<void> | undefined;

/**
 * Opens an output stream in blocking mode, and returns whether it is a pipe. Node would otherwise open it at any time,
 * such as for a new thread.
 */
export function keepBlocking(name: 'stdout' | 'stderr'): boolean {
  if (fstatSync(name === 'stdout' ? 1 : 2).isCharacterDevice()) return false;
  const handle = (process[name] as WithHandle)._handle;
  handle?.setBlocking?.(true);
  return handle !== undefined;
}

/** Runs `action`, during which messages to a pipe are queued. Resolves once they have all been written. */
export async function whileSharingStderr<T>(action: () => Promise<T>): Promise<T> {
  if (keepBlocking('stderr')) lastWrite = Promise.resolve();
  try {
    return await action();
  } finally {
    while (lastWrite !== undefined) {
      const awaited = lastWrite;
      await awaited;
      if (lastWrite === awaited) lastWrite = undefined;
    }
  }
}

/** Queues a message for standard error. Returns false if no command shares that pipe, and the caller must write it. */
export function queueMessage(text: string): boolean {
  lastWrite = lastWrite?.then(() => writeAll(Buffer.from(text)));
  return lastWrite !== undefined;
}

async function writeAll(bytes: Buffer): Promise<void> {
  for (let offset = 0; offset < bytes.length;) {
    try {
      offset += (await promisify(write)(2, bytes, offset)).bytesWritten;
    } catch (error) {
      // The command itself may have made the pipe non-blocking. Any other error means that nobody is reading.
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') return;
      await setTimeout(RETRY_MS);
    }
  }
}
