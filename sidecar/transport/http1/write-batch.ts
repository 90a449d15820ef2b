// Batches the short writes made during one turn of the event loop. The writes then run back to back while their code is
// still in the CPU cache, and a sleeping peer is woken only once. A single write is not delayed.

import { writeSync, writevSync } from 'node:fs';
import type { Socket } from 'node:net';

/** Maximum number of writes in a batch. With larger batches, peers and the sidecar end up waiting for each other. */
const MAX_WAITING = 16;

/** Consecutive pending writes to one socket are coalesced up to about this size. */
const MAX_JOINED_BYTES = 16 * 1_024;

type Written = (() => void) | undefined;
type Write = { readonly socket: Socket; text: string; written: Written };

let waiting: Write[] = [];
/** The callbacks of writes that completed in this turn. */
let finished: (() => void)[] = [];
let hasWritten = false;

/**
 * Writes latin1 text: immediately if it is the first write of this turn, otherwise by the end of the turn. `written` is
 * called later, when all bytes are flushed to the OS or the write failed. Call `flushBatch` before writing to the
 * socket in another way, or closing it.
 */
export function writeInBatch(socket: Socket, text: string, written?: () => void): void {
  if (!hasWritten) {
    hasWritten = true;
    setImmediate(endTurn);
    write(socket, text, written);
    return;
  }
  // Coalesce consecutive writes to one socket. They are common, because TLS delivers each record separately and
  // providers send one record per event.
  const last = waiting.at(-1);
  if (last?.socket === socket && last.written === undefined && last.text.length < MAX_JOINED_BYTES) {
    last.text += text;
    last.written = written;
  } else if (waiting.push({ socket, text, written }) >= MAX_WAITING) flushBatch();
}

/** Writes these parts now, after the pending writes. For `written`, see `writeInBatch`. */
export function writeParts(socket: Socket, parts: readonly Buffer[], written?: () => void): void {
  flushBatch();
  let taken = writeNow(socket, parts);
  const rest: Buffer[] = [];
  for (const part of parts) {
    if (taken < part.length) rest.push(part.subarray(taken));
    taken = Math.max(0, taken - part.length);
  }
  if (rest.length === 0) {
    if (written !== undefined) setImmediate(written);
    return;
  }
  socket.cork();
  for (const part of rest) socket.write(part, part === rest.at(-1) ? written : undefined);
  socket.uncork();
}

/** Flushes all pending writes. */
export function flushBatch(): void {
  const writes = waiting;
  waiting = [];
  for (const { socket, text, written } of writes) write(socket, text, written);
}

/** Flushes pending writes, then destroys the socket. */
export function flushAndDestroy(socket: Socket): void {
  flushBatch();
  socket.destroy();
}

function endTurn(): void {
  hasWritten = false;
  flushBatch();
  const callbacks = finished;
  finished = [];
  for (const written of callbacks) written();
}

function write(socket: Socket, text: string, written: Written): void {
  const taken = writeNow(socket, text);
  // Even an empty write must complete after the earlier ones.
  if (taken < text.length || socket.writableLength > 0) socket.write(text.slice(taken), 'latin1', written);
  else if (written !== undefined) finished.push(written);
}

/**
 * Writes directly to the file descriptor, if the socket is unencrypted and has nothing queued. Returns the number of
 * bytes written.
 */
function writeNow(socket: Socket, data: string | readonly Buffer[]): number {
  const { _handle: handle, encrypted } = socket as Socket & { _handle?: { fd: number }; encrypted?: true };
  if (encrypted || !handle || socket.writableLength > 0 || !socket.writable) return 0;
  try {
    return typeof data === 'string'
      ? writeSync(handle.fd, data, null, 'latin1')
      : writevSync(handle.fd, data);
  } catch {
    // The socket is full or broken. The stream will wait, or report the error.
    return 0;
  }
}
