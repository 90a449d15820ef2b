// The identity provider of all scenarios.

import { generateKeyPairSync, sign } from 'node:crypto';
import { type Call, START_MS } from './model.ts';

const { publicKey, privateKey } = generateKeyPairSync('ed25519');

export const USER_KEY = publicKey.export({ format: 'pem', type: 'spki' });

/** The header with the token of a call that has a claim. Equal calls get the same token. */
export function tokenHeaderOf({ user, claim }: Call): Record<string, string> {
  if (claim === undefined) return {};
  const text = [{ alg: 'EdDSA' }, { sub: user, group: claim, exp: START_MS / 1_000 + 86_400 }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return {
    'flyball-user-token': `${text}.${sign(null, Buffer.from(text), privateKey).toString('base64url')}`,
  };
}
