// A relay in front of a port, which can stop to pass anything on without closing anything.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

export type Relay = {
  /** As gRPC libraries name it. */
  readonly target: string;
  /** Takes whatever comes from either side and passes nothing on. */
  swallow(): void;
  /** Takes nothing from the server, and takes it again. */
  pause(): void;
  resume(): void;
};

/** A relay to HOST:PORT that ends with the test. */
export async function startRelay(target: string): Promise<Relay> {
  const [host = '', port] = target.split(':');
  const nears: Socket[] = [];
  const fars: Socket[] = [];
  const server = createServer((near) => {
    const far = connect(Number(port), host);
    for (const socket of [near, far]) socket.on('error', () => socket.destroy());
    nears.push(near);
    fars.push(far);
    near.pipe(far);
    far.pipe(near);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    for (const socket of [...nears, ...fars]) socket.destroy();
    server.close();
  });
  const address = server.address();
  return {
    target: `127.0.0.1:${typeof address === 'object' && address !== null ? address.port : 0}`,
    swallow: () => {
      for (const socket of [...nears, ...fars]) socket.unpipe().resume();
    },
    pause: () => {
      for (const far of fars) far.unpipe().pause();
    },
    resume: () => {
      for (const [i, far] of fars.entries()) far.pipe(nears[i] as Socket); // There is one for each.
    },
  };
}
