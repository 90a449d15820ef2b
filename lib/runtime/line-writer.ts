// Writes lines to a file or descriptor without blocking. The buffer is flushed on exit, and by a timer that does not
// keep the process alive. If the disk is too slow, lines are dropped and counted, so that a log cannot exhaust memory.

import { openSync } from 'node:fs';
import { pino } from 'pino';
import { createClock } from './clock.ts';
import { Problem } from './problem.ts';
import { within } from './wait.ts';

export type LineWriterOptions = {
  /** A file to append to (created when missing), or an open descriptor such as 1. */
  readonly to: string | number;
  /** Bytes to buffer before writing. Must be below 64 KiB; 0 disables buffering. */
  readonly bufferBytes: number;
  /** Longest time in milliseconds that a line stays in the buffer. */
  readonly flushMs: number;
  /** Maximum bytes queued for a slow disk; further lines are dropped. Default 8 MiB. */
  readonly maxPendingBytes?: number;
  /** Called when a write fails. It is not called again until a write has succeeded. */
  onFailure?(error: NodeJS.ErrnoException): void;
};

/** Writes complete lines in order. The bytes of two calls are never interleaved. */
export interface LineWriter {
  /**
   * Queues one or more newline-terminated lines. Returns false if they were dropped because the destination is too
   * slow, broken or closed. Never throws or blocks.
   */
  write(lines: string): boolean;
  /** Writes what is buffered and closes the file (not descriptors 1 and 2). Resolves within `graceMs` in any case. */
  close(graceMs: number): Promise<void>;
}

/** Maximum bytes per system call. Each call costs about the same, whatever its size. */
const MAX_WRITE_BYTES = 64 * 2 ** 10;
const DEFAULT_PENDING_BYTES = 8 * 2 ** 20;

/**
 * Creates a line writer. Errors after the file is opened only cause lines to be dropped.
 *
 * @throws Problem (INVALID) if the file cannot be opened.
 */
export function createLineWriter(options: LineWriterOptions): LineWriter {
  let dropped = false;
  let closed = false;
  let isFailing = false;
  let timer: NodeJS.Timeout | undefined;
  const stream = pino.destination({
    fd: open(options.to),
    sync: false,
    maxWrite: MAX_WRITE_BYTES,
    minLength: options.bufferBytes,
    maxLength: options.maxPendingBytes ?? DEFAULT_PENDING_BYTES,
  });
  stream.on('drop', () => {
    dropped = true;
  });
  // Without a listener, a write error would crash the process. Unwritten data stays buffered and is retried, unless the
  // reader of a pipe has closed it.
  stream.on('error', (error: NodeJS.ErrnoException) => {
    closed ||= error.code === 'EPIPE';
    if (!isFailing) options.onFailure?.(error);
    isFailing = true;
  });
  stream.on('write', () => {
    isFailing = false;
  });
  const flush = (): void => {
    clearTimeout(timer);
    timer = undefined;
    if (!closed) stream.flush();
  };
  return {
    write(lines) {
      if (closed) return false;
      dropped = false;
      stream.write(lines);
      // Use a separate timer, because the stream's periodic flush would write empty buffers forever in an idle process.
      if (options.bufferBytes > 0) timer ??= setTimeout(flush, options.flushMs).unref();
      return !dropped;
    },
    close(graceMs) {
      clearTimeout(timer);
      if (closed) return Promise.resolve();
      closed = true;
      return within(createClock(), graceMs, end(stream));
    },
  };
}

function end(stream: ReturnType<typeof pino.destination>): Promise<void> {
  return new Promise((resolve) => {
    stream.once('close', resolve);
    stream.once('error', () => {
      // On exit pino would retry unwritten data, forever if the disk is full.
      stream.destroy();
      resolve();
    });
    stream.end();
  });
}

function open(to: string | number): number {
  if (typeof to === 'number') return to;
  try {
    return openSync(to, 'a', 0o600);
  } catch (error) {
    throw new Problem(
      'INVALID',
      `failed to write to ${to}: choose a file in a folder that exists and is writable`,
      error,
    );
  }
}
