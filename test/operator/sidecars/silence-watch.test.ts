import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { SilenceWatch } from '../../../operator/sidecars/silence-watch.ts';
import { createCertificate } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

/** Connects an HTTP/2 client, and passes the server's socket to HTTP/2 as `ControlServer` does. */
async function connectTo(scheme: string) {
  const folder = createFolder();
  const { certFile, keyFile } = await createCertificate(folder, 'replica', 'IP:127.0.0.1');
  const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
  folder.remove();
  const sockets: Socket[] = [];
  const accept = (socket: Socket): void => {
    sockets.push(socket);
    createHttp2Server().emit('connection', socket);
  };
  const server: Server =
    scheme === 'https' ? createTlsServer({ cert, key, ALPNProtocols: ['h2'] }, accept) : createServer(accept);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect(`${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`, { ca: cert });
  onTestFinished(() => {
    client.destroy();
    server.close();
  });
  await once(client, 'localSettings');
  return { sockets, ping: promisify((done: (error: Error | null) => void) => client.ping(done)) };
}

it.each(['http', 'https'])(
  'keeps an %s connection that only sends pings, and closes it once they stop',
  async (scheme) => {
    const { sockets, ping } = await connectTo(scheme);
    const clock = new VirtualClock();
    new SilenceWatch(sockets, clock);
    for (let pings = 0; pings < 3; pings++) {
      await ping();
      clock.advance(14_000);
    }
    expect(sockets).toMatchObject([{ destroyed: false }]);
    clock.advance(2_000);
    expect(sockets).toMatchObject([{ destroyed: true }]);
  },
);
