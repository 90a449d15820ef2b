// A reservation lasts until it is settled, its TTL expires or its connection closes.

import { status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { Ending } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { refused } from './limits-client.ts';
import { CHAT, startWorld, TOOL, TRANSPORTS, type World } from './world.ts';

useVirtualTime();

const LIMITS = policyOf([
  '{name: tokens, unit: TotalTokens, rates: [{limit: 1k, window: 700h}]}',
  '{name: slots, unit: Concurrency, max: 3, onLimit: {action: Deny}}',
]);

async function expectFreeSlots({ remaining }: World, slots: number): Promise<void> {
  await idle();
  expect(remaining('slots')).toBe(slots);
}

describe.each(TRANSPORTS)('a reservation over %s', (transport) => {
  it('ends with its connection if it has no ttl: the slot is released and the reserved tokens stay charged', async () => {
    const world = await startWorld(LIMITS, {}, transport);
    const other = world.connect();
    const { reservationId, decisionId } = await other.reserve({ call: CHAT });
    expect([world.remaining('slots'), world.remaining('tokens')]).toEqual([2, 850]);
    other.close();
    await expectFreeSlots(world, 3);
    expect(world.remaining('tokens')).toBe(850);
    expect(
      await world.client.settle({ reservationId, usage: { inputTokens: 0n, outputTokens: 0n } }),
    ).toMatchObject({
      alreadySettled: true,
      ending: Ending.CONNECTION_CLOSED,
    });
    expect(world.remaining('tokens')).toBe(850);
    expect(await world.decision(decisionId)).toMatchObject({
      settle: { outcome: 'aborted', inputTokens: 100, outputTokens: 50, estimated: true },
    });
  });

  it('outlives its connection if it has a ttl, and ends when the ttl expires', async () => {
    const world = await startWorld(LIMITS, {}, transport);
    const other = world.connect();
    const { reservationId } = await other.reserve({ call: CHAT, ttlMs: 3_600_000 });
    const { reservationId: bound } = await other.reserve({ call: TOOL });
    other.close();
    await expectFreeSlots(world, 2);
    expect(await world.client.settle({ reservationId: bound })).toMatchObject({
      ending: Ending.CONNECTION_CLOSED,
    });
    await world.client.renew({ reservationId, ttlMs: 600 });
    await advance(599);
    await expectFreeSlots(world, 2);
    await advance(1);
    await expectFreeSlots(world, 3);
    expect(world.remaining('tokens')).toBe(850);
    expect(await world.client.settle({ reservationId })).toMatchObject({
      alreadySettled: true,
      ending: Ending.EXPIRED,
    });
  });
});

describe('Renew', () => {
  it('resets the ttl to a shorter or longer value', async () => {
    const world = await startWorld(LIMITS);
    const long = await world.client.reserve({ call: TOOL, ttlMs: 3_600_000 });
    const short = await world.client.reserve({ call: TOOL, ttlMs: 4_000 });
    await world.client.renew({ reservationId: short.reservationId, ttlMs: 3_600_000 });
    await world.client.renew({ reservationId: long.reservationId, ttlMs: 4_500 });
    await advance(4_500);
    await expectFreeSlots(world, 2);
    expect(await world.client.settle({ reservationId: short.reservationId })).toMatchObject({
      alreadySettled: false,
    });
    expect(await world.client.settle({ reservationId: long.reservationId })).toMatchObject({
      ending: Ending.EXPIRED,
    });
  });

  it('is rejected for ended, connection-bound and unknown reservations', async () => {
    const world = await startWorld(LIMITS);
    const late = await world.client.reserve({ call: TOOL, ttlMs: 1 });
    const bound = await world.client.reserve({ call: TOOL });
    await advance(1);
    await expectFreeSlots(world, 2);
    const renewed = (reservationId: string, ttlMs = 1_000) =>
      refused(world.client.renew({ reservationId, ttlMs }));
    expect(await renewed(late.reservationId)).toMatchObject({
      code: status.FAILED_PRECONDITION,
      details: expect.stringContaining('has ended'),
    });
    expect(await renewed(bound.reservationId)).toMatchObject({
      code: status.FAILED_PRECONDITION,
      details: expect.stringContaining('bound to its connection'),
    });
    expect(await renewed('0'.repeat(16))).toMatchObject({ code: status.NOT_FOUND });
    expect(await renewed(bound.reservationId, 0)).toMatchObject({
      code: status.INVALID_ARGUMENT,
      badRequest: { fieldViolations: [{ field: 'ttl_ms' }] },
    });
  });
});
