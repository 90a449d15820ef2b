// Has the certificates made by a process that ends. The CA's key ends with it, and `node:crypto`, which takes 4 MiB,
// stays out of a sidecar at rest.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { CaptureCertificates } from './certificates.ts';

/** The bundled certificate-process.ts. */
const PROGRAM = join(import.meta.dirname, 'certificate-process.js');

/** A process that takes longer has stalled. */
const MAX_MS = 10_000;

/** See `createCertificates`. If no process can be started, this one does the work. */
export async function certify(names: readonly string[], wallMs: number): Promise<CaptureCertificates> {
  try {
    const words = [PROGRAM, String(wallMs), ...names];
    const options = { env: {}, timeout: MAX_MS, killSignal: 'SIGKILL' } as const;
    return JSON.parse((await promisify(execFile)(process.execPath, words, options)).stdout);
  } catch {
    return (await import('./certificates.ts')).createCertificates(names, wallMs);
  }
}
