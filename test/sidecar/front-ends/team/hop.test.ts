// What the gate's port and the peer port have in common.

import { createServer } from 'node:https';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { serveHops } from '../../../../sidecar/front-ends/team/hop.ts';

it('closes a connection whose TLS handshake stalls', async () => {
  const server = createServer({ handshakeTimeout: 10 });
  onTestFinished(() => void server.close());
  serveHops(server, () => undefined);
  const socket = connect(await listen(server, '127.0.0.1', 0), '127.0.0.1');
  expect(await socket.toArray()).toEqual([]);
});
