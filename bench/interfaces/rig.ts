// The mock providers of the benchmark `interfaces`.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DAY_MS } from '../../core/common/time-units.ts';
import { createAuthority, issue } from '../../operator/kube/certificates/certificate-authority.ts';
import { temporaryFolder } from '../checkout.ts';
import { LOAD_CORE, startPinned } from '../pinned-process.ts';

/** A reserved name. Only the mock's corporate proxy can reach it. */
export const PROXIED_HOST = 'provider.test';

export type Rig = AsyncDisposable & {
  /** The origin of the provider without TLS, which is also the corporate proxy and the collector. */
  readonly origin: string;
  readonly tlsOrigin: string;
  /** The CA certificate for `tlsOrigin`. */
  readonly caFile: string;
};

export async function startRig(): Promise<Rig> {
  const folder = temporaryFolder();
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const authority = await createAuthority(DAY_MS, Date.now());
  const { cert, key } = await issue(
    authority,
    { names: ['127.0.0.1', PROXIED_HOST], lastsMs: DAY_MS },
    Date.now(),
  );
  const start = (...files: string[]) =>
    startPinned(LOAD_CORE, [process.execPath, join(import.meta.dirname, 'provider.ts'), ...files]);
  const [plain, secure] = [await start(), await start(write('tls.crt', cert), write('tls.key', key))];
  return {
    origin: plain.firstLine,
    tlsOrigin: secure.firstLine.replace('http:', 'https:'),
    caFile: write('ca.crt', authority.cert),
    [Symbol.asyncDispose]: async () => void (await Promise.all([plain.stop(), secure.stop()])),
  };
}
