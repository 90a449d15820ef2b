// The mocks of the protocol tests, reachable from other pods. `GET :8000/` lists the calls that each has served.

import { createServer as createHttpServer } from 'node:http';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { createProvider } from '../../examples/provider/provider.ts';
import { MockSockets } from '../sidecar/front-ends/websocket/mock-sockets.ts';
import { startBedrock } from '../sidecar/protocol/bedrock/mock/bedrock.ts';
import { startHosts } from '../sidecar/providers/hosts.ts';

/** The mocks listen on loopback. Bytes pass unchanged, so a signature is checked against the original request. */
function expose({ url }: { readonly url: string }, port: number): void {
  createServer((socket) => {
    pipeline(socket, connect(Number(new URL(url).port), '127.0.0.1'), socket, () => undefined);
  }).listen(port);
}

export async function serveMocks(): Promise<void> {
  const sockets = new MockSockets();
  const [bedrock, hosts] = [await startBedrock(), await startHosts()];
  expose(await createProvider({ onUpgrade: sockets.onUpgrade }), 8001);
  expose(bedrock, 8002);
  expose(hosts, 11_434);
  createHttpServer((_request, response) => {
    const served = {
      websocket: sockets.received.map((event) => JSON.parse(event).type),
      bedrock: bedrock.calls.map(({ caller }) => caller),
      ollama: hosts.calls.map(({ url }) => url),
    };
    response.end(JSON.stringify(served));
  }).listen(8000);
}
