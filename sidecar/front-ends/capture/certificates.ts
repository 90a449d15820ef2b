// Generates a CA and the server certificates that it signs. They are DER-encoded by hand, because an X.509 library
// would slow down each run (design/architecture.md). Python, Go, rustls, Java, Node and curl all accept this profile.

import {
  createHash,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';
import { isIP } from 'node:net';
import { DAY_MS } from '../../../core/common/time-units.ts';
import type { CaptureCertificates } from './captured.ts';

/** Apple's systems reject a server certificate that is valid for more than 825 days. */
const VALID_DAYS = 800;

/**
 * The names are split across several certificates, because a client compares every name in a certificate with every
 * name constraint of the CA. Go and rustls give up after 250,000 comparisons, and a single certificate for all hosts
 * would need more.
 */
const NAMES_PER_CERTIFICATE = 50;

type Bytes = Uint8Array | readonly number[];
type Party = { readonly name: Buffer; readonly spki: Buffer; readonly id: Buffer; readonly key: KeyObject };

const OIDS = {
  commonName: '550403',
  ecdsaWithSha256: '2a8648ce3d040302',
  subjectKeyId: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  nameConstraints: '551d1e',
  authorityKeyId: '551d23',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
} as const;

/**
 * Issues certificates for these hosts: DNS names, which may begin with `*.`, and IP addresses as a URL normalizes them.
 * The CA cannot sign anything else, because it is constrained to them and its key is discarded when this function returns.
 */
export function createCertificates(hosts: readonly string[], wallMs: number): CaptureCertificates {
  const [ca, server] = [createParty('Flyball CA'), createParty('Flyball sidecar')];
  // A client sends no server name for an IP address, so it gets the first certificate.
  const names = hosts.toSorted((a, b) => isIP(b) - isIP(a));
  const groups = Array.from({ length: Math.ceil(names.length / NAMES_PER_CERTIFICATE) }, (_, at) =>
    names.slice(at * NAMES_PER_CERTIFICATE, (at + 1) * NAMES_PER_CERTIFICATE),
  );
  const serverExtensions = [
    critical('basicConstraints', sequence()),
    critical('keyUsage', der(0x03, [7, 0b1000_0000])),
    extension('extendedKeyUsage', sequence(oid('serverAuth'))),
    extension('authorityKeyId', sequence(der(0x80, ca.id))),
  ];
  return {
    ca: issue(ca, ca, wallMs, [
      critical('basicConstraints', sequence(der(0x01, [0xff]), der(0x02, [0]))),
      critical('keyUsage', der(0x03, [1, 0b0000_0110])),
      extension('subjectKeyId', der(0x04, ca.id)),
      critical('nameConstraints', nameConstraints(names)),
    ]),
    servers: groups.map((group) => ({
      names: group,
      cert: issue(server, ca, wallMs, [
        ...serverExtensions,
        extension('subjectAltName', sequence(...group.map(altName))),
      ]),
    })),
    key: server.key.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

/**
 * Returns the file name under which OpenSSL looks up a CA from `createCertificates` in a folder. It is a hash of the
 * subject's canonical form, as `openssl x509 -hash` prints it.
 */
export function toHashedName(ca: string): string {
  const title = new X509Certificate(ca).subject.replace(/^CN=/, '');
  const digest = createHash('sha1').update(commonName(title.toLowerCase())).digest();
  return `${digest.readUInt32LE().toString(16).padStart(8, '0')}.0`;
}

function commonName(text: string): Buffer {
  return der(0x31, sequence(oid('commonName'), der(0x0c, Buffer.from(text))));
}

/** Permits only these hosts (RFC 5280, 4.2.1.10). An IP range is an address followed by its mask. */
function nameConstraints(names: readonly string[]): Buffer {
  const permitted = names.map((name) => {
    const address = addressBytes(name);
    return sequence(
      address
        ? der(
            0x87,
            address,
            address.map(() => 0xff),
          )
        : dnsName(name.replace(/^\*\./, '')),
    );
  });
  // A type of name that is not listed would be unconstrained.
  const everyAddress = [8, 32].map((bytes) => sequence(der(0x87, Buffer.alloc(bytes))));
  return sequence(der(0xa0, ...permitted), names.some(isIP) ? [] : der(0xa1, ...everyAddress));
}

function createParty(title: string): Party {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const spki = publicKey.export({ type: 'spki', format: 'der' });
  const id = createHash('sha256').update(spki).digest().subarray(0, 20);
  // OpenSSL looks up an issuer by name, so each run's CA needs a unique name in case two end up in one bundle.
  return { name: sequence(commonName(`${title} ${id.toString('hex', 0, 6)}`)), spki, id, key: privateKey };
}

/** Builds and signs a certificate (RFC 5280, 4.1). */
function issue(subject: Party, issuer: Party, wallMs: number, extensions: readonly Buffer[]): string {
  const algorithm = sequence(oid('ecdsaWithSha256'));
  const body = sequence(
    der(0xa0, der(0x02, [2])),
    der(0x02, [0x40], randomBytes(15)),
    algorithm,
    issuer.name,
    sequence(time(wallMs - DAY_MS), time(wallMs + VALID_DAYS * DAY_MS)),
    subject.name,
    subject.spki,
    der(0xa3, sequence(...extensions)),
  );
  const signed = sequence(body, algorithm, der(0x03, [0], sign('sha256', body, issuer.key)));
  const lines = signed.toString('base64').replaceAll(/.{1,64}/g, '$&\n');
  return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
}

/** Encodes a time as UTCTime through 2049, and as GeneralizedTime after that. */
function time(wallMs: number): Buffer {
  const digits = `${new Date(wallMs).toISOString().replaceAll(/\D/g, '').slice(0, 14)}Z`;
  return digits < '2050' ? der(0x17, Buffer.from(digits.slice(2))) : der(0x18, Buffer.from(digits));
}

function extension(name: keyof typeof OIDS, value: Buffer): Buffer {
  return sequence(oid(name), der(0x04, value));
}

function critical(name: keyof typeof OIDS, value: Buffer): Buffer {
  return sequence(oid(name), der(0x01, [0xff]), der(0x04, value));
}

function oid(name: keyof typeof OIDS): Buffer {
  return der(0x06, Buffer.from(OIDS[name], 'hex'));
}

function altName(name: string): Buffer {
  const address = addressBytes(name);
  return address ? der(0x87, address) : dnsName(name);
}

/** Returns the bytes of an IP address, or undefined for a DNS name. */
function addressBytes(name: string): Bytes | undefined {
  if (isIP(name) === 0) return undefined;
  if (isIP(name) === 4) return name.split('.').map(Number);
  const [head = '', tail = ''] = name
    .split('::')
    .map((part) => part.replaceAll(/(\w+):?/g, (_, group) => group.padStart(4, '0')));
  return Buffer.from(head.padEnd(32 - tail.length, '0') + tail, 'hex');
}

function dnsName(name: string): Buffer {
  return der(0x82, Buffer.from(name));
}

function sequence(...parts: readonly Bytes[]): Buffer {
  return der(0x30, ...parts);
}

/** Encodes one DER value as tag, length and content (X.690, 8.1). */
function der(tag: number, ...parts: readonly Bytes[]): Buffer {
  const content = Buffer.concat(
    parts.map((part) => (part instanceof Uint8Array ? part : Uint8Array.from(part))),
  );
  const digits: number[] = [];
  for (let rest = content.length; rest > 0; rest >>= 8) digits.unshift(rest & 0xff);
  const length = content.length < 0x80 ? [content.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Uint8Array.from([tag, ...length]), content]);
}
