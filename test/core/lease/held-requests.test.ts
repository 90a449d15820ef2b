// Reserve requests that their owner holds for a long time, and in large numbers.

import { expect, it } from 'vitest';
import { type OpenRequest, ReserveRequests } from '../../../core/lease/owner/reserve-requests.ts';
import { MAX_HELD } from '../../../core/queue/hold-queue.ts';
import { createRule } from '../sample-rules.ts';
import { OneSidecar } from './one-sidecar.ts';

const slot = createRule({
  unit: 'Concurrency',
  maxWaitMs: 60_000,
  shape: { capacity: 1, limit: 0, windowMs: 0 },
});

it.each([5_000, 29_000])(
  'a held reserve request gets a reply when the hold ends, even if the owner changes after %d ms',
  (afterMs) => {
    const world = new OneSidecar([slot]);
    world.ask(slot, { Concurrency: 1 });
    world.pass(50);
    const id = world.ask(slot, { Concurrency: 1 }, 30_000);
    expect(world.pass(afterMs)).toEqual([]);
    world.replaceOwner();
    expect(world.pass(30_100 - afterMs)).toMatchObject([{ id, kind: 'refused' }]);
  },
);

it('an owner accepts a full queue of requests from one sidecar in addition to running calls', () => {
  const requests = new ReserveRequests();
  for (let id = 0; id < 2 * MAX_HELD + 10_000; id += 1)
    requests.open.set(id, { request: { id } } as OpenRequest);
  expect(requests.isFull).toBe(false);
});
