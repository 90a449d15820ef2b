// A TCP relay that can stop forwarding while keeping connections open.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

export type Relay = {
  /** The relay's address as a gRPC target. */
  readonly target: string;
  /** Discards all data from both sides. */
  swallow(): void;
  /** Pauses and resumes reading from the server. */
  pause(): void;
  resume(): void;
};

/** A relay to HOST:PORT that stops when the test ends. */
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
      for (const [i, far] of fars.entries()) far.pipe(nears[i] as Socket); // The two arrays have the same length.
    },
  };
}
