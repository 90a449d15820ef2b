// Certificates for tests.

import { DAY_MS } from '../core/common/time-units.ts';
import 'reflect-metadata'; // @peculiar/x509 requires this import to come first.
import { KeyObject, webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { createFolder, type Folder } from './folder.ts';

/** Paths of PEM files. */
export type Certificate = { readonly certFile: string; readonly keyFile: string };

/** Signs certificates, by default for this machine. */
export type Authority = Certificate & {
  issue(name: string, subject?: string): Promise<Certificate>;
  remove(): void;
};

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const { digitalSignature, keyCertSign } = x509.KeyUsageFlags;
const LOOPBACK = 'IP:127.0.0.1,DNS:localhost';

type Signer = { readonly name: string; readonly keys: webcrypto.CryptoKeyPair };

/** Creates a self-signed certificate. The subject uses openssl syntax: `DNS:localhost`, `IP:127.0.0.1`. */
export async function createCertificate(folder: Folder, name: string, subject: string): Promise<Certificate> {
  const own = await createSigner(name);
  return writeCertificate(folder, own, subject, own);
}

export async function createAuthority(): Promise<Authority> {
  const folder = createFolder();
  const signer = await createSigner('authority');
  return {
    ...(await writeCertificate(folder, signer, LOOPBACK, signer)),
    issue: async (name, subject = LOOPBACK) =>
      writeCertificate(folder, await createSigner(name), subject, signer),
    remove: () => folder.remove(),
  };
}

async function createSigner(name: string): Promise<Signer> {
  return { name, keys: await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']) };
}

async function writeCertificate(
  folder: Folder,
  { name, keys }: Signer,
  subject: string,
  issuer: Signer,
): Promise<Certificate> {
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: [{ CN: [issuer.name] }],
    notAfter: new Date(Date.now() + DAY_MS),
    publicKey: keys.publicKey,
    signingKey: issuer.keys.privateKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(keys === issuer.keys, undefined, true),
      // Python rejects a CA without this extension.
      new x509.KeyUsagesExtension(digitalSignature | (keys === issuer.keys ? keyCertSign : 0), true),
      new x509.SubjectAlternativeNameExtension(subject.split(',').map(toGeneralName)),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.keys.publicKey),
    ],
  });
  folder.write(`${name}.pem`, `${certificate.toString('pem')}\n`);
  // kube-apiserver accepts an EC service account key only in this format.
  folder.write(`${name}-key.pem`, KeyObject.from(keys.privateKey).export({ type: 'sec1', format: 'pem' }));
  return { certFile: folder.pathOf(`${name}.pem`), keyFile: folder.pathOf(`${name}-key.pem`) };
}

function toGeneralName(entry: string): x509.JsonGeneralName {
  const value = entry.slice(entry.indexOf(':') + 1);
  if (entry.startsWith('IP:')) return { type: 'ip', value };
  return { type: entry.startsWith('URI:') ? 'url' : 'dns', value };
}
