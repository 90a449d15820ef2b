// Converts between PEM certificates and Java's trust stores. Java cannot load trusted roots from a PEM file.

const JKS_MAGIC = 0xfeed_feed;
const JKS_VERSION = 2;
const TRUSTED_CERTIFICATE = 2;

/** The integrity check at the end of a JKS file. Java verifies it only if it is given a password. */
const DIGEST_BYTES = 20;

/** A DER sequence with a length of two bytes. */
const SEQUENCE = Buffer.from([0x30, 0x82]);

/** A JKS trust store with these certificates. It must be opened without a password. */
export function toKeyStore(certificates: readonly string[]): Buffer {
  const entries = certificates.flatMap((pem, at) => {
    const der = Buffer.from(pem.replaceAll(/-----[A-Z ]+-----/g, ''), 'base64');
    const created = Buffer.alloc(8);
    return [int32(TRUSTED_CERTIFICATE), utf(`ca-${at}`), created, utf('X.509'), int32(der.length), der];
  });
  const head = [JKS_MAGIC, JKS_VERSION, certificates.length].map(int32);
  return Buffer.concat([...head, ...entries, Buffer.alloc(DIGEST_BYTES)]);
}

/**
 * Extracts the certificates from a trust store, in PEM. JKS and unencrypted PKCS #12 both store certificates as plain
 * DER, so they can be found by their first bytes. An encrypted store yields no certificates.
 */
export function fromKeyStore(store: Buffer): string[] {
  const found: string[] = [];
  for (let at = store.indexOf(SEQUENCE); at >= 0;) {
    const length = certificateLengthAt(store, at);
    if (length > 0) {
      const lines = store.toString('base64', at, at + length).replaceAll(/.{1,64}/g, '$&\n');
      found.push(`-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----`);
    }
    at = store.indexOf(SEQUENCE, at + Math.max(length, 1));
  }
  return found;
}

/**
 * The length of the certificate at this offset, or 0 if there is none. A certificate is a nested DER sequence that
 * starts with a version or serial number.
 */
function certificateLengthAt(store: Buffer, at: number): number {
  const head = store.toString('hex', at, at + 12);
  if (!/^3082....30(?:82....|81..)(?:a0030201|02)/.test(head)) return 0;
  const length = 4 + store.readUInt16BE(at + 2);
  return at + length <= store.length ? length : 0;
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** A short ASCII string, as `DataOutput.writeUTF` writes it. */
function utf(text: string): Buffer {
  return Buffer.concat([Buffer.from([0, text.length]), Buffer.from(text)]);
}
