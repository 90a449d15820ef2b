// Is preloaded into a sidecar. Each request to the port BLOCK_MONITOR_PORT returns the most CPU time, in milliseconds,
// that the main thread has spent in one turn of the event loop since the last such request.

import { createServer } from 'node:http';
import { isMainThread } from 'node:worker_threads';

const port = process.env.BLOCK_MONITOR_PORT;
// The sidecar's child processes and workers inherit the preload. A gateway restarts under the same pid, and needs it again.
process.env.BLOCK_MONITOR_PID ??= `${process.pid}`;
const isSubject = isMainThread && process.env.BLOCK_MONITOR_PID === `${process.pid}`;

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

if (port !== undefined && isSubject) {
  let [lastMs, longestMs] = [cpuMs(), 0];
  setInterval(() => {
    const nowMs = cpuMs();
    longestMs = Math.max(longestMs, nowMs - lastMs);
    lastMs = nowMs;
  }, 1).unref();
  createServer((_, response) => {
    response.setHeader('connection', 'close').end(`${longestMs}`);
    longestMs = 0;
  })
    .listen(Number(port), '127.0.0.1')
    .unref();
}
