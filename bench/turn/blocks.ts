// Reads how long a process has blocked its event loop, through block-monitor.ts.

import { findFreePort } from '../../examples/processes/free-port.ts';

/** The monitor of one process. */
export type BlockMonitor = {
  /** The variables to start the process with. */
  readonly env: NodeJS.ProcessEnv;
  /** Returns the longest block since the last call, in milliseconds of CPU time. */
  readLongestMs(): Promise<number>;
};

export async function createBlockMonitor(): Promise<BlockMonitor> {
  const port = await findFreePort();
  return {
    env: {
      NODE_OPTIONS: `--import=${new URL('./block-monitor.ts', import.meta.url)}`,
      BLOCK_MONITOR_PORT: `${port}`,
    },
    readLongestMs: async () => Number(await (await fetch(`http://127.0.0.1:${port}`)).text()),
  };
}
