// A demo leaves nothing behind, and no stop or budget of the user holds in it.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A new folder that is the state folder of every process that is started from now on. It goes with this one, also on Ctrl-C. */
export function usePrivateFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-demo-'));
  process.env.XDG_STATE_HOME = folder;
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
  return folder;
}
