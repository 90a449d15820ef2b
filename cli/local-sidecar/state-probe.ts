// Probes the state folder before a sidecar opens it. The sidecar reads it synchronously, so an unresponsive folder
// would silently hang the process.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { createClock } from '../../lib/runtime/clock.ts';
import { within } from '../../lib/runtime/wait.ts';
import { EXIT } from '../command/command.ts';

/** The probe timeout, which is long enough for a network folder to be mounted on first use. */
const PROBE_TIMEOUT_MS = 10_000;

const FIX = 'pass a different --state DIR or --state none';

/**
 * Resolves to an error message if using the folder would hang. A missing or unreadable folder is not an error here. If
 * the folder is unresponsive, the process exits with `EXIT.failed` after the caller prints the message.
 */
export async function probeStateFolder(folder: string | undefined): Promise<string | undefined> {
  if (folder === undefined) return undefined;
  const reading = readdir(folder, { withFileTypes: true }).catch(() => []);
  const entries = await within(createClock(), PROBE_TIMEOUT_MS, reading);
  if (entries === undefined) {
    setImmediate(forceExit);
    return `the state folder ${folder} did not respond within ${PROBE_TIMEOUT_MS / 1_000} s; fix its mount, or ${FIX}`;
  }
  const pipe = entries.find((entry) => entry.isFIFO() && /\.(?:db|jsonl?)$/.test(entry.name));
  return pipe && `${join(folder, pipe.name)} is a pipe, not a file; remove it, or ${FIX}`;
}

/** Forces the process to exit. A normal Node exit would wait for the thread that is blocked on the folder. */
function forceExit(): void {
  process.execve?.(process.execPath, [process.execPath, '--eval', `process.exit(${EXIT.failed})`], {});
}
