// Test issuers that generate keys and sign user tokens.

import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { type JWK, type JWTHeaderParameters, SignJWT } from 'jose';
import { testClock } from '../../time/test-clock.ts';

export type TokenIssuer = {
  /** The issuer's public key, as an entry of a JSON Web Key Set. */
  readonly jwk: JWK;
  readonly publicKey: KeyObject;
  /**
   * Signs a token with these claims. Set a claim to undefined to omit it. By default, the token is alice's and expires
   * in an hour.
   */
  sign(
    claims?: Readonly<Record<string, unknown>>,
    header?: { readonly alg?: string; readonly kid?: string | undefined },
  ): Promise<string>;
};

export function createIssuer(kid: string, kind: 'ec' | 'rsa' | 'ed25519' = 'ec'): TokenIssuer {
  const { publicKey, privateKey } = generate(kind);
  const alg = { ec: 'ES256', rsa: 'RS256', ed25519: 'EdDSA' }[kind];
  return {
    jwk: { ...publicKey.export({ format: 'jwk' }), kid } as JWK, // Node exports a valid JWK.
    publicKey,
    sign: (claims = {}, header = {}) =>
      new SignJWT({ sub: 'alice', exp: Math.floor(testClock().wallMs() / 1_000) + 3_600, ...claims })
        .setProtectedHeader({ alg, kid, ...header } as JWTHeaderParameters) // An undefined `kid` is omitted.
        .sign(privateKey),
  };
}

function generate(kind: 'ec' | 'rsa' | 'ed25519'): { publicKey: KeyObject; privateKey: KeyObject } {
  if (kind === 'ec') return generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return kind === 'rsa'
    ? generateKeyPairSync('rsa', { modulusLength: 2_048 })
    : generateKeyPairSync('ed25519');
}
