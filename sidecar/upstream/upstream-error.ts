// Turns the errors of sockets, TLS, the connection pool and undici into a denial that explains the cause and the fix.

import type { Denial, Reason } from '../../core/denial/denial.ts';
import { MAX_HEAD_BYTES } from '../../lib/runtime/head-size.ts';
import { isUntrustedCertificate } from '../../lib/runtime/outbound/untrusted.ts';

type Cause = { readonly reason: Reason; readonly detail: string };

const DNS = 'The name of the upstream cannot be resolved: check its address, and the DNS of this machine.';
const NO_ROUTE = 'There is no way to the address of the upstream from this machine.';
const SLOW = 'The upstream did not accept a connection in time (--connect-timeout).';
const UNTRUSTED =
  'The certificate of the upstream is not trusted here: name the CA that signed it with --upstream-ca, in a pod with the annotation flyball.dev/upstream-ca.';
const NO_TLS = 'The upstream speaks no TLS that we know: its address may have to begin with http://.';
const PROXY = 'The proxy did not connect to the upstream: check HTTPS_PROXY, HTTP_PROXY and NO_PROXY.';
const PROXY_LOGIN =
  'The proxy on the way to the upstream wants a user name and a password (407): write them into HTTPS_PROXY or HTTP_PROXY, as http://USER:PASSWORD@HOST:PORT.';

const TOO_LARGE = `The headers of the upstream's answer are larger than ${MAX_HEAD_BYTES} bytes`;

/** Descriptions of invalid responses, by error code. undici has no header size option for SOCKS proxies. */
const BROKEN: Readonly<Record<string, string>> = {
  MALFORMED_RESPONSE: 'The upstream answered with something that is no HTTP/1.1.',
  HEAD_TOO_LARGE: `${TOO_LARGE}.`,
  UND_ERR_HEADERS_OVERFLOW: `${TOO_LARGE}, or 16384 behind a SOCKS proxy.`,
};

/** Errors that guarantee that nothing was sent, by error code. */
const UNREACHABLE: Readonly<Record<string, string>> = {
  ENOTFOUND: DNS,
  EAI_AGAIN: DNS,
  ECONNREFUSED: 'The upstream refuses connections: nothing listens at its address.',
  EHOSTUNREACH: NO_ROUTE,
  ENETUNREACH: NO_ROUTE,
  ETIMEDOUT: SLOW,
  CONNECT_TIMEOUT: SLOW,
  UND_ERR_CONNECT_TIMEOUT: SLOW,
  CERT_HAS_EXPIRED: 'The certificate of the upstream has expired: renew it there.',
  ERR_TLS_CERT_ALTNAME_INVALID:
    'The certificate of the upstream is for another host name: use a name that it has in the address.',
  EPROTO: NO_TLS,
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: NO_TLS,
  ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL: 'The upstream does not accept HTTP/1.1: enable it there.',
  UND_ERR_PRX_CONN: PROXY,
  UND_ERR_PRX_TLS: PROXY,
};

/** OpenSSL's other codes for a rejected certificate chain. */
const BAD_CERTIFICATE = /^(?:\w*CERT\w*|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED|UNSPECIFIED)$/;

/** An error for a call that was never sent. Its message is shown to the caller. */
export class UnsentError extends Error {}

/** The denial for an upstream error. The reason is UPSTREAM_UNREACHABLE only if the request was certainly not sent. */
export function upstreamFailed(error: unknown, wasSent: boolean): Denial {
  return { class: 'UPSTREAM_FAILED', ...causeOf(error, wasSent), waitMs: 0, violations: [] };
}

function describeUnreachable(code: string, message: string): string {
  const known = isUntrustedCertificate({ code }) ? UNTRUSTED : UNREACHABLE[code];
  if (known !== undefined) return known;
  if (BAD_CERTIFICATE.test(code))
    return `The certificate of the upstream is not valid (${code}): check it with openssl verify, and the clock of this machine.`;
  const [, status] = /^Proxy .*\((4\d\d)\)/.exec(message) ?? [];
  if (status !== undefined)
    return `The proxy in HTTPS_PROXY or HTTP_PROXY denies connections to the upstream (${status}): ask its owner to allow that host, or list the host in NO_PROXY.`;
  return message.startsWith('Proxy ') ? PROXY : 'No connection to the upstream could be made.';
}

function causeOf(error: unknown, wasSent: boolean): Cause {
  if (error instanceof UnsentError) return { reason: 'UPSTREAM_UNREACHABLE', detail: error.message };
  const { code: given, message: text } = (error ?? {}) as {
    readonly code?: unknown;
    readonly message?: unknown;
  };
  const [code, message] = [String(given), String(text)];
  // undici has no error code for a proxy's response, only this message.
  if (/^Proxy .*\(407\)/.test(message)) return { reason: 'UPSTREAM_UNREACHABLE', detail: PROXY_LOGIN };
  if (code === 'RESPONSE_TIMEOUT' || code === 'UND_ERR_HEADERS_TIMEOUT' || code === 'UND_ERR_BODY_TIMEOUT')
    return { reason: 'UPSTREAM_TIMEOUT', detail: 'The upstream did not answer in time.' };
  if (!wasSent) return { reason: 'UPSTREAM_UNREACHABLE', detail: describeUnreachable(code, message) };
  const broken = BROKEN[code.startsWith('HPE_') ? 'MALFORMED_RESPONSE' : code];
  return { reason: 'UPSTREAM_BROKEN', detail: broken ?? 'The upstream broke off before it answered.' };
}
