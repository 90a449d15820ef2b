// Handshakes between a sidecar and a replica, when one of them is short of CPU.

import { credentials, Metadata, status } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { ReplicaStream } from '../../../sidecar/control/link/replica-stream.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type StartOptions } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { ControlClient, HELLO } from './control-client.ts';

const clock = useVirtualTime();

async function start(options: StartOptions = {}): Promise<string> {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address } = await world.start(policyOf(['{name: slots, unit: Concurrency, max: 1}']), options);
  return address;
}

async function connect(address: string): Promise<ControlClient> {
  const client = new ControlClient(address);
  onTestFinished(() => client.close());
  await idle();
  return client;
}

it('a stall of the replica does not count towards the timeout for a hello', async () => {
  const client = await connect(await start());
  clock.skip(7_000);
  await advance(1_000);
  client.hello();
  await idle();
  expect(client.heard[0]?.case).toBe('welcome');
});

it('a missing hello is logged as a timeout, and not as a protocol violation', async () => {
  const warnings: string[] = [];
  const client = await connect(await start({ log: { ...SILENT, warn: (text) => void warnings.push(text) } }));
  expect(await client.ended).toMatchObject({ code: status.DEADLINE_EXCEEDED });
  expect(warnings).toEqual([expect.stringContaining('sent no hello in time')]);
});

it.each([
  [12_000, 'welcomed'],
  [30_000, 'the replica is not responding'],
])('if a replica accepts the connection and then takes %d ms, the result is: %s', async (delayMs, result) => {
  const store = createMemoryStore(clock);
  let isReady = false;
  const deferred: (() => void)[] = [];
  const watch: typeof store.watch = (prefix, changed) =>
    store.watch(prefix, (reading) => (isReady ? changed(reading) : deferred.push(() => changed(reading))));
  const target = await start({ store: { ...store, watch } });
  clock.after(delayMs, () => {
    isReady = true;
    for (const deliver of deferred) deliver();
  });
  const access = { credentials: credentials.createInsecure(), metadata: new Metadata(), options: {} };
  const { promise, resolve } = Promise.withResolvers<string>();
  const stream = new ReplicaStream(
    { target, access, hello: HELLO, clock },
    {
      welcomed: () => resolve('welcomed'),
      ended: ({ message }) => resolve(message),
      received: () => undefined,
      drained: () => undefined,
    },
  );
  onTestFinished(() => void stream.close());
  expect(await promise).toBe(result);
});
