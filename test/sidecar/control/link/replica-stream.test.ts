import { credentials, Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import type { Problem } from '../../../../lib/runtime/problem.ts';
import { ReplicaStream } from '../../../../sidecar/control/link/replica-stream.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { policyOf } from '../../governed.ts';

it("connecting to a replica's health port fails with a hint about the right address", async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { healthPort } = await world.start(policyOf(['{name: l, unit: Concurrency, max: 1}']));
  const access = { credentials: credentials.createInsecure(), metadata: new Metadata(), options: {} };
  const ignore = (): void => undefined;
  const { message } = await new Promise<Problem>((ended) => {
    const listener = { welcomed: ignore, received: ignore, drained: ignore, ended };
    new ReplicaStream(
      { target: `127.0.0.1:${healthPort}`, access, hello: {}, clock: createClock() },
      listener,
    );
  });
  expect(message).toContain('--listen address (port 15590 by default), not its --health address');
});
