// Generates a TLS certificate for an upstream on this machine. Needs openssl.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

const NEW_CERTIFICATE =
  'req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1,DNS:localhost';

/** Writes the certificate and its key to `directory`. */
export function writeLocalhostCertificate(directory: string): { certificateFile: string; keyFile: string } {
  const tls = { certificateFile: join(directory, 'certificate.pem'), keyFile: join(directory, 'key.pem') };
  const files = ['-out', tls.certificateFile, '-keyout', tls.keyFile];
  execFileSync('openssl', [...NEW_CERTIFICATE.split(' '), ...files], { stdio: 'pipe' });
  return tls;
}
