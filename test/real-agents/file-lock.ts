// Lets the processes that run a table's rows share its files.

import { mkdirSync, rmdirSync } from 'node:fs';
import { until } from '../sidecar/until.ts';

/** Runs `action` while no other process does so for this file. The lock is held by the process that creates a folder. */
export async function withFileLock(file: URL, action: () => void): Promise<void> {
  const folder = new URL(`${file}.lock`);
  await until(
    () => mkdirSync(folder, { recursive: true }),
    (created) => created !== undefined,
  );
  try {
    action();
  } finally {
    rmdirSync(folder);
  }
}
