import { credentials, Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import type { Problem } from '../../../../lib/runtime/problem.ts';
import { ReplicaStream } from '../../../../sidecar/control/link/replica-stream.ts';
import { startSilentServer } from '../../../lib/runtime/silent-server.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { policyOf } from '../../governed.ts';

const access = { credentials: credentials.createInsecure(), metadata: new Metadata(), options: {} };
const ignore = (): void => undefined;

it("connecting to a replica's health port fails with a hint about the right address", async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { healthPort } = await world.start(policyOf(['{name: l, unit: Concurrency, max: 1}']));
  const { message } = await new Promise<Problem>((ended) => {
    const listener = { welcomed: ignore, received: ignore, drained: ignore, ended };
    new ReplicaStream(
      { target: `127.0.0.1:${healthPort}`, access, hello: {}, clock: createClock() },
      listener,
    );
  });
  expect(message).toContain('--listen address (port 15590 by default), not its --health address');
});

it('closing a stream closes the connection to a replica that has not responded', async () => {
  const replica = await startSilentServer();
  const stream = new ReplicaStream(
    { target: `127.0.0.1:${replica.port}`, access, hello: {}, clock: createClock() },
    { welcomed: ignore, received: ignore, drained: ignore, ended: ignore },
  );
  await replica.received;
  expect(await stream.close(0)).toBe(false);
  await replica.disconnected;
});
