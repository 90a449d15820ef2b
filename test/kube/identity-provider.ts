// An OpenID provider for a test's API server: its keys, and ID tokens.

import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { createCertificate } from '../certificate.ts';
import { createFolder } from '../folder.ts';

export type IdentityProvider = {
  /** With them an API server believes it. */
  readonly flags: readonly string[];
  /** Good for an hour, unless `claims` say otherwise. */
  tokenOf(email: string, claims?: object): string;
  stop(): void;
};

const CLIENT = 'kubernetes';

export async function startIdentityProvider(): Promise<IdentityProvider> {
  const folder = createFolder();
  const { certFile, keyFile } = createCertificate(folder, 'provider', 'IP:127.0.0.1');
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  const server = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (_, response) => {
    // One answer serves as the discovery document and as the keys.
    const keys = [publicKey.export({ format: 'jwk' })];
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ issuer, jwks_uri: `${issuer}/keys`, keys }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const encode = (part: object): string => Buffer.from(JSON.stringify(part)).toString('base64url');
  return {
    flags: [
      ...['--oidc-issuer-url', issuer, '--oidc-client-id', CLIENT, '--oidc-ca-file', certFile],
      ...['--oidc-username-claim', 'email', '--oidc-groups-claim', 'groups'],
    ],
    tokenOf: (email, claims = {}) => {
      const exp = Math.floor(Date.now() / 1_000) + 3_600;
      const signed = `${encode({ alg: 'RS256' })}.${encode({ iss: issuer, aud: CLIENT, email, exp, ...claims })}`;
      return `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
    },
    stop: () => {
      server.close().closeAllConnections();
      folder.remove();
    },
  };
}
