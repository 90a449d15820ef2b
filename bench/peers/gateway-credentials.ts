// The certificate and the tokens of a gateway in a benchmark.

import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SignJWT } from 'jose';

export type GatewayCredentials = {
  /** The flags of `flyball serve --listen`. */
  readonly flags: readonly string[];
  readonly ca: Buffer;
  sign(user: string): Promise<string>;
};

const CERTIFY =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE -keyout tls.key -out tls.crt';

/** Writes the files into `folder`. */
export function createCredentials(folder: string): GatewayCredentials {
  execFileSync('openssl', CERTIFY.split(' '), { cwd: folder, stdio: 'ignore' });
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  writeFileSync(join(folder, 'users.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
  const files = { '--tls-cert': 'tls.crt', '--tls-key': 'tls.key', '--user-keys': 'users.pem' };
  return {
    flags: Object.entries(files).flatMap(([flag, name]) => [flag, join(folder, name)]),
    ca: readFileSync(join(folder, 'tls.crt')),
    sign: (sub) =>
      new SignJWT({ sub }).setProtectedHeader({ alg: 'EdDSA' }).setExpirationTime('1h').sign(privateKey),
  };
}
