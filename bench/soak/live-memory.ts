// What another process of Node still holds after a full collection. Its resident memory alone would hide a small leak: V8 lets
// the heap grow to four times of that, and how far depends on the pace of the calls.

import { connect } from 'node:net';
import { text } from 'node:stream/consumers';

/** JavaScript, for stripping types would take memory in that process. The second collection waits for the first to free its buffers. */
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

/** What that process needs in its environment. */
export const PROBE_VARIABLES = {
  NODE_OPTIONS: `--expose-gc --import=data:text/javascript,${encodeURIComponent(PROBE)}`,
};

/** Bytes of heap and buffers that are in use. */
export async function readLiveBytes(pid: number): Promise<number> {
  return Number(await text(connect(`\0flyball-soak-${pid}`)));
}
