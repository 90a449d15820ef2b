import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Canary, probeHealthPort } from '../../../../sidecar/observe/bypass/canary.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';

describe('a canary', () => {
  const clock = useVirtualTime();

  /** `isOpenAt` gets the time since the start. */
  async function start(isOpenAt: (sinceMs: number) => boolean) {
    const [startMs, changes] = [clock.nowMs(), [] as boolean[]];
    const probe = async () => isOpenAt(clock.nowMs() - startMs);
    const canary = new Canary({ probe, clock, log: SILENT, onChange: (isOpen) => changes.push(isOpen) });
    onTestFinished(() => canary.close());
    await canary.start();
    return { changes, delayMs: clock.nowMs() - startMs };
  }

  it.each([
    [0, { changes: [false], delayMs: 0 }],
    [2_000, { changes: [false], delayMs: 2_000 }],
    [Number.POSITIVE_INFINITY, { changes: [true], delayMs: 10_000 }],
  ])(
    'delays the agent until the network applies the fence after %d ms, but at most for 10 s',
    async (closesMs, result) => {
      expect(await start((sinceMs) => sinceMs < closesMs)).toEqual(result);
    },
  );

  it('reports each change within 10 s', async () => {
    const { changes } = await start((sinceMs) => sinceMs > 1_000 && sinceMs < 25_000);
    await advance(10_000);
    expect(changes).toEqual([false, true]);
    await advance(20_000);
    expect(changes).toEqual([false, true, false]);
  });
});

it.each([
  ['the relay responds', (socket: Socket) => socket.end('HTTP/1.1 200 OK\r\n\r\n'), true],
  ["a mesh's proxy accepts and closes", (socket: Socket) => socket.destroy(), false],
  [
    "a mesh's proxy responds with an error",
    (socket: Socket) => socket.end('HTTP/1.1 503 Unavailable\r\n\r\n'),
    false,
  ],
])('the probe tells whether the fence is open if %s', async (_, respond, isOpen) => {
  const server = createServer((socket) => respond(socket.on('error', () => undefined).resume()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  expect(
    await probeHealthPort({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }, 60_000),
  ).toBe(isOpen);
});
