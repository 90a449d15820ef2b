// Tells HTTP and TLS from other protocols, such as those of databases, by the first bytes that a client sends.

export type WireProtocol = 'http' | 'tls' | 'other';

/** Proxies accept Kerberos tickets of up to 48 KiB in a header. */
export const MAX_INITIAL_BYTES = 64 * 1_024;

/**
 * The timeout for a connection's first bytes. It is long because a client may connect well before it sends anything.
 */
export const INITIAL_BYTES_TIMEOUT_MS = 65_000;

/** A handshake record of TLS 1.0 or later (RFC 8446, 5.1). */
const TLS_STARTS = ['\x16\x03\x01', '\x16\x03\x02', '\x16\x03\x03'];

/** A method (RFC 9110, 9.1) and the blank after it, or the beginning of one. */
const METHOD = /^(?:[\w!#$%&'*+.^`|~-]+(?:[ \t]|$)|$)/;

/** A request line ends with a version, except in HTTP/0.9. */
const REQUEST_LINES = [/\sHTTP\/\d/i, /^GET\s+\//];

/**
 * Returns the protocol, or undefined if more bytes are needed. Anything that a lenient server could read as a request
 * is `http`, even if it is malformed, because other protocols are not governed.
 */
export function detectProtocol(bytes: Buffer): WireProtocol | undefined {
  const text = bytes.toString('latin1');
  if (TLS_STARTS.some((start) => text.startsWith(start))) return 'tls';
  if (TLS_STARTS.some((start) => start.startsWith(text))) return undefined;
  const start = text.trimStart();
  if (!METHOD.test(start)) return 'other';
  const end = start.indexOf('\n');
  if (end < 0) return bytes.length > MAX_INITIAL_BYTES ? 'http' : undefined;
  const line = start.slice(0, end);
  return REQUEST_LINES.some((pattern) => pattern.test(line)) ? 'http' : 'other';
}
