import { it, onTestFinished } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { ReplicaLink } from '../../../../sidecar/control/link/replica-link.ts';
import { until } from '../../until.ts';

it('a replica announcement can shorten the reconnect backoff but never extends it', async () => {
  let attempts = 0;
  const link = new ReplicaLink('127.0.0.1:1', {
    clock: createClock(),
    access: async () => {
      attempts += 1;
      throw new Problem('INVALID', 'no certificate');
    },
    hello: () => ({}),
    welcomed: () => 'taken',
    received: () => undefined,
    extraBackoffMs: () => 0,
    changed: () => void link.close(),
  });
  onTestFinished(() => link.close());
  link.connect(60_000);
  link.shortenBackoff(1);
  link.shortenBackoff(60_000);
  await until(
    () => attempts,
    (count) => count === 1,
  );
});
