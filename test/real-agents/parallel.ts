// Runs the rows of a table side by side. Their trials mostly wait, but most use fixed addresses, so each row needs a
// network namespace of its own.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';

const COMMAND = [
  join(import.meta.dirname, '../cli/capture/namespace.ts'),
  process.execPath,
  join(import.meta.dirname, 'main.ts'),
];

/** Runs main.ts for each of these clients, one per core, and sets this process's exit code if any fails. */
export async function runRowsInParallel(
  table: string,
  clients: readonly { readonly name: string }[],
): Promise<void> {
  // The workers share one iterator, so each client runs once.
  const queue = clients.values();
  const work = async (): Promise<void> => {
    for (const { name } of queue) {
      const env = { ...process.env, TABLE: table, ROW: name };
      const [status] = await once(spawn(process.execPath, COMMAND, { env, stdio: 'inherit' }), 'exit');
      if (status !== 0) process.exitCode = 1;
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
}
