// The Node hook in front of declared upstreams that are databases.

import { createServer, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../lib/runtime/listen.ts';
import { createCertificates } from '../../../sidecar/front-ends/capture/certificates.ts';
import { toServerOptions } from '../../../sidecar/front-ends/capture/server-certificates.ts';
import { flyball, nodeCommand } from '../flyball.ts';

const HOST = '127.0.0.1';

async function serve(onConnection: (socket: Socket) => void): Promise<number> {
  // The hook also connects once without a word, to see whether the server is up.
  const server = createServer((socket) => onConnection(socket.on('error', () => undefined)));
  onTestFinished(() => void server.close());
  return listen(server, HOST, 0);
}

it("Node's clients reach a database that speaks first, and one that upgrades to TLS with its own CA", async () => {
  const certificates = createCertificates([HOST], Date.now());
  const greeter = await serve((socket) => socket.resume().write('welcome'));
  const upgrader = await serve((socket) =>
    socket.once('data', () => {
      socket.write('S');
      new TLSSocket(socket, { isServer: true, ...toServerOptions(certificates) }).end('secret');
    }),
  );
  const script = `const { once } = await import('node:events'), net = await import('node:net'), tls = await import('node:tls');
    const first = net.connect(${greeter}, '${HOST}');
    console.log(String(await once(first, 'data')));
    first.end('\\0login');
    const socket = net.connect(${upgrader}, '${HOST}');
    socket.write('\\0\\0\\0\\x08');
    await once(socket, 'data');
    console.log(String(await tls.connect({ socket, host: '${HOST}', ca: process.env.CA }).toArray()));`;
  const upstreams = [`orders=http://${HOST}:${greeter}`, `users=https://${HOST}:${upgrader}`];
  const flags = ['--port', '0', '--health-port', '0', '--summary', 'json'];
  const { out, err } = await flyball(
    ['run', ...flags, ...upstreams.flatMap((each) => ['--upstream', each]), '--', ...nodeCommand(script)],
    { env: { CA: certificates.ca } },
  );
  expect(out).toBe('welcome\nsecret\n');
  const bypasses: { upstream: string }[] = JSON.parse(/\{"exitCode".*/.exec(err)?.[0] ?? err).bypasses;
  expect(bypasses.map(({ upstream }) => upstream).sort()).toEqual(['orders', 'users']);
});
