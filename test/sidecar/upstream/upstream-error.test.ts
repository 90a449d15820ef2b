import { describe, expect, it } from 'vitest';
import { upstreamFailed } from '../../../sidecar/upstream/upstream-error.ts';

function failure(fields: object): Error {
  return Object.assign(new Error('SECRET of the system'), fields);
}

describe('a failure to get an upstream response', () => {
  it.each([
    ['an unknown host name', { code: 'ENOTFOUND' }, 'UPSTREAM_UNREACHABLE', 'Failed to resolve'],
    ['a closed port', { code: 'ECONNREFUSED' }, 'UPSTREAM_UNREACHABLE', 'nothing is listening'],
    ['a slow connection', { code: 'UND_ERR_CONNECT_TIMEOUT' }, 'UPSTREAM_UNREACHABLE', '--connect-timeout'],
    ['a private CA', { code: 'SELF_SIGNED_CERT_IN_CHAIN' }, 'UPSTREAM_UNREACHABLE', '--upstream-ca'],
    ['an expired certificate', { code: 'CERT_HAS_EXPIRED' }, 'UPSTREAM_UNREACHABLE', 'expired'],
    [
      'a certificate that is not yet valid',
      { code: 'CERT_NOT_YET_VALID' },
      'UPSTREAM_UNREACHABLE',
      'certificate',
    ],
    ['an invalid CA certificate', { code: 'INVALID_PURPOSE' }, 'UPSTREAM_UNREACHABLE', 'certificate'],
    ['no TLS', { code: 'EPROTO' }, 'UPSTREAM_UNREACHABLE', 'http://'],
    [
      'only HTTP/2',
      { code: 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL' },
      'UPSTREAM_UNREACHABLE',
      'HTTP/1.1',
    ],
    ['a proxy that fails', { message: 'Proxy response (502) !== 200' }, 'UPSTREAM_UNREACHABLE', 'NO_PROXY'],
    ['any other connection error', { code: 'EMFILE' }, 'UPSTREAM_UNREACHABLE', 'No connection'],
    ['silence', { code: 'UND_ERR_HEADERS_TIMEOUT' }, 'UPSTREAM_TIMEOUT', 'in time'],
    ['another protocol', { code: 'HPE_INVALID_CONSTANT' }, 'UPSTREAM_BROKEN', 'not valid HTTP/1.1'],
    ['a slow handshake', { code: 'CONNECT_TIMEOUT' }, 'UPSTREAM_UNREACHABLE', '--connect-timeout'],
    ['malformed response headers', { code: 'MALFORMED_RESPONSE' }, 'UPSTREAM_BROKEN', 'not valid HTTP/1.1'],
    ['a reset', { code: 'ECONNRESET' }, 'UPSTREAM_BROKEN', 'closed the connection'],
    // A connection may be refused after an earlier one was used, so it is unknown whether the request was sent.
    ['a refusal after the request', { code: 'ECONNREFUSED' }, 'UPSTREAM_BROKEN', 'closed the connection'],
  ])('is reported with the cause: %s', (_cause, fields, reason, text) => {
    const denial = upstreamFailed(failure(fields), reason !== 'UPSTREAM_UNREACHABLE');
    expect(denial).toMatchObject({
      class: 'UPSTREAM_FAILED',
      reason,
      detail: expect.stringContaining(text),
    });
    expect(denial.detail).not.toContain('SECRET');
  });

  it('is handled for any thrown value', () => {
    for (const thrown of [undefined, null, 'text', { code: 7 }])
      expect(upstreamFailed(thrown, false).reason).toBe('UPSTREAM_UNREACHABLE');
  });
});
