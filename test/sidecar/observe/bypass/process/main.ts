// One process of a pod, or a server outside of it. It takes the user id of its first argument, and does what its parent says.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import type { Scan } from './watch.ts';

const HEALTH_PORT = 15_582;

const open: Socket[] = [];
let scan: Scan | undefined;

const uid = Number(process.argv[2]);
// Loaded while this process may still read the checkout, and only by a sidecar: it takes long.
const sidecar = process.argv[3] === 'sidecar' ? await import('./watch.ts') : undefined;

function dial(host: string, port: number): Socket {
  return connect({ host, port }).on('error', () => undefined);
}

async function serve(port: number, accepted: (socket: Socket) => void): Promise<void> {
  const server = createServer((socket) => accepted(socket.on('error', () => undefined)));
  await once(server.listen(port), 'listening');
}

const ACTS = {
  /** Greets every client, and never closes first. */
  listen: (port: number) => serve(port, (socket) => socket.resume().write('hello')),

  /** The same without a greeting: a client that closes with data unread leaves nothing behind. */
  listenQuietly: (port: number) => serve(port, (socket) => socket.resume()),

  /** Carries each connection to there. */
  relay: (port: number, host: string, toPort: number) =>
    serve(port, (socket) => socket.pipe(dial(host, toPort)).pipe(socket)),

  /** Opens a connection that stays. */
  async hold(host: string, port: number): Promise<void> {
    const socket = dial(host, port);
    open.push(socket);
    await once(socket, 'data');
  },

  /** Opens connections and closes them, so that only the kernel has them. */
  async visit(host: string, port: number, count = 1): Promise<void> {
    for (let done = 0; done < count; done++) {
      const socket = dial(host, port);
      await once(socket, 'data');
      await once(socket.end(), 'close');
    }
  },

  /** Begins a connection and does not wait for it. */
  attempt(host: string, port: number): void {
    open.push(dial(host, port));
  },

  /** Gives up a connection that the kernel has made, before Node has announced it. */
  async abandon(host: string, port: number): Promise<void> {
    const socket = dial(host, port).once('connectionAttempt', () => process.nextTick(() => socket.destroy()));
    await once(socket, 'close');
  },

  /** Becomes the sidecar, with this upstream for OpenAI. */
  async watch(url: string, folder: string): Promise<void> {
    await ACTS.listen(HEALTH_PORT);
    scan = await sidecar?.startWatch(url, folder, HEALTH_PORT);
  },

  scan: () => scan?.(),
};

export type Acts = typeof ACTS;

process.setuid?.(uid);
process.on('message', async (message) => {
  const [act, ...args] = message as [keyof Acts, ...unknown[]]; // As `pod.ts` sends it.
  process.send?.({ result: await Reflect.apply(ACTS[act], undefined, args) });
});
process.once('disconnect', () => process.exit());
process.send?.({});
