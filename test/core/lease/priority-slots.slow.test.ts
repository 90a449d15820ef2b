// How a full concurrency limit treats the calls of different priorities.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import type { Priority } from '../../../core/policy/policy.ts';
import { WEIGHTS } from '../../../core/policy/priority.ts';
import { KEPT_MS } from '../../../core/queue/priority-slots.ts';
import { createSlots } from './figures.ts';
import { allowedOf } from './meter.ts';
import { type DecidedCall, SharedWorld } from './shared-world.ts';

type Agent = { priority: Priority; workers: number; callMs: number; pauseMs: number };
type Calls = readonly DecidedCall[];

const BATCH: Agent = { priority: 'Background', workers: 32, callMs: 6_000, pauseMs: 0 };
const SERVICE: Agent = { priority: 'Critical', workers: 1, callMs: 300, pauseMs: 1_000 };

/** One sidecar for each agent. `start(at)` makes its workers call in a loop, and returns the function that stops them. */
function createWorld(max: number, agents: readonly Agent[], { maxWaitMs = 60_000, seed = 1 } = {}) {
  const priorityOf = (at: number) => (agents[at] as Agent).priority;
  const world = new SharedWorld({
    seed,
    rule: createSlots(max, { maxWaitMs }),
    sidecars: agents.length,
    priorityOf,
  });
  const start = (at: number) => {
    const { workers, callMs, pauseMs } = agents[at] as Agent;
    let isStopped = false;
    const next = (isAllowed: boolean) => {
      const afterMs = isAllowed ? world.choices.between(pauseMs / 2, 1.5 * pauseMs) : 100;
      const call = () => isStopped || world.call(at, { lastsMs: callMs, onEnd: next });
      world.agenda.at(world.nowMs + afterMs, call);
    };
    for (let worker = 0; worker < workers; worker++) next(true);
    return () => {
      isStopped = true;
    };
  };
  return { world, start };
}

const callsOf = (calls: Calls, at: number) => calls.filter(({ sidecar }) => sidecar === at);
const waitsOf = (calls: Calls) => calls.map(({ cameMs, atMs }) => atMs - cameMs).sort((a, b) => a - b);

/** The mean number of slots that these calls used in `ms`. */
const slotsOf = (calls: Calls, ms: number) =>
  allowedOf(calls).reduce((sum, { lastsMs }) => sum + lastsMs, 0) / ms;

describe('under a batch', () => {
  it.each([
    ['one call at a time', 4, SERVICE],
    ['three calls at a time', 4, { ...SERVICE, workers: 3 }],
    ['a call every 20 s', 4, { ...SERVICE, pauseMs: 20_000 }],
    ['ten workers', 64, { ...SERVICE, workers: 10 }],
  ])('a service with %s waits for no call of the batch', (_, max, service) => {
    const { world, start } = createWorld(max, [{ ...BATCH, workers: 8 * max }, service]);
    start(0);
    world.run(10_000);
    start(1);
    world.run(40_000);
    const waits = waitsOf(callsOf(world.run(2 * MINUTE_MS), 1));
    expect(waits[Math.floor(0.9 * waits.length)]).toBeLessThan(300);
  });

  it('a service that ran on leased slots is protected from the start', () => {
    const { world, start } = createWorld(16, [BATCH, { ...SERVICE, callMs: 800 }]);
    start(1);
    expect(world.run(20_000).at(-1)).toMatchObject({ hasAsked: false });
    start(0);
    expect(waitsOf(callsOf(world.run(20_000), 1)).at(-1)).toBeLessThan(800);
  });

  it('a limit that holds no call denies the batch, and not the service', () => {
    const { world, start } = createWorld(4, [BATCH, SERVICE], { maxWaitMs: 0 });
    for (const at of [0, 1]) start(at);
    world.run(10_000);
    const calls = callsOf(world.run(30_000), 1);
    expect(allowedOf(calls)).toEqual(calls);
  });

  it('the batch gets the slots that the service does not need, and all of them once it is idle', () => {
    const { world, start } = createWorld(4, [BATCH, SERVICE]);
    start(0);
    const stopService = start(1);
    world.run(10_000);
    expect(slotsOf(callsOf(world.run(MINUTE_MS), 0), MINUTE_MS)).toBeCloseTo(3, 0);
    stopService();
    world.run(KEPT_MS + 1_000);
    expect(slotsOf(world.run(2 * MINUTE_MS), 2 * MINUTE_MS)).toBeGreaterThan(0.9 * 4);
  });

  it('a waiting call gets a kept slot when that expires, although no call ends', () => {
    const { world } = createWorld(2, [BATCH, SERVICE]);
    world.call(1, { lastsMs: 100 });
    world.run(1_000);
    for (const lastsMs of [MINUTE_MS, MINUTE_MS]) world.call(0, { lastsMs });
    expect(world.run(KEPT_MS - 2_000)).toHaveLength(1);
    expect(world.run(2_000)).toMatchObject([{ reason: '' }]);
  });
});

describe('with a third priority in between', () => {
  const normal: Agent = { priority: 'Normal', workers: 4, callMs: 500, pauseMs: 0 };

  it('the batch does not take the one slot that the service leaves to that priority', () => {
    const agents = [{ ...BATCH, callMs: 20_000 }, { ...SERVICE, workers: 3, pauseMs: 100 }, normal];
    const { world, start } = createWorld(4, agents);
    for (const at of [0, 2]) start(at);
    for (let second = 0; second < 240; second += 20)
      world.agenda.at(second * 1_000, () => world.agenda.at(world.nowMs + 200, start(1)));
    world.run(MINUTE_MS);
    expect(slotsOf(callsOf(world.run(3 * MINUTE_MS), 2), 3 * MINUTE_MS)).toBeGreaterThan(0.7);
  });

  it.each([2, 4])('two batches together leave the service one of %i slots', (max) => {
    const { world, start } = createWorld(max, [BATCH, SERVICE, { ...normal, callMs: 6_000 }]);
    for (const at of [0, 1, 2]) start(at);
    world.run(20_000);
    expect(waitsOf(callsOf(world.run(2 * MINUTE_MS), 1)).at(-1)).toBeLessThan(300);
  });
});

it('if every priority wants more than the limit, each gets a part of it, and all slots are used', async () => {
  const priorities = fc.uniqueArray(fc.constantFrom(...(Object.keys(WEIGHTS) as Priority[])), {
    minLength: 2,
    maxLength: 4,
  });
  const property = fc.property(priorities, fc.integer({ min: 1, max: 12 }), fc.nat(), (chosen, max, seed) => {
    const agents = chosen.map((priority) => ({ priority, workers: 2 * max + 2, callMs: 1_000, pauseMs: 0 }));
    const { world, start } = createWorld(max, agents, { seed });
    for (const at of agents.keys()) start(at);
    world.run(5_000);
    const calls = world.run(MINUTE_MS);
    expect(slotsOf(calls, MINUTE_MS)).toBeGreaterThan(0.85 * max);
    const sum = chosen.reduce((all, priority) => all + WEIGHTS[priority], 0);
    for (const [at, priority] of chosen.entries()) {
      const part = allowedOf(callsOf(calls, at)).length / allowedOf(calls).length;
      expect(part).toBeGreaterThan((0.5 * WEIGHTS[priority]) / sum);
    }
  });
  await fc.assert(property, { numRuns: 15 });
});
