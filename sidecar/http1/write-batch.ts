// Writes that come in one turn of the event loop leave together. Calls then run one after another through code that is still in the
// processor's cache, and a peer that sleeps is woken once for many. A write that comes alone does not wait.

import type { Socket } from 'node:net';

/** With more, peers wait for us and then we for them. */
const MAX_WAITING = 16;

let waiting: Socket[] = [];
let hasWritten = false;

/** To be called before a write. Unless it is the first of this turn, it waits for others: at most until the turn ends. */
export function joinBatch(socket: Socket): void {
  if (!hasWritten) {
    hasWritten = true;
    setImmediate(endTurn);
    return;
  }
  if (socket.writableCorked > 0) return;
  if (waiting.length >= MAX_WAITING) flush();
  socket.cork();
  waiting.push(socket);
}

/** Breaks a connection behind what was written to it. */
export function breakOff(socket: Socket): void {
  socket.uncork();
  socket.destroy();
}

function endTurn(): void {
  hasWritten = false;
  flush();
}

function flush(): void {
  const sockets = waiting;
  waiting = [];
  for (const socket of sockets) socket.uncork();
}
