import { once } from 'node:events';
import { status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { LimitsService, type WatchResponse } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import {
  Health,
  HealthCheckResponse_ServingStatus as Serving,
} from '../../../../proto/gen/grpc/health/v1/health_pb.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { readMetric } from '../http/books.ts';
import { failureOf, LimitsClient, refused } from './limits-client.ts';
import { startRelay } from './relay.ts';
import { CHAT, startWorld, TOOL, TRANSPORTS, type World } from './world.ts';

useVirtualTime();

const PER_USER = policyOf([
  '{name: calls, per: [user], unit: Requests, rates: [{limit: 10, window: 700h}], warnAt: [50, 80]}',
]);

/** Collects a stream's messages as they arrive. */
function watch({ client }: World, request: Parameters<World['client']['watch']>[0] = {}): WatchResponse[] {
  const answers: WatchResponse[] = [];
  client
    .watch(request)
    .on('data', (answer: WatchResponse) => answers.push(answer))
    .on('error', () => undefined);
  return answers;
}

describe.each(TRANSPORTS)('Watch over %s', (transport) => {
  it("sends the caller's limits immediately, and again whenever their state or the policies change", async () => {
    const world = await startWorld(PER_USER, {}, transport);
    const answers = watch(world, { user: 'u-1' });
    await idle();
    expect(answers).toHaveLength(1);
    expect(answers[0]).toMatchObject({
      revision: 1n,
      limits: [{ limit: 'calls', remaining: 10n, warningPercent: 0, key: { user: 'u-1' } }],
    });
    for (let i = 0; i < 6; i += 1) await world.client.reserve({ call: { ...TOOL, user: 'u-1' } });
    await world.client.reserve({ call: { ...TOOL, user: 'u-2' } });
    await advance(1_000);
    expect(answers.at(-1)?.limits[0]?.remaining).toBe(4n);
    expect(answers.at(-1)?.limits).toMatchObject([
      { usedPercent: 60, warningPercent: 50, key: { user: 'u-1' } },
    ]);
    world.change(PER_USER.replace('limit: 10', 'limit: 20'));
    await advance(1_000);
    expect(answers.at(-1)?.revision).toBe(2n);
    expect(answers.at(-1)?.limits).toMatchObject([{ quota: 20n }]);
  });
});

describe('Watch', () => {
  it('sends nothing while nothing changes', async () => {
    const world = await startWorld(PER_USER);
    const [quiet, busy] = [watch(world, { user: 'quiet' }), watch(world, { user: 'busy' })];
    await idle();
    expect(quiet.length + busy.length).toBe(2);
    await world.client.reserve({ call: { ...TOOL, user: 'busy' } });
    await advance(1_000);
    expect(busy.length).toBeGreaterThanOrEqual(2);
    expect(quiet.length).toBe(1);
  });

  it('buffers one update for a slow reader, then sends the current state', async () => {
    const limits = Array.from(
      { length: 32 },
      (_, i) =>
        `{name: ${'n'.repeat(55)}${i}, per: [tool], unit: Requests, rates: [{limit: 100, window: ${i + 1}h}]}`,
    );
    const world = await startWorld(policyOf(limits));
    for (let tool = 0; tool < 60; tool += 1)
      await world.client.reserve({ call: { ...TOOL, tool: `tool-${tool}` } });
    const relay = await startRelay(world.target);
    const client = new LimitsClient(relay.target);
    onTestFinished(() => client.close());
    const slow = watch({ ...world, client });
    await idle();
    expect(slow.length).toBeGreaterThanOrEqual(1);
    expect(slow[0]?.limits.length).toBe(32 * 60);
    relay.pause();
    const taken = slow.length;
    // Buckets refill, so there is a new state of 200 KiB each second.
    const brisk = watch(world);
    await advance(5_000);
    expect(brisk.length).toBeGreaterThanOrEqual(5);
    await world.client.reserve({ call: { ...TOOL, tool: 'tool-0' } });
    relay.resume();
    const leftOfTool = (answers: WatchResponse[]): bigint | undefined =>
      answers
        .at(-1)
        ?.limits.find(({ key, windowSeconds }) => key.tool === 'tool-0' && windowSeconds === 32n * 3_600n)
        ?.remaining;
    await advance(1_000);
    expect(leftOfTool(slow)).toBe(98n);
    // At most the buffered update, the current state, and one update in between.
    expect(slow.length - taken).toBeLessThanOrEqual(3);
  });

  it('accepts at most 32 watchers, and accepts another after one disconnects', async () => {
    const world = await startWorld(PER_USER);
    const streams = Array.from({ length: 32 }, () => world.client.watch({}).on('error', () => undefined));
    for (const stream of streams) await once(stream, 'data');
    const [error] = await once(world.client.watch({}), 'error');
    expect(failureOf(error)).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      info: { reason: 'TOO_MANY_WATCHERS' },
      backpressure: { action: 'wait', retryAfterMs: expect.any(BigInt) },
    });
    expect(await readMetric(world, 'flyball_capacity_denials_total', { reason: 'TOO_MANY_WATCHERS' })).toBe(
      1,
    );
    streams[0]?.cancel();
    await idle();
    await once(
      world.client.watch({}).on('error', () => undefined),
      'data',
    );
  });

  it('rejects an invalid name', async () => {
    const world = await startWorld(PER_USER);
    const [error] = await once(world.client.watch({ agent: '/' }), 'error');
    expect(failureOf(error)).toMatchObject({
      code: status.INVALID_ARGUMENT,
      badRequest: { fieldViolations: [{ field: 'agent' }] },
    });
  });
});

describe('the health service', () => {
  it('reports the health of both APIs and of the server overall, but not of any other service', async () => {
    const { client } = await startWorld(PER_USER);
    const { check, list } = Health.method;
    for (const service of ['', LimitsService.typeName]) {
      expect(await client.send(check, { service }).response).toMatchObject({ status: Serving.SERVING });
    }
    expect(await refused(client.send(check, { service: 'other' }).response)).toMatchObject({
      code: status.NOT_FOUND,
    });
    expect(Object.keys((await client.send(list, {}).response).statuses)).toEqual([
      '',
      LimitsService.typeName,
      'envoy.service.ratelimit.v3.RateLimitService',
    ]);
  });

  it('is not subject to limits', async () => {
    const { client, remaining } = await startWorld(PER_USER);
    await client.send(Health.method.check, {}).response;
    await client.check({ call: CHAT });
    expect(remaining('calls')).toBe(10);
  });
});
