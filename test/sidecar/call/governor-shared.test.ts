// How the governor handles owners' replies about shared limits.

import { afterEach, describe, expect, it } from 'vitest';
import type { FinalDecision } from '../../../core/decide/decision.ts';
import { UNSENT } from '../../../core/decide/settlement.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { Governor } from '../../../sidecar/call/governor.ts';
import type { SharedReply } from '../../../sidecar/call/shared-limits.ts';
import type { Waited } from '../../../sidecar/call/waited.ts';
import type { Hold } from '../../../sidecar/call/waiting-calls.ts';
import { amounts, costOf, createCall, createRule } from '../../core/sample-rules.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

const shape = { capacity: 1, limit: 1, windowMs: 60_000 };
const shared = createRule({ limit: 'shared', shape, shared: true });
const own = createRule({ limit: 'own', shape });

const clock = new VirtualClock();
let governor: Governor | undefined;
afterEach(() => governor?.close());

/** Starts a call under these rules, and returns once its reserve request has been sent to an owner. */
function ask(...rules: readonly LimitRule[]) {
  const settled: unknown[] = [];
  const asked: string[][] = [];
  let answer: (given: SharedReply) => void = () => undefined;
  governor = new Governor({ maxBuckets: 10, maxKeysPerAgent: 10, maxChains: 10 }, clock, {
    shared: {
      reserve: (_request, wanted, answered) => {
        asked.push(wanted.map(({ limit }) => limit));
        answer = answered;
        return () => settled.push('given up');
      },
    },
  });
  governor.apply({ revision: 1, rules, tools: [] });
  const request = {
    call: createCall(),
    cost: costOf({ Requests: 1, Concurrency: 1 }),
    metering: 'complete',
    hold: { maxHoldMs: 60_000 },
    callerHash: () => 0,
  } as const;
  const decided: [FinalDecision, Waited][] = [];
  const call = () => governor?.decide(request, (...given) => decided.push(given)) as Hold; // The call waits for the owner.
  const hold = call();
  const grant = { settle: (actual: unknown) => settled.push(actual), reportProgress: () => undefined };
  return {
    governor,
    hold,
    call,
    asked,
    settled,
    decided,
    grant: (heldMs = 0, alone: readonly LimitRule[] = []) =>
      answer({
        kind: 'granted',
        heldMs,
        grant,
        remaining: new Map(),
        outputCap: Number.POSITIVE_INFINITY,
        alone,
        whole: alone,
      }),
  };
}

describe('a call that an owner has granted', () => {
  it('is settled once at the owner and once locally, and leaves nothing to cancel', () => {
    const { governor, hold, settled, decided, grant } = ask(shared);
    grant();
    hold.giveUp();
    expect(settled).toEqual([]);
    const [decision] = decided[0] ?? [];
    if (decision?.kind !== 'allow') throw new Error('it was not admitted');
    const used = amounts({ Requests: 1 });
    governor.settle(decision.reservation, used);
    governor.settle(decision.reservation, used);
    expect(settled).toEqual([used]);
  });

  it('is refunded when a local limit denies it', () => {
    const { governor, settled, decided, grant } = ask(own, shared);
    // Another call used the remaining capacity in the meantime.
    governor.apply({ revision: 2, rules: [{ ...own, shape: { ...shape, capacity: 0 } }, shared], tools: [] });
    grant();
    expect([decided[0]?.[0].kind, settled]).toEqual(['deny', [UNSENT]]);
  });

  it('is refunded while a local limit holds it, and is reserved again afterwards', () => {
    const slot = createRule({
      limit: 'slot',
      unit: 'Concurrency',
      maxWaitMs: 60_000,
      shape: { capacity: 1, limit: 0, windowMs: 0 },
    });
    const { governor, call, settled, decided, grant } = ask(slot, shared);
    grant();
    call();
    grant();
    expect([decided.length, settled]).toEqual([1, [UNSENT]]);
    const [first] = decided[0] ?? [];
    if (first?.kind !== 'allow') throw new Error('it was not admitted');
    governor.settle(first.reservation, undefined);
    expect([decided.length, settled]).toEqual([1, [UNSENT, undefined]]);
    grant();
    expect(decided[1]?.[0].kind).toBe('allow');
    expect(settled).toHaveLength(2);
  });

  it.each([
    ['keeps its grant if the owner of a new limit replies immediately', 10, [shared], []],
    ['is reserved again if the owner of a new limit held it', 5_000, [shared], [['shared', 'new']]],
    ['is not reserved again under a limit that was removed', 5_000, [], [['new']]],
  ])('%s', (_rule, heldMs, kept, askedAgain) => {
    const { governor, asked, settled, decided, grant } = ask(shared);
    const added = createRule({ limit: 'new', shape, shared: true });
    governor.apply({ revision: 2, rules: [...kept, added], tools: [] });
    grant();
    clock.skip(heldMs);
    grant(heldMs);
    expect(asked).toEqual([['shared'], ['new'], ...askedAgain]);
    expect(settled).toEqual(askedAgain.flatMap(() => [UNSENT, UNSENT]));
    for (const _ of askedAgain) grant();
    expect(decided.map(([{ kind }]) => kind)).toEqual(['allow']);
  });

  it("reports the time spent waiting for the owner's reply and the time held at the owner", () => {
    const { decided, grant } = ask(shared);
    clock.skip(50);
    grant(30);
    expect(decided[0]?.[1]).toEqual({ heldMs: 30, askedMs: 20 });
  });

  it('is checked locally against shared limits that have no owner', () => {
    const { governor, decided, grant } = ask(shared);
    grant(0, [shared]);
    expect(decided[0]?.[0].kind).toBe('allow');
    expect([...governor.views.statusesByKey(shared)]).toMatchObject([{ status: { remaining: 0 } }]);
  });
});

describe('a caller that disconnects during a reserve request', () => {
  it('has its reserve request cancelled and its wait time reported', () => {
    const { hold, settled } = ask(shared);
    clock.skip(40);
    expect(hold.giveUp()).toEqual({ heldMs: 0, askedMs: 40 });
    hold.giveUp();
    expect(settled).toEqual(['given up']);
  });
});
