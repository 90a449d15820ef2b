// Measures the memory that another Node process retains after a full GC. Resident memory alone would hide a small leak:
// V8 lets the heap grow to four times the live size, depending on the call rate.

import { connect } from 'node:net';
import { text } from 'node:stream/consumers';

/**
 * Plain JavaScript, because type stripping would use memory in the measured process. The second GC waits for the first
 * to free its buffers.
 */
const PROBE = `
import { createServer } from 'node:net';
import { isMainThread } from 'node:worker_threads';
const answer = (socket) => {
  gc();
  gc();
  const { heapUsed, external } = process.memoryUsage();
  socket.end(String(heapUsed + external));
};
if (isMainThread) createServer(answer).listen('\\0flyball-soak-' + process.pid).unref();
`;

/** The environment variables that the measured process needs. */
export const PROBE_VARIABLES = {
  NODE_OPTIONS: `--expose-gc --import=data:text/javascript,${encodeURIComponent(PROBE)}`,
};

/** Bytes of heap and buffers that are in use. */
export async function readLiveBytes(pid: number): Promise<number> {
  return Number(await text(connect(`\0flyball-soak-${pid}`)));
}
