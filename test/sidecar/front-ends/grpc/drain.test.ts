import { once } from 'node:events';
import { status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import {
  Health,
  HealthCheckResponse_ServingStatus as Serving,
} from '../../../../proto/gen/grpc/health/v1/health_pb.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { failureOf, refused } from './limits-client.ts';
import { CHAT, startWorld, TOOL, TRANSPORTS } from './world.ts';

useVirtualTime();

/** A sidecar that waited out this grace period would outlast the test. */
const GRACE_MS = 3_600_000;

const ONE_SLOT = policyOf([
  '{name: slots, unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 30s}}',
]);

describe.each(TRANSPORTS)('graceful shutdown with clients over %s', (transport) => {
  it('lets open reservations be settled, and accepts no new ones', async () => {
    const { client, sidecar } = await startWorld(ONE_SLOT, { settings: { grace: GRACE_MS } }, transport);
    const { reservationId } = await client.reserve({ call: TOOL });
    const held = client.reserve({ call: TOOL });
    await idle();
    expect(sidecar.openCalls).toBe(2);
    const closed = sidecar.close();
    expect(await refused(held)).toMatchObject({
      code: status.UNAVAILABLE,
      info: { reason: 'SHUTTING_DOWN' },
    });
    const failure = await refused(client.reserve({ call: TOOL }));
    expect(failure).toMatchObject({ code: status.UNAVAILABLE, info: { reason: 'SHUTTING_DOWN' } });
    expect(Number(failure.pushback)).toBeGreaterThanOrEqual(1_000);
    expect(await client.send(Health.method.check, {}).response).toMatchObject({
      status: Serving.NOT_SERVING,
    });
    expect(await client.settle({ reservationId })).toMatchObject({ alreadySettled: false });
    await closed;
    expect(sidecar.openCalls).toBe(0);
  });
});

describe('a sidecar that is shutting down', () => {
  it('charges unsettled reservations their reserved amounts and logs them', async () => {
    const { client, sidecar } = await startWorld(ONE_SLOT, { settings: { grace: 300 } });
    await client.reserve({ call: CHAT });
    await sidecar.close();
    expect(sidecar.openCalls).toBe(0);
    expect(sidecar.usage()).toMatchObject([{ admitted: 1, inputTokens: 100, outputTokens: 50 }]);
  });

  it('does not wait if no client is connected', async () => {
    const { client, sidecar } = await startWorld(ONE_SLOT, { settings: { grace: GRACE_MS } });
    await client.reserve({ call: TOOL, ttlMs: 3_600_000 });
    client.close();
    await sidecar.close();
    expect(sidecar.openCalls).toBe(0);
  });

  it('notifies health watchers and ends their streams', async () => {
    const { client, sidecar } = await startWorld(ONE_SLOT);
    const { watch } = Health.method;
    const stream = client.watchAny(watch, {});
    const [first] = await once(stream, 'data');
    expect(first).toMatchObject({ status: Serving.SERVING });
    const next = once(stream, 'data');
    const failed = once(stream, 'error');
    await Promise.all([
      sidecar.close(),
      next.then(([state]) => expect(state).toMatchObject({ status: Serving.NOT_SERVING })),
    ]);
    expect(failureOf((await failed)[0])).toMatchObject({ code: status.UNAVAILABLE });
  });
});
