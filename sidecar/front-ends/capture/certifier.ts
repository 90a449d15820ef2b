// Has the certificates made by a process that ends. The CA's key ends with it, and `node:crypto`, which takes 4 MiB,
// stays out of a sidecar at rest.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { CaptureWish } from './captured.ts';

/** The bundled certificate-process.ts. */
const PROGRAM = join(import.meta.dirname, 'certificate-process.js');

/** A process that takes longer has stalled. */
const MAX_MS = 60_000;

/** `certify` may be called once. `cancel` ends the process if it was not. */
export type Certifier = Pick<CaptureWish, 'certify'> & { cancel(): void };

/** Starts the process now, so that it is ready when the names are known. If it fails, this one does the work. */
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
