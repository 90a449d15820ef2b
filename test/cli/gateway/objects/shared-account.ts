// A gateway that lends the key of one account to ann and ben.

import { generateKeyPairSync } from 'node:crypto';
import { SignJWT } from 'jose';
import { createFolder } from '../../../folder.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { startServe } from '../../flyball.ts';
import { ACCOUNT_KEY, startAccount } from './account.ts';

export type SharedAccount = Awaited<ReturnType<typeof startSharedAccount>>;

/** `upstreams` maps each name to its --upstream value, in which `URL` stands for the account. All get the key,
 * in the form that a name such as `git:basic:bot` states. */
export async function startSharedAccount(
  upstreams: Record<string, string>,
  flags: readonly string[] = [],
  namesState = true,
) {
  const account = await startAccount();
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const folder = createFolder({
    'policy.yaml': policyOf(['{name: all, unit: Requests, budget: {limit: 100000, period: Total}}']),
    'keys.pem': publicKey.export({ type: 'spki', format: 'pem' }),
    key: ACCOUNT_KEY,
  });
  const words = [
    ...['--user-keys', folder.pathOf('keys.pem')],
    ...[
      '--listen',
      '127.0.0.1:0',
      '--plain-http',
      ...(namesState ? ['--state', folder.pathOf('state')] : []),
    ],
    ...Object.entries(upstreams).flatMap(([name, value]) => [
      '--upstream',
      `${name.replace(/:.*/, '')}=${value.replace('URL', account.url)}`,
    ]),
  ];
  const keys = Object.keys(upstreams).map((name) => `${name}=${folder.pathOf('key')}`);
  const serve = async (more: readonly string[]) => {
    const alone = more.includes('--control')
      ? []
      : ['--policies', folder.pathOf('policy.yaml'), '--page-port', 'off'];
    const server = await startServe([...alone, ...words, ...more], {
      FLYBALL_PROVIDER_KEYS: keys.join(),
      ...(!namesState && { XDG_STATE_HOME: folder.pathOf('default') }),
    });
    const [, url = ''] = /can connect at (\S+)/.exec(await server.said('TOKEN COMMAND')) ?? [];
    return { server, url };
  };
  const stop = async () => {
    shared.server.process.kill('SIGKILL');
    await shared.server.finished;
  };
  const tokenOf = (sub: string, claims = {}) =>
    new SignJWT({ sub, ...claims })
      .setProtectedHeader({ alg: 'EdDSA' })
      .setExpirationTime('1h')
      .sign(privateKey);
  const shared = {
    ...(await serve(flags)),
    account,
    folder,
    tokenOf,
    ann: await tokenOf('ann'),
    ben: await tokenOf('ben'),
    /** Sends `METHOD /path` with a token as its key. An object is sent as JSON. */
    send: async (
      token: string,
      route: string,
      body?: object | string,
      headers: Record<string, string> = {},
    ) => {
      const [method = '', path] = route.split(' ');
      const isRaw =
        body === undefined || typeof body === 'string' || body instanceof FormData || Buffer.isBuffer(body);
      const response = await fetch(shared.url + path, {
        method,
        headers: {
          authorization: `Bearer ${token}`,
          ...(!(body instanceof FormData) && { 'content-type': 'application/json' }),
          ...headers,
        },
        body: (isRaw ? body : JSON.stringify(body)) as RequestInit['body'] & {},
      });
      const text = await response.text();
      const reason = response.headers.get('flyball-reason');
      return {
        status: response.status,
        headers: response.headers,
        reason,
        text,
        json: () => JSON.parse(text),
      };
    },
    restart: async (more: readonly string[] = flags) => {
      await stop();
      Object.assign(shared, await serve(more));
    },
    close: async () => {
      await stop();
      account.close();
      folder.remove();
    },
  };
  return shared;
}
