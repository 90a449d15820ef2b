import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import { findFreePort, reservePort } from '../../../examples/processes/free-port.ts';

it('a port stays reserved before its server starts, and while it restarts', async () => {
  const port = await findFreePort();
  expect(await reservePort(port)).toBe(false);
  const server = createServer().listen(port, '127.0.0.1');
  await once(server, 'listening');
  await once(server.close(), 'close');
  expect(await reservePort(port)).toBe(false);
});
