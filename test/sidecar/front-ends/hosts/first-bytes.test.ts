import { expect, it } from 'vitest';
import { detectProtocol, MAX_INITIAL_BYTES } from '../../../../sidecar/front-ends/hosts/first-bytes.ts';

it.each([
  ['a request', 'POST /delete_user HTTP/1.1\r\n', 'http'],
  ['a request after empty lines', '\r\n\r\nPOST /delete_user HTTP/1.1\r\n', 'http'],
  ['a request in lower case, with tabs and a bare line feed', 'post\t/delete_user\thttp/1.0\n', 'http'],
  ['a request with a control character', 'POST /delete_user?\0 HTTP/1.1\r\n', 'http'],
  ['a request of HTTP/0.9', 'GET /delete_user\r\n', 'http'],
  ['the preface of HTTP/2', 'PRI * HTTP/2.0\r\n', 'http'],
  ['TLS', '\x16\x03\x01', 'tls'],
  ["PostgreSQL's request for TLS", '\0\0\0\x08\x04\xd2\x16\x2f', 'other'],
  ["MySQL's login, whose length is a space", ' \0\0\x01', 'other'],
  ["MongoDB's hello, whose length looks like TLS", '\x16\x03\0\0', 'other'],
  ["MongoDB's hello, whose length is a letter", 'P\x01\0\0', 'other'],
  ['a command of Redis', '*1\r\n$4\r\nPING\r\n', 'other'],
  ['an inline command of Redis', 'GET key\r\n', 'other'],
  ['a command of Memcached', 'get /pages/1\r\n', 'other'],
])('detects %s, however its bytes are split', (_, text, expected) => {
  const bytes = Buffer.from(text, 'latin1');
  const verdicts = Array.from(bytes, (_, at) => detectProtocol(bytes.subarray(0, at + 1)));
  expect([...new Set(verdicts.filter((verdict) => verdict !== undefined))]).toEqual([expected]);
});

it('a first line that is too long to judge counts as HTTP', () => {
  expect(detectProtocol(Buffer.from(`POST /${'a'.repeat(MAX_INITIAL_BYTES)}`))).toBe('http');
});
