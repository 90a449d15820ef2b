// Writes the folders that SSL_CERT_DIR names in a pod (`addedTrustVariables` in lib/agent-env/capture-variables.ts).

import { chmodSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { addedTrustVariables, CA_FOLDER } from '../../../lib/agent-env/capture-variables.ts';
import { replaceFileSync } from '../../../lib/state-file/replace-file.ts';
import { toHashedName } from './certificates.ts';

/** The CA bundles of Debian and Alpine, and of Red Hat. A link to one resolves in the agent's own image. */
const SYSTEM_BUNDLES = ['/etc/ssl/certs/ca-certificates.crt', '/etc/pki/tls/certs/ca-bundle.crt'];

/**
 * Writes the CA into the hook folder, for both ways in which programs read SSL_CERT_DIR. OpenSSL, Go and Bun read it as
 * a list. Node and older Rust programs read it as one path, so a folder with that very name exists too.
 * @throws Error from the file system if a file cannot be written.
 */
export function writeCaFolders(hookFolder: string, ca: string): void {
  const whole = addedTrustVariables(hookFolder).SSL_CERT_DIR;
  for (const folder of [join(hookFolder, CA_FOLDER), whole]) {
    mkdirSync(folder, { recursive: true });
    // The agent may run as a different user.
    for (let each = folder; each !== hookFolder; each = dirname(each)) chmodSync(each, 0o755);
    replaceFileSync(join(folder, toHashedName(ca)), ca, { mode: 0o644 });
  }
  for (const [at, bundle] of SYSTEM_BUNDLES.entries()) {
    // Some programs skip a file whose name does not look like a hash.
    const link = join(whole, `00000000.${at}`);
    rmSync(link, { force: true });
    symlinkSync(bundle, link);
  }
}
