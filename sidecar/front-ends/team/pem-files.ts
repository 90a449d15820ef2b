// Checks certificates and keys before they are passed to TLS. TLS would ignore an invalid CA file, and trust the public
// CAs instead.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { oddCharacterHint } from '../../../lib/runtime/odd-character.ts';
import { Problem } from '../../../lib/runtime/problem.ts';

/** The options of a TLS context. */
export type Pems = { readonly cert?: string; readonly key?: string; readonly ca?: string };

type Three = readonly (string | undefined)[];

/** Both tuples are ordered as certificate, key and CAs. Throws a Problem (INVALID) that names the file. */
export function toPems([certFile, keyFile, caFile]: Three, [cert, key, ca]: Three): Pems {
  if (ca !== undefined) toCertificate(ca, caFile);
  const trust = ca === undefined ? {} : { ca };
  if (cert === undefined || key === undefined) return trust;
  if (!toCertificate(cert, certFile).checkPrivateKey(toPrivateKey(key, keyFile)))
    throw new Problem(
      'INVALID',
      `${keyFile} is not the key of ${certFile}: give the two that belong together`,
    );
  try {
    createSecureContext({ cert, key });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException; // OpenSSL's errors have one.
    throw new Problem('INVALID', `${certFile} cannot be used for TLS (${code}): have it issued again`, error);
  }
  return { ...trust, cert, key };
}

/** Throws a Problem (INVALID) that names the file. */
export function toPrivateKey(text: string, file: string | undefined): KeyObject {
  try {
    return createPrivateKey(text);
  } catch (error) {
    const fix = `give a private key in PEM, without a passphrase${oddCharacterHint(text)}`;
    throw new Problem('INVALID', `${file} holds no key that can be used: ${fix}`, error);
  }
}

function toCertificate(text: string, file: string | undefined): X509Certificate {
  try {
    return new X509Certificate(text);
  } catch (error) {
    throw new Problem(
      'INVALID',
      `${file} holds no certificate: give one in PEM${oddCharacterHint(text)}`,
      error,
    );
  }
}
