import { expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { MAX_OPEN_REQUESTS } from '../../../core/lease/owner/reserve-requests.ts';
import { amounts, createRule } from '../sample-rules.ts';
import { OneSidecar } from './one-sidecar.ts';

const rate = createRule({ shape: { capacity: 1_000, limit: 1_000, windowMs: 1_000 } });
const slot = createRule({
  limit: 'slot',
  unit: 'Concurrency',
  shape: { capacity: 1, limit: 0, windowMs: 0 },
});
const budget = createRule({
  limit: 'budget',
  unit: 'TotalTokens',
  shape: {
    capacity: 100_000,
    limit: 100_000,
    windowMs: BUDGET_WINDOW_MS,
    calendar: { period: 'Day', timeZone: 'UTC' },
  },
});

const SECONDS = 5_000;

/** The usage that a new owner would load if it took over now. */
function savedOf({ disk }: OneSidecar): number {
  return disk.records.reduce((sum, { used }) => sum + used, 0);
}

it('the owner resends a denial until the sidecar has received it', () => {
  const world = new OneSidecar([slot]);
  world.ask(slot, { Concurrency: 1 });
  world.pass(50);
  world.isDeaf = true;
  const id = world.ask(slot, { Concurrency: 1 });
  world.pass(50);
  world.isDeaf = false;
  expect(world.pass(2_000)).toMatchObject([{ id, kind: 'refused' }]);
});

it('keeps a long-running call open while many others complete', () => {
  const world = new OneSidecar([rate, slot]);
  world.ask(slot, { Concurrency: 1 });
  for (let i = 0; i < MAX_OPEN_REQUESTS + 100; i += 5) {
    const ids = Array.from({ length: 5 }, () => world.ask(rate, { Requests: 1 }));
    world.pass(10);
    for (const id of ids) world.client.end(id, undefined);
  }
  expect(world.sessions).toBe(1);
});

it('preserves usage beyond a reservation across any number of owner crashes', () => {
  const world = new OneSidecar([budget]);
  const id = world.ask(budget, { TotalTokens: 100 });
  world.pass(50);
  world.client.end(id, amounts({ TotalTokens: 50_000 }));
  world.replaceOwner();
  world.isStoreAway = true;
  world.pass(100);
  world.isStoreAway = false;
  world.replaceOwner();
  world.pass(SECONDS);
  expect(savedOf(world)).toBeGreaterThanOrEqual(50_000);
  expect(savedOf(world)).toBeLessThan(52_000);
});

it('acknowledges a settlement once its usage is saved', () => {
  const world = new OneSidecar([budget]);
  const id = world.ask(budget, { TotalTokens: 100 });
  world.pass(50);
  world.isStoreAway = true;
  world.client.end(id, amounts({ TotalTokens: 50_000 }));
  world.pass(SECONDS);
  world.isStoreAway = false;
  world.replaceOwner();
  world.pass(SECONDS);
  expect(savedOf(world)).toBeGreaterThanOrEqual(50_000);
});

it('keeps track of running calls when a new owner cannot save', () => {
  const slots = createRule({ ...slot, shape: { ...slot.shape, capacity: 101 } });
  const world = new OneSidecar([slots, budget]);
  const cost = { Concurrency: 1, TotalTokens: 100 };
  // Use enough calls that the next owner needs more than one report to learn of them.
  const [first = 0] = Array.from({ length: 101 }, () => world.ask([slots, budget], cost));
  world.pass(500);
  world.isStoreAway = true;
  world.replaceOwner();
  world.client.end(first, amounts({ TotalTokens: 50_000 }));
  world.pass(500);
  world.isStoreAway = false;
  world.pass(SECONDS);
  for (let i = 0; i < 2; i++) world.ask(slots, { Concurrency: 1 });
  expect(world.pass(500).map(({ kind }) => kind)).toEqual(['refused', 'granted']);
});
