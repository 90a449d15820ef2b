// An OpenID provider for a test's API server: its keys, and ID tokens.

import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { createCertificate } from '../../../certificate.ts';
import { createFolder } from '../../../folder.ts';

export type IdentityProvider = {
  /** The flags that make an API server trust this provider. */
  readonly flags: readonly string[];
  /** Issues a token that is valid for an hour, unless `claims` overrides that. */
  tokenOf(email: string, claims?: object): string;
  /**
   * `config` of a kubeconfig's auth provider whose ID token has expired. Each refresh token works once, and returns a
   * token valid for `lastsS`.
   */
  loginOf(email: string, lastsS: number): Readonly<Record<string, string>>;
  stop(): void;
};

const CLIENT = 'kubernetes';
const SECRET = 'secret-of-the-client';

type Login = { readonly email: string; readonly lastsS: number };

const nowS = (): number => Math.floor(Date.now() / 1_000);

export async function startIdentityProvider(): Promise<IdentityProvider> {
  const folder = createFolder();
  const { certFile, keyFile } = await createCertificate(folder, 'provider', 'IP:127.0.0.1');
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  /** Keyed by refresh token. */
  const logins = new Map<string, Login>();
  const remember = (login: Login): string => {
    const token = randomUUID();
    logins.set(token, login);
    return token;
  };
  const refresh = async (request: IncomingMessage): Promise<object> => {
    const form = new URLSearchParams(await text(request));
    const token = form.get('refresh_token') ?? '';
    const login = logins.get(token);
    if (request.headers.authorization !== `Basic ${btoa(`${CLIENT}:${SECRET}`)}`)
      return { error: 'invalid_client' };
    if (login === undefined || form.get('grant_type') !== 'refresh_token') return { error: 'invalid_grant' };
    logins.delete(token);
    return { id_token: tokenOf(login.email, { exp: nowS() + login.lastsS }), refresh_token: remember(login) };
  };
  const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const server = createServer(tls, async (request, response) => {
    // One response serves as the discovery document and as the keys.
    const keys = [publicKey.export({ format: 'jwk' })];
    const discovery = { issuer, jwks_uri: `${issuer}/keys`, token_endpoint: `${issuer}/token`, keys };
    const answer = request.method === 'POST' ? await refresh(request) : discovery;
    response.writeHead('error' in answer ? 400 : 200, { 'content-type': 'application/json' });
    response.end(JSON.stringify(answer));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const encode = (part: object): string => Buffer.from(JSON.stringify(part)).toString('base64url');
  const tokenOf = (email: string, claims = {}): string => {
    const signed = `${encode({ alg: 'RS256' })}.${encode({ iss: issuer, aud: CLIENT, email, exp: nowS() + 3_600, ...claims })}`;
    return `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
  };
  return {
    flags: [
      ...['--oidc-issuer-url', issuer, '--oidc-client-id', CLIENT, '--oidc-ca-file', certFile],
      ...['--oidc-username-claim', 'email', '--oidc-groups-claim', 'groups'],
    ],
    tokenOf,
    loginOf: (email, lastsS) => ({
      'idp-issuer-url': issuer,
      'idp-certificate-authority': certFile,
      'client-id': CLIENT,
      'client-secret': SECRET,
      'id-token': tokenOf(email, { exp: nowS() - 60 }),
      'refresh-token': remember({ email, lastsS }),
    }),
    stop: () => {
      server.close().closeAllConnections();
      folder.remove();
    },
  };
}
