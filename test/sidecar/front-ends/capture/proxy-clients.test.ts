// Clients that use the capture port as their proxy in unusual ways. Hosts are behind a mock proxy.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import type { CaptureOptions } from '../../../../sidecar/front-ends/capture/captured.ts';
import { createCertificates } from '../../../../sidecar/front-ends/capture/certificates.ts';
import { openCapture } from '../../../../sidecar/front-ends/capture/open-capture.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { openUpstreams } from '../../../../sidecar/upstream/upstream-table.ts';
import { startInternet } from '../../../cli/capture/internet.ts';
import { defaultSettings } from '../../defaults.ts';

async function start(more: Partial<CaptureOptions> = {}) {
  const internet = await startInternet();
  const warnings: string[] = [];
  const log = { warn: (message: string) => warnings.push(message) };
  const table = openUpstreams(
    { ...defaultSettings(), upstreamCa: internet.caFile },
    PROVIDERS,
    new Map(),
    log,
  );
  const options = { ...table.options, proxy: { httpProxy: '', httpsProxy: internet.proxyUrl, noProxy: '' } };
  const captured = await openCapture(
    { mode: 'all', certify: async (names) => createCertificates(names, Date.now()), ...more },
    {
      table: { ...table, options },
      proxy: { accept: () => undefined },
      ownProxy: undefined,
      log,
    },
  );
  onTestFinished(() => captured.close().then(internet.close));
  const send = (method: string, path: string, headers = {}) =>
    request({ host: '127.0.0.1', port: captured.port, method, path, headers, agent: false }).end();
  return { send, warnings, ca: [captured.ca, readFileSync(internet.caFile, 'utf8')] };
}

it.each([
  ['generativelanguage.googleapis.com', ['grpc-exp', 'h2'], false],
  ['generativelanguage.googleapis.com', ['h2', 'http/1.1'], true],
  ['generativelanguage.googleapis.com', [], true],
  ['api.openai.com', ['h2'], true],
])(
  'intercepts a tunnel unless it may carry gRPC (host: %s, ALPN: %j, intercepted: %s)',
  async (servername, ALPNProtocols, isOpened) => {
    const { send, ca, warnings } = await start();
    const [, socket] = await once(send('CONNECT', `${servername}:443`), 'connect');
    const secure = connect({ socket, servername, ALPNProtocols, ca });
    onTestFinished(() => void secure.destroy());
    await once(secure, 'secureConnect');
    expect(secure.getPeerCertificate().issuer.CN?.includes('Flyball')).toBe(isOpened);
    expect(warnings.filter((warning) => warning.includes('gRPC'))).toHaveLength(isOpened ? 0 : 1);
  },
);

it.each([
  ['Go-http-client/1.1', true, ['api.openai.com']],
  ['Go-http-client/1.1', false, []],
  ['curl/8.7.1', true, []],
])('tunnels and reports only an old Go client (%s, old: %s)', async (agent, isOld, expected) => {
  const bypasses: string[] = [];
  const { send, ca } = await start({
    isOldGoClient: async (port) => isOld && port === socket.localPort,
    observer: { seen: ({ host, bypass }) => bypass && bypasses.push(host) },
  });
  const socket: Socket = (
    await once(send('CONNECT', 'api.openai.com:443', { 'user-agent': agent }), 'connect')
  )[1];
  const secure = connect({ socket, servername: 'api.openai.com', ca: ca[expected.length] });
  onTestFinished(() => void secure.destroy());
  await once(secure, 'secureConnect');
  expect(bypasses).toEqual(expected);
});

it('forwards a plain proxy request for an https URL over TLS, as axios requires', async () => {
  const { send } = await start();
  const [response] = await once(send('GET', 'https://other.test/a?b=$&', { host: 'other.test' }), 'response');
  expect(await text(response)).toBe('echo /a?b=$&');
});

it.each([
  ['unknown_ca', [0x15, 3, 3, 0, 2, 2, 48], 1],
  ['bad_certificate', [0x15, 3, 3, 0, 2, 2, 42], 1],
  ['internal_error', [0x15, 3, 3, 0, 2, 2, 80], 0],
  ['handshake_failure', [0x15, 3, 3, 0, 2, 2, 40], 0],
])('warns about trust only if a client rejects the certificate: %s', async (_, alert, count) => {
  const { send, warnings } = await start();
  const [, socket] = await once(send('CONNECT', 'api.openai.com:443'), 'connect');
  // The client sends its hello, but never sees the response.
  const oneWay = new Duplex({
    read: () => undefined,
    write: (bytes, _, done) => void socket.write(bytes, done),
  });
  const secure = connect({ socket: oneWay, servername: 'api.openai.com' });
  onTestFinished(() => void secure.destroy());
  await once(socket, 'data');
  await once(socket.end(Buffer.from(alert)).resume(), 'close');
  expect(warnings.filter((warning) => warning.includes('does not trust'))).toHaveLength(count);
});
