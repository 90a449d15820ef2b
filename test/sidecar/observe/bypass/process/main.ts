// A process in a pod, or a server outside it. Switches to the user id in its first argument, and runs commands from its
// parent.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import type { Scan } from './watch.ts';

const HEALTH_PORT = 15_582;

const open: Socket[] = [];
let scan: Scan | undefined;

const uid = Number(process.argv[2]);
// Import while this process can still read the checkout. The import is slow, so only the sidecar does it.
const sidecar = process.argv[3] === 'sidecar' ? await import('./watch.ts') : undefined;

function dial(host: string, port: number): Socket {
  return connect({ host, port }).on('error', () => undefined);
}

async function serve(port: number, accepted: (socket: Socket) => void): Promise<void> {
  const server = createServer((socket) => accepted(socket.on('error', () => undefined)));
  await once(server.listen(port), 'listening');
}

const ACTS = {
  /** Listens, sends a greeting to every client, and never closes a connection first. */
  listen: (port: number) => serve(port, (socket) => socket.resume().write('hello')),

  /** Like `listen`, without the greeting, because a client that closes with unread data leaves no socket entry. */
  listenQuietly: (port: number) => serve(port, (socket) => socket.resume()),

  /** Forwards each connection to the given address. */
  relay: (port: number, host: string, toPort: number) =>
    serve(port, (socket) => socket.pipe(dial(host, toPort)).pipe(socket)),

  /** Opens a connection and keeps it open. */
  async hold(host: string, port: number): Promise<void> {
    const socket = dial(host, port);
    open.push(socket);
    await once(socket, 'data');
  },

  /** Opens connections and closes them, so that only the kernel still tracks them. */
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

  /** Abandons a connection after the kernel has established it, but before Node reports it. */
  async abandon(host: string, port: number): Promise<void> {
    const socket = dial(host, port).once('connectionAttempt', () => process.nextTick(() => socket.destroy()));
    await once(socket, 'close');
  },

  /** Acts as the sidecar, with this URL as its OpenAI upstream. */
  async watch(url: string, folder: string): Promise<void> {
    await ACTS.listen(HEALTH_PORT);
    scan = await sidecar?.startWatch(url, folder, HEALTH_PORT);
  },

  scan: () => scan?.(),
};

export type Acts = typeof ACTS;

process.setuid?.(uid);
process.on('message', async (message) => {
  const [act, ...args] = message as [keyof Acts, ...unknown[]]; // The format that `pod.ts` sends.
  process.send?.({ result: await Reflect.apply(ACTS[act], undefined, args) });
});
process.once('disconnect', () => process.exit());
process.send?.({});
