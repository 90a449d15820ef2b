import { beforeEach, describe, expect, it } from 'vitest';
import { atOwnerMs, GRANT_MS } from '../../../../core/lease/protocol/safety.ts';
import { createRule } from '../../sample-rules.ts';
import { OneSidecar } from '../one-sidecar.ts';

/** Refills one unit every 100 ms. */
const rate = createRule({ shape: { capacity: 10, limit: 10, windowMs: 1_000 } });

it('a new owner starts with empty buckets and refills them only after earlier grants expire', () => {
  const world = new OneSidecar([rate]);
  world.replaceOwner();
  world.ask(rate, { Requests: 1 });
  expect(world.pass(atOwnerMs(GRANT_MS) + 50)).toMatchObject([{ kind: 'refused' }]);
  world.pass(100);
  world.ask(rate, { Requests: 1 });
  expect(world.pass(50)).toMatchObject([{ kind: 'granted' }]);
});

it("holds a call without a time limit if the client cannot retry, and otherwise up to the limit's maximum wait", () => {
  const slow = createRule({
    shape: { capacity: 1, limit: 1, windowMs: 10_000 },
    maxWaitMs: 2_000,
    maxEndWaitMs: 60_000,
  });
  const world = new OneSidecar([slow]);
  world.ask(slow, { Requests: 1 });
  world.pass(50);
  world.ask(slow, { Requests: 1 }, 60_000);
  expect(world.pass(50)).toMatchObject([{ kind: 'refused' }]);
  world.ask(slow, { Requests: 1 }, 60_000, true);
  expect(world.pass(30_000)).toMatchObject([{ kind: 'granted' }]);
});

describe('a sidecar that reserves under a removed limit', () => {
  const renamed = createRule({ limit: 'renamed', shape: rate.shape });

  function begin(): OneSidecar {
    const world = new OneSidecar([rate]);
    world.appliesPolicies = false;
    world.change([renamed]);
    world.ask(rate, { Requests: 1 });
    return world;
  }

  it('gets a reply once it has loaded the latest policies, so that it can decide the call again', () => {
    const world = begin();
    expect(world.pass(1_000)).toEqual([]);
    world.appliesPolicies = true;
    expect(world.pass(300)).toMatchObject([{ kind: 'granted', limits: [] }]);
  });

  it('gets no grant for calls that were held before the removal', () => {
    const held = createRule({
      unit: 'Concurrency',
      shape: { capacity: 1, limit: 0, windowMs: 0 },
      maxWaitMs: 9_000,
    });
    const world = new OneSidecar([held]);
    world.ask(held, { Concurrency: 1 });
    world.pass(50);
    world.ask(held, { Concurrency: 1 }, 9_000);
    world.pass(50);
    world.appliesPolicies = false;
    world.change([renamed]);
    expect(world.pass(1_400)).toEqual([]);
    expect(world.pass(300)).toMatchObject([{ kind: 'refused', reason: 'OWNER_MISSING' }]);
  });

  it('is denied under that limit only if it keeps its old policies, and its later calls are denied immediately', () => {
    const world = begin();
    const refused = { kind: 'refused', class: 'UNAVAILABLE', reason: 'OWNER_MISSING' };
    expect(world.pass(1_600)).toMatchObject([refused]);
    world.ask(rate, { Requests: 1 });
    expect(world.pass(50)).toMatchObject([refused]);
    world.ask(renamed, { Requests: 1 });
    expect(world.pass(50)).toMatchObject([{ kind: 'granted' }]);
  });
});

it('a new owner resumes from the handed-over state and refills from the time of the handover', () => {
  const minute = createRule({ shape: { capacity: 10, limit: 10, windowMs: 60_000 } });
  const world = new OneSidecar([minute]);
  expect(world.moveOwner()).toBeUndefined();
  world.pass(atOwnerMs(GRANT_MS) + 60_000);
  for (let i = 0; i < 7; i++) world.ask(minute, { Requests: 1 });
  world.pass(atOwnerMs(GRANT_MS));
  expect(world.moveOwner()).toMatchObject([{ used: 7 }]);
  world.pass(atOwnerMs(GRANT_MS) + 50);
  for (let i = 0; i < 4; i++) world.ask(minute, { Requests: 1 });
  const answers = world.pass(50);
  expect(answers.map(({ kind }) => kind).sort()).toEqual(['granted', 'granted', 'granted', 'refused']);
  // Handed-over usage is exact, so it can be handed over again immediately.
  expect(world.moveOwner()).toMatchObject([{ used: 10 }]);
});

describe('bucket state handed over between owners', () => {
  const minute = createRule({ shape: { capacity: 10, limit: 10, windowMs: 60_000 } });
  let world: OneSidecar;
  beforeEach(() => {
    world = new OneSidecar([minute]);
    world.pass(atOwnerMs(GRANT_MS) + 60_000);
    expect(grantsOf(10)).toBe(10);
    world.pass(2_000);
  });

  /** Makes the calls and returns how many were granted. */
  function grantsOf(calls: number): number {
    for (let i = 0; i < calls; i++) world.ask(minute, { Requests: 1 });
    const granted = world.pass(100).filter(({ kind }) => kind === 'granted');
    for (const { id } of granted) world.client.end(id, undefined);
    return granted.length;
  }

  it('is passed on even by an owner whose policies do not include the limit', () => {
    world.moveOwner([]);
    world.pass(2_000);
    world.moveOwner([minute]);
    world.pass(2_000);
    expect(grantsOf(10)).toBeLessThan(2);
  });

  it("is preserved when an owner changes the limit's capacity and is then replaced", () => {
    world.moveOwner([{ ...minute, shape: { ...minute.shape, capacity: 20 } }]);
    world.pass(1_000);
    world.replaceOwner();
    world.pass(2_000);
    expect(grantsOf(20)).toBeLessThan(12);
  });
});
