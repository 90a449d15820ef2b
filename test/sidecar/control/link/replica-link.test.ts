import { expect, it, onTestFinished } from 'vitest';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { ReplicaLink } from '../../../../sidecar/control/link/replica-link.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';

const clock = useVirtualTime();

it('a replica announcement can shorten the reconnect backoff but never extends it', async () => {
  let attempts = 0;
  const link = new ReplicaLink('127.0.0.1:1', {
    clock,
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
  await advance(1);
  expect(attempts).toBe(1);
});
