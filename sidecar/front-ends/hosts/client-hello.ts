// Reads the first record of a TLS connection (RFC 8446, 4.1.2), to tell gRPC and database clients from others, and to
// learn which server a client wants.

const RECORD_HEADER_BYTES = 5;
/** The offset of the session id, which follows the handshake header, the version and the random value. */
const SESSION_ID_AT = RECORD_HEADER_BYTES + 4 + 2 + 32;
const EXTENSION = { serverName: 0, alpn: 16 } as const;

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

/** Returns the server name in lower case, or undefined if the hello has none. */
export function readServerName(hello: Buffer): string | undefined {
  // The name follows the length of the list, its type, and its own length.
  return readExtension(hello, EXTENSION.serverName)?.toString('latin1', 5).toLowerCase();
}

/** Whether the hello continues in a second record, which clients do only to hide it. The first must be complete. */
export function isFragmented(hello: Buffer): boolean {
  const recordBytes = hello.readUInt16BE(3);
  return recordBytes < 4 || recordBytes < 4 + hello.readUIntBE(RECORD_HEADER_BYTES + 1, 3);
}

/** Returns the ALPN list, in which each name follows its length. Undefined if the hello has none. */
function readProtocols(hello: Buffer): Buffer | undefined {
  return readExtension(hello, EXTENSION.alpn)?.subarray(2);
}

function readExtension(hello: Buffer, type: number): Buffer | undefined {
  try {
    const ciphersAt = SESSION_ID_AT + 1 + hello.readUInt8(SESSION_ID_AT);
    const compressionAt = ciphersAt + 2 + hello.readUInt16BE(ciphersAt);
    let at = compressionAt + 1 + hello.readUInt8(compressionAt) + 2;
    while (hello.readUInt16BE(at) !== type) at += 4 + hello.readUInt16BE(at + 2);
    return hello.subarray(at + 4, at + 4 + hello.readUInt16BE(at + 2));
  } catch {
    // A read went past the end of the record, so the extension is absent.
    return undefined;
  }
}
