// Reads the first record of a TLS connection (RFC 8446, 4.1.2), to tell gRPC and database clients from others.

const RECORD_HEADER_BYTES = 5;
/** The offset of the session id, which follows the handshake header, the version and the random value. */
const SESSION_ID_AT = RECORD_HEADER_BYTES + 4 + 2 + 32;
const ALPN = 16;

/** Whether the whole first record has arrived. It has at most 64 KiB. */
export function isHelloComplete(bytes: Buffer): boolean {
  return bytes.length >= RECORD_HEADER_BYTES && bytes.length >= RECORD_HEADER_BYTES + bytes.readUInt16BE(3);
}

/** Whether the client offers HTTP/2 but not HTTP/1.1, as gRPC does. False if the hello is malformed. */
export function offersOnlyHttp2(hello: Buffer): boolean {
  const protocols = readProtocols(hello);
  return protocols?.includes('\x02h2') === true && !protocols.includes('\x08http/1.1');
}

/** Whether the client offers protocols, but no version of HTTP, as PostgreSQL's does. False if the hello is malformed. */
export function offersNoHttp(hello: Buffer): boolean {
  const protocols = readProtocols(hello);
  return protocols !== undefined && !protocols.includes('\x02h2') && !protocols.includes('\x08http/');
}

/** Returns the ALPN list, in which each name follows its length. Undefined if the hello has none. */
function readProtocols(hello: Buffer): Buffer | undefined {
  try {
    const ciphersAt = SESSION_ID_AT + 1 + hello.readUInt8(SESSION_ID_AT);
    const compressionAt = ciphersAt + 2 + hello.readUInt16BE(ciphersAt);
    let at = compressionAt + 1 + hello.readUInt8(compressionAt) + 2;
    while (hello.readUInt16BE(at) !== ALPN) at += 4 + hello.readUInt16BE(at + 2);
    return hello.subarray(at + 6, at + 4 + hello.readUInt16BE(at + 2));
  } catch {
    // A read went past the end of the record, so the extension is absent.
    return undefined;
  }
}
