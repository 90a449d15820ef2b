// Loaded into a measured process by `node --import`. While a client is connected to the socket <directory>/<pid>, it
// times each event loop iteration. It writes "watching" when it begins, and responds to any byte with the longest
// iteration, as a `Block` in JSON.

import { rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { isMainThread } from 'node:worker_threads';

/** The longest turn of the event loop. */
export type Block = {
  /** The CPU time of the main thread, which other processes do not affect. */
  readonly cpuMs: number;
  /** Elapsed time without the wait for events. It includes time in which another thread or process had the core. */
  readonly clockMs: number;
};

function readClocks(): Block {
  // Linux updates a thread's CPU time only at its ticks, or when the CPU time of the process is read.
  process.cpuUsage();
  const { user, system } = process.threadCpuUsage();
  return { cpuMs: (user + system) / 1_000, clockMs: performance.now() - performance.nodeTiming.idleTime };
}

function watch(socket: Socket): void {
  const longest = { cpuMs: 0, clockMs: 0 };
  let before: Block | undefined;
  const onTurn = (): void => {
    const now = readClocks();
    longest.cpuMs = Math.max(longest.cpuMs, now.cpuMs - (before ?? now).cpuMs);
    longest.clockMs = Math.max(longest.clockMs, now.clockMs - (before ?? now).clockMs);
    before = now;
    // Because the immediate is unreferenced, it runs once per event loop iteration and causes no extra iterations.
    if (socket.writable) setImmediate(onTurn).unref();
  };
  socket.on('error', () => socket.destroy());
  socket.once('data', () => socket.end(JSON.stringify(longest)));
  socket.write('watching');
  setImmediate(onTurn);
}

const directory = process.env.FLYBALL_BENCH_LOOP_DIRECTORY;
if (directory !== undefined && isMainThread) {
  const path = `${directory}/${process.pid}`;
  rmSync(path, { force: true });
  createServer(watch).listen(path).unref();
}
