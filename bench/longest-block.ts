// Measures the longest event loop iteration of another process, using loop-monitor.ts.

import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Block } from './loop-monitor.ts';
import { compiled } from './peers/peer.ts';

/** The environment variables that enable the monitor in a process. `directory` holds the sockets. */
export function monitorVariables(directory: string): Readonly<Record<string, string>> {
  return {
    NODE_OPTIONS: `--import=${pathToFileURL(compiled('loop-monitor.js')).href}`,
    FLYBALL_BENCH_LOOP_DIRECTORY: directory,
  };
}

/** Measures the longest event loop stall in a monitored process while `work` runs. */
export async function longestBlock(
  directory: string,
  pid: number,
  work: () => Promise<unknown>,
): Promise<Block> {
  const socket = connect(join(directory, String(pid)));
  await once(socket, 'data');
  await work();
  socket.write('?');
  const [text] = await once(socket, 'data');
  socket.destroy();
  return JSON.parse(String(text));
}
