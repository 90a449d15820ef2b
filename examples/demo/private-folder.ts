// Gives a demo a temporary state folder, so that it leaves no files and the user's stops and budgets do not apply.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Creates the state folder for all processes that start from now on. It is removed when this process exits, also on
 * Ctrl-C.
 */
export function usePrivateFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-demo-'));
  process.env.XDG_STATE_HOME = folder;
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
  return folder;
}
