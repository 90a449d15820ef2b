// Clients abort their tunnels at every stage.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ABORTS } from '../../../storm.ts';
import { policyOf } from '../../governed.ts';
import { until } from '../../until.ts';
import { send, startProxy } from './world.ts';

it(`${ABORTS} tunnels that are aborted while held, connecting or open leave every gauge at zero`, async () => {
  const open = new Set<Socket>();
  const host = createServer((socket) => {
    open.add(socket.on('close', () => open.delete(socket)).on('error', () => undefined));
    socket.pipe(socket);
  });
  await once(host.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void host.close());
  const authority = `127.0.0.1:${(host.address() as AddressInfo).port}`;
  const { sidecar, metrics } = await startProxy(
    policyOf(['{name: slots, unit: Concurrency, max: 8, onLimit: {action: Hold, maxWait: 60s}}']),
    { settings: { upstreams: new Map([['echo', new URL(`https://${authority}`)]]) } },
  );
  const head = `CONNECT ${authority} HTTP/1.1\r\n\r\n`;
  const leave = async (number: number): Promise<void> => {
    const socket = connect(sidecar.port, '127.0.0.1').on('error', () => undefined);
    if (number % 4 > 1) await new Promise((written) => socket.write(head, written));
    else expect(await send(socket, head, '\r\n\r\n')).toContain(' 200 ');
    if (number % 4 === 0) await send(socket, 'ping', 'ping');
    socket.resetAndDestroy();
  };
  let next = 0;
  await Promise.all(
    Array.from({ length: 32 }, async () => {
      while (next < ABORTS) await leave(next++);
    }),
  );
  await until(
    () => sidecar.openCalls + open.size,
    (count) => count === 0,
  );
  await until(metrics, (text) => text.match(/^flyball_(?:held_calls|open_reservations) 0$/gm)?.length === 2);
});
