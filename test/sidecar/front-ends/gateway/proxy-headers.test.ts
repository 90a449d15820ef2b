import { expect, it } from 'vitest';
import { readCallerWay, withoutBuffering } from '../../../../sidecar/front-ends/gateway/proxy-headers.ts';
import { clientUrlOf } from '../../../../sidecar/front-ends/http/client-url.ts';

/** `keyPlaces` is empty if the token is in its own header, as a relay sends it. */
function urlFor(headers: Record<string, string>, keyPlaces = ['authorization'], isTls = false) {
  const way = readCallerWay(
    { fields: Object.entries({ host: 'backend', ...headers }).flat(), keyPlaces },
    isTls,
  );
  if (!('fields' in way)) return way.reason;
  return clientUrlOf({ ...way, authenticated: { user: 'ann', claims: {}, tokenPlaces: keyPlaces, ...way } });
}

it.each([
  [{}, 'http://backend'],
  [{ 'x-forwarded-host': 'a.test:8443, inner', 'x-forwarded-proto': 'HTTPS, http' }, 'https://a.test:8443'],
  [{ forwarded: 'for="[::1]";Host="a.test:8443";proto=https, host=inner' }, 'https://a.test:8443'],
  [{ forwarded: 'for=192.0.2.1, host=inner' }, 'http://backend'],
  [{ 'x-forwarded-prefix': '/ai/' }, 'http://backend/ai'],
  [{ 'x-forwarded-prefix': '/team, /ai' }, 'http://backend/team/ai'],
  [{ 'x-forwarded-prefix': '/' }, 'http://backend'],
  [{ 'x-forwarded-host': 'a.test/path' }, 'http://backend'],
  [{ host: 'a"b' }, 'MALFORMED_REQUEST'],
])('a request with %j was sent to %s', (headers, url) => {
  expect(urlFor(headers)).toBe(url);
});

it.each(['//other.test', 'ai', '/a"b', '/a/..', '/a?b', '/a\\b'])(
  'ignores the invalid prefix %s',
  (prefix) => {
    expect(urlFor({ 'x-forwarded-prefix': prefix })).toBe('http://backend');
  },
);

it('never returns a URL without TLS from a port with TLS', () => {
  expect(urlFor({ 'x-forwarded-proto': 'http' }, ['authorization'], true)).toBe('https://backend');
});

it.each([
  [{ 'flyball-relay-host': '127.0.0.1:9', 'x-forwarded-proto': 'https' }, 'http://127.0.0.1:9'],
  [{ host: '127.0.0.1:9', 'flyball-relay-host': '127.0.0.1:9' }, 'http://127.0.0.1:9'],
  [{ host: 'localhost:15443' }, 'https://localhost:15443'],
  [{ host: '127.0.0.1:15443', 'x-forwarded-host': 'a.test' }, 'https://a.test'],
])('tells a relay from a proxy or a client on the same machine: %j', (headers, url) => {
  expect(urlFor(headers, [], true)).toBe(url);
});

it("lets nginx buffer only a response of known length, whatever the upstream's headers say", () => {
  const ofUpstream = ['x-accel-buffering', 'yes', 'x-accel-redirect', '/internal'];
  expect(withoutBuffering(ofUpstream)).toEqual(['x-accel-buffering', 'no']);
  expect(withoutBuffering(['content-length', '2', ...ofUpstream])).toEqual(['content-length', '2']);
});
