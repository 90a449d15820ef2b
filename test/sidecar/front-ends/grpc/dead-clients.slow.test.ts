// What happens to the reservations of a client that is killed or suspended. Uses real processes and signals, and
// observes the sidecar from outside.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { suspend } from '../../../../e2e/suspend.ts';
import { Ending } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import type { LimitsView } from '../../../../sidecar/observe/views/limits-view.ts';
import { policyOf } from '../../governed.ts';
import { until } from '../../until.ts';
import { LimitsClient } from './limits-client.ts';
import { startRelay } from './relay.ts';
import { startWorld, TOOL, TRANSPORTS, type World } from './world.ts';

const SLOTS = policyOf(['{name: slots, unit: Concurrency, max: 3, onLimit: {action: Deny}}']);

type Client = { readonly process: ChildProcess; readonly reservationId: string };

async function startClient({ target }: World, ttlMs: number): Promise<Client> {
  const child = fork(new URL('./client-process-main.ts', import.meta.url), [target, String(ttlMs)]);
  onTestFinished(() => {
    child.kill('SIGKILL');
  });
  const [reservationId] = await once(child, 'message');
  return { process: child, reservationId: String(reservationId) };
}

/** Slots in use, read from the HTTP port. The metrics have the same value, but scrapes are cached briefly. */
async function inUse({ url }: World): Promise<number> {
  const view = (await (await fetch(`${url}/v1/limits`)).json()) as LimitsView; // The documented response type.
  const slots = view.limits.find(({ limit }) => limit === 'slots');
  return Number(slots?.burst) - Number(slots?.remaining);
}

/** Waits until at most `slots` are in use, and then returns how the reservation ended. */
async function endingAt(
  slots: number,
  world: World,
  { reservationId }: Pick<Client, 'reservationId'>,
): Promise<Ending> {
  await until(
    () => inUse(world),
    (used) => used <= slots,
  );
  return (await world.client.settle({ reservationId })).ending;
}

describe.each(TRANSPORTS)('an unresponsive client over %s', (transport) => {
  it('loses its slot if it is killed, before keepalives detect an older, suspended client', async () => {
    const world = await startWorld(SLOTS, {}, transport);
    const suspended = await startClient(world, 0);
    const killed = await startClient(world, 0);
    expect(await inUse(world)).toBe(2);
    expect(await world.metrics()).toMatch(/^flyball_concurrency_in_use\{.*limit="slots".*\} 2$/m);
    suspend(suspended.process.pid);
    killed.process.kill('SIGKILL');
    expect(await endingAt(1, world, killed)).toBe(Ending.CONNECTION_CLOSED);
  });

  it('loses its slot if it is suspended, either when the ttl expires or, without a ttl, at the keepalive timeout', async () => {
    const world = await startWorld(SLOTS, {}, transport);
    const bound = await startClient(world, 0);
    expect(await inUse(world)).toBe(1);
    const timed = await startClient(world, 2_000);
    for (const client of [timed, bound]) suspend(client.process.pid);
    expect(await endingAt(1, world, timed)).toBe(Ending.EXPIRED);
    expect(await endingAt(0, world, bound)).toBe(Ending.CONNECTION_CLOSED);
    // The client that responded quickly is still connected.
    await world.client.reserve({ call: TOOL });
  });
});

describe('the gRPC server', () => {
  it('uses keepalives to disconnect a client whose packets are dropped', async () => {
    const world = await startWorld(SLOTS);
    const relay = await startRelay(world.target);
    const client = new LimitsClient(relay.target);
    onTestFinished(() => client.close());
    const reserved = await client.reserve({ call: TOOL });
    relay.swallow();
    expect(await endingAt(0, world, reserved)).toBe(Ending.CONNECTION_CLOSED);
  });

  it('disconnects a client that connects and sends nothing', async () => {
    const { target } = await startWorld(SLOTS);
    const socket = connect(Number(target.split(':')[1]), '127.0.0.1').resume();
    onTestFinished(() => {
      socket.destroy();
    });
    await expect.poll(() => socket.closed).toBe(true);
  });
});
