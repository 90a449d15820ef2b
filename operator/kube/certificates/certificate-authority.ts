// Creates CAs and signs the certificates of the control plane, so that users need not supply any.

import { attempt } from '../../../core/common/attempt.ts';
import 'reflect-metadata'; // @peculiar/x509 requires this import to come first.
import { createPrivateKey, webcrypto, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';

/** A PEM-encoded certificate and private key. */
export type KeyPair = { readonly cert: string; readonly key: string };

/** The DNS names and IP addresses that a server certificate covers. */
export type CertificateSubject = { readonly names: readonly string[]; readonly lastsMs: number };

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

/** Certificates are backdated by this much, for machines whose clock is behind. */
const CLOCK_SKEW_MS = 300_000;

/** A certificate is renewed after this fraction of its lifetime. */
const RENEWAL_SHARE = 2 / 3;

/** Creates a self-signed CA. */
export async function createAuthority(lastsMs: number, wallMs: number): Promise<KeyPair> {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    name: 'CN=flyball',
    ...toTerm(lastsMs, wallMs),
    keys,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.digitalSignature, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: cert.toString('pem'), key: await toPem(keys.privateKey) };
}

/** Issues a server or client certificate with a new private key. */
export async function issue(
  authority: KeyPair,
  { names, lastsMs }: CertificateSubject,
  wallMs: number,
): Promise<KeyPair> {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const signer = new x509.X509Certificate(authority.cert);
  const [pkcs8] = x509.PemConverter.decode(authority.key);
  const signingKey = await webcrypto.subtle.importKey('pkcs8', pkcs8 as ArrayBuffer, ALGORITHM, false, [
    'sign',
  ]);
  const cert = await x509.X509CertificateGenerator.create({
    subject: 'CN=flyball control plane',
    issuer: signer.subject,
    ...toTerm(lastsMs, wallMs),
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
      ),
      await x509.AuthorityKeyIdentifierExtension.create(signer),
    ],
  });
  return { cert: cert.toString('pem'), key: await toPem(keys.privateKey) };
}

/** When the certificate was created and when it expires, by the wall clock. */
export function termOf({ cert }: KeyPair): { readonly madeMs: number; readonly untilMs: number } {
  const { validFrom, validTo } = new X509Certificate(cert);
  return { madeMs: Date.parse(validFrom) + CLOCK_SKEW_MS, untilMs: Date.parse(validTo) };
}

/** True if the certificate is due for renewal. */
export function isDue(pair: KeyPair, wallMs: number): boolean {
  const { madeMs, untilMs } = termOf(pair);
  return wallMs > madeMs + RENEWAL_SHARE * (untilMs - madeMs);
}

/** True if the key matches the certificate. Stored pairs may have been damaged. */
export function isKeyPair({ cert, key }: KeyPair): boolean {
  return attempt(() => new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) ?? false;
}

/** True if this CA has signed the certificate. */
export function isSigned({ cert }: KeyPair, authority: KeyPair): boolean {
  return new X509Certificate(cert).verify(new X509Certificate(authority.cert).publicKey);
}

function toTerm(lastsMs: number, wallMs: number): { readonly notBefore: Date; readonly notAfter: Date } {
  return { notBefore: new Date(wallMs - CLOCK_SKEW_MS), notAfter: new Date(wallMs + lastsMs) };
}

async function toPem(key: webcrypto.CryptoKey): Promise<string> {
  return x509.PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', key), 'PRIVATE KEY');
}
