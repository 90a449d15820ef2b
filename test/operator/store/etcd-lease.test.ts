// How long the client considers a lease valid. For etcd's side, see store-contract.ts and etcd-faults.system.test.ts.

import { expect, it, onTestFinished } from 'vitest';
import { grantLease, type LeaseOptions } from '../../../operator/store/etcd-lease.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

it('a lease is valid for its TTL from the request time, minus a margin and any system sleep', async () => {
  const clock = new VirtualClock();
  const client = {
    call: async () => {
      clock.advance(300);
      return { ID: '1', TTL: '5' };
    },
  } as unknown as LeaseOptions['client']; // The fake implements only the one method that is called.
  const lease = await grantLease({ client, clock }, 5_000, () => undefined);
  onTestFinished(() => lease.abandon());
  expect(lease.safeUntilMs).toBe(4_940);
  clock.advance(1_000);
  expect(lease.safeUntilMs).toBe(4_940);
  clock.suspend(2_000);
  expect(lease.safeUntilMs).toBe(2_940);
  lease.abandon();
  expect(lease.safeUntilMs).toBe(0);
});

it('keepalives are sent on time while earlier ones have no response yet', async () => {
  const clock = new VirtualClock();
  let calls = 0;
  const client = {
    call: () => (calls++ === 0 ? Promise.resolve({ ID: '1', TTL: '5' }) : new Promise(() => undefined)),
  } as unknown as LeaseOptions['client']; // The fake implements only the one method that is called.
  const lease = await grantLease({ client, clock }, 5_000, () => undefined);
  onTestFinished(() => lease.abandon());
  clock.advance(3_000);
  expect([calls - 1, lease.safeUntilMs]).toEqual([3, 4_940]);
});
