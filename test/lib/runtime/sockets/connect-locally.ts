// A real connection within the test's own process.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';

/** Resolves to both ends of a connection to `target`, whose listener is on `host`. `near` is the server's end. */
export async function connectLocally(host = '127.0.0.1', target = host) {
  const server = createServer({ allowHalfOpen: true });
  onTestFinished(() => void server.close());
  const port = await listen(server, host, 0);
  const far = connect(port, target);
  const [[near]] = (await Promise.all([once(server, 'connection'), once(far, 'connect')])) as [
    [Socket],
    unknown,
  ];
  onTestFinished(() => {
    for (const socket of [near, far]) socket.destroy();
  });
  return { near, far };
}
