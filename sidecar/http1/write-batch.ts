// Short writes that come in one turn of the event loop leave together. Calls then run one after another through code that is still in the
// processor's cache, and a peer that sleeps is woken once for many. A write that comes alone does not wait.

import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';

/** With more, peers wait for us and then we for them. */
const MAX_WAITING = 16;

type Written = (() => void) | undefined;
type Write = { readonly socket: Socket; readonly text: string; readonly written: Written };

let waiting: Write[] = [];
/** Of writes that have left in this turn. */
let finished: (() => void)[] = [];
let hasWritten = false;

/**
 * Writes latin1 text: at once if it is the first of this turn, else at the latest when the turn ends. `written` is called later, when
 * the system has it all or the write failed. Whoever else writes to the socket or closes it calls `flushBatch` before.
 */
export function writeInBatch(socket: Socket, text: string, written?: () => void): void {
  if (hasWritten) {
    if (waiting.push({ socket, text, written }) >= MAX_WAITING) flushBatch();
    return;
  }
  hasWritten = true;
  setImmediate(endTurn);
  write(socket, text, written);
}

/** Writes all that waits. */
export function flushBatch(): void {
  const writes = waiting;
  waiting = [];
  for (const { socket, text, written } of writes) write(socket, text, written);
}

/** Breaks a connection behind what was written to it. */
export function breakOff(socket: Socket): void {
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
  // An empty write too is reported behind those before it.
  if (taken < text.length || socket.writableLength > 0) socket.write(text.slice(taken), 'latin1', written);
  else if (written !== undefined) finished.push(written);
}

/** Past Node's stream, where nothing waits in that and nothing is encrypted. Returns how many bytes the system has taken. */
function writeNow(socket: Socket, text: string): number {
  const { _handle: handle, encrypted } = socket as Socket & { _handle?: { fd: number }; encrypted?: true };
  if (encrypted || !handle || socket.writableLength > 0 || !socket.writable) return 0;
  try {
    return writeSync(handle.fd, text, null, 'latin1');
  } catch {
    // It is full or broken: the stream waits, or reports that.
    return 0;
  }
}
