// Generates the certificates in a short-lived child process. The CA key is destroyed when it exits, and an idle sidecar
// avoids loading `node:crypto` (4 MiB).

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { CaptureOptions } from './captured.ts';

/** The bundled certificate-process.ts. */
const PROGRAM = join(import.meta.dirname, 'certificate-process.js');

/** Timeout after which the child process is considered stuck. */
const MAX_MS = 60_000;

/** Generates certificates in a child process. Either call `certify` once, or call `cancel` to terminate the process. */
export type Certifier = Pick<CaptureOptions, 'certify'> & { cancel(): void };

/**
 * Starts the process now, so that it is ready when the names are known. If it fails, certificates are generated
 * in-process.
 */
export function startCertifier(): Certifier {
  const options = { env: {}, timeout: MAX_MS, killSignal: 'SIGKILL' } as const;
  const ended = promisify(execFile)(process.execPath, [PROGRAM], options);
  const made = ended.then(({ stdout }) => JSON.parse(stdout)).catch(() => undefined);
  return {
    certify: async (names) => {
      ended.child.stdin?.on('error', () => undefined).end(JSON.stringify(names));
      return (await made) ?? (await import('./certificates.ts')).createCertificates(names, Date.now());
    },
    cancel: () => void ended.child.kill('SIGKILL'),
  };
}
