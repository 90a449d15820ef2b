import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type HeldCall, HoldQueue } from '../../../core/queue/hold-queue.ts';
import { costOf, createCall } from '../sample-rules.ts';
import { ReferenceFairQueue } from './reference-fair-queue.ts';

function createHeld(session: string, deadlineMs = 1_000): HeldCall {
  return {
    call: createCall(),
    cost: costOf({ Requests: 1 }),
    metering: 'complete',
    terms: undefined,
    subject: { party: 'p', user: 'u', session },
    callerHash: 0,
    hold: { maxHoldMs: 0 },
    joinedAtMs: 0,
    deadlineMs,
  };
}

type Step =
  | { readonly kind: 'join'; readonly subject: number; readonly amount: number }
  | { readonly kind: 'serve' }
  | { readonly kind: 'leave'; readonly which: number };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('join' as const),
      subject: fc.nat({ max: 3 }),
      amount: fc.integer({ min: 1, max: 50 }),
    }),
  },
  { weight: 2, arbitrary: fc.constant({ kind: 'serve' as const }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('leave' as const), which: fc.nat() }) },
);

function leavingOf(step: Step, waiting: readonly HeldCall[]): HeldCall | undefined {
  if (step.kind === 'join') return undefined;
  return step.kind === 'serve' ? waiting[0] : waiting[step.which % waiting.length];
}

function expectFairOrder(steps: readonly Step[]): void {
  const queue = new HoldQueue();
  const reference = new ReferenceFairQueue();
  const amounts = new Map<HeldCall, number>();
  for (const step of steps) {
    const waiting = reference.order();
    if (step.kind === 'join') {
      const held = createHeld(`s${step.subject}`);
      amounts.set(held, step.amount);
      queue.join(7, held, step.amount, 1);
      reference.join(held, step.amount);
    }
    const leaving = leavingOf(step, waiting);
    if (leaving !== undefined) {
      const how = step.kind === 'serve' ? 'leave' : 'abandon';
      expect(queue[how](leaving)).toBe(true);
      expect(queue[how](leaving)).toBe(false);
      reference[how](leaving);
    }
    const expected = reference.order();
    expect(queue.head(7)).toBe(expected[0]);
    expect(queue.length(7)).toBe(expected.length);
    expect(queue.size).toBe(expected.length);
    expect(queue.hasQueue(7)).toBe(expected.length > 0);
    expect(queue.heldAmount(7)).toBe(expected.reduce((sum, held) => sum + (amounts.get(held) ?? 0), 0));
  }
}

describe('a queue of held calls', () => {
  it('serves an on-time retry before other calls of the same subject, but never before other subjects', () => {
    const queue = new HoldQueue();
    const greedy = [1, 2, 3].map(() => createHeld('greedy'));
    const modest = createHeld('modest');
    for (const held of greedy) queue.join(7, held, 1, 1);
    queue.join(7, modest, 1, 1);
    const returning = { ...createHeld('greedy'), isReturning: true };
    queue.join(7, returning, 1, 1);
    const served = Array.from({ length: 5 }, () => {
      const head = queue.head(7) as HeldCall;
      queue.leave(head);
      return head;
    });
    expect(served).toEqual([modest, returning, ...greedy]);
  });

  it('orders calls by start-time fair queueing', async () => {
    await fc.assert(fc.property(fc.array(anyStep, { maxLength: 60 }), expectFairOrder), { numRuns: 500 });
  });

  it('alternates between a subject with many calls and one with a single call', () => {
    const queue = new HoldQueue();
    const many = Array.from({ length: 10 }, () => createHeld('many'));
    for (const held of many) queue.join(0, held, 5, 1);
    const single = createHeld('single');
    queue.join(0, single, 5, 1);
    queue.leave(many[0] ?? single);
    expect(queue.head(0)).toBe(single);
  });

  it('gives a returning subject no credit for its idle time', () => {
    const queue = new HoldQueue();
    const busy = Array.from({ length: 6 }, () => createHeld('busy'));
    for (const held of busy) queue.join(0, held, 10, 1);
    for (const held of busy.slice(0, 4)) queue.leave(held);
    for (let i = 0; i < 3; i++) queue.join(0, createHeld('away'), 10, 1);
    const order: string[] = [];
    for (let held = queue.head(0); held !== undefined; held = queue.head(0)) {
      order.push(held.subject.session);
      queue.leave(held);
    }
    expect(order).toEqual(['away', 'busy', 'away', 'busy', 'away']);
  });

  it('immediately tries a new head after an insertion or removal', () => {
    const queue = new HoldQueue();
    const first = createHeld('a');
    const second = createHeld('a');
    queue.join(0, first, 5, 1);
    queue.tryAt(0, 500);
    queue.join(0, second, 5, 1);
    expect(queue.dueRows(0)).toEqual([]);
    expect(queue.nextWakeMs()).toBe(500);
    queue.leave(first);
    expect(queue.dueRows(0)).toEqual([0]);
    queue.tryAt(0, 700);
    queue.join(0, createHeld('b'), 1, 1);
    expect(queue.head(0)?.subject.session).toBe('b');
    expect(queue.dueRows(0)).toEqual([0]);
  });

  it('keeps the age of a call that moves to the queue of another bucket', () => {
    const queue = new HoldQueue();
    const [old, young] = [createHeld('old'), createHeld('young')];
    queue.join(1, old, 5, 1);
    queue.join(2, young, 5, 1);
    queue.move(2, old, 3, 1);
    expect(queue.head(2)).toBe(old);
    expect(queue.hasQueue(1)).toBe(false);
    expect(queue.heldAmount(2)).toBe(8);
    queue.leave(old);
    expect(() => queue.move(1, old, 5, 1)).toThrow('not held');
  });

  it('lets another call jump the queue only after a regularly queued call has been served', () => {
    const queue = new HoldQueue();
    const [first, second, fair] = [createHeld('a'), createHeld('b'), createHeld('c')];
    for (const held of [first, second]) queue.join(1, held, 1, 1);
    for (const held of [fair, createHeld('d')]) queue.join(2, held, 1, 1);
    queue.jump(2, first, 1, 1);
    expect([queue.head(1) === first, queue.head(2) === first]).toEqual([true, true]);
    queue.leave(first);
    expect([queue.head(1), queue.head(2), queue.mayJump(2, second)]).toEqual([second, fair, false]);
    queue.leave(fair);
    expect(queue.mayJump(2, second)).toBe(true);
  });

  it('leaks no queue when a call that jumped ahead is cancelled', () => {
    const queue = new HoldQueue();
    const held = createHeld('a');
    queue.join(1, held, 1, 1);
    queue.jump(2, held, 1, 1);
    expect(queue.rows()).toEqual([1, 2]);
    queue.abandon(held);
    expect([queue.rows(), queue.nextWakeMs()]).toEqual([[], Number.POSITIVE_INFINITY]);
  });

  it('returns exactly the expired calls and schedules a wake-up by the next deadline', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ deadlineMs: fc.nat({ max: 100 }), leaves: fc.boolean() }), { maxLength: 30 }),
        (calls) => {
          const queue = new HoldQueue();
          const held = calls.map(({ deadlineMs }) => createHeld('s', deadlineMs));
          held.forEach((one, i) => {
            queue.join(i % 3, one, 1, 1);
            queue.tryAt(i % 3, Number.POSITIVE_INFINITY);
          });
          held.forEach((one, i) => {
            if (calls[i]?.leaves) queue.leave(one);
          });
          for (const slot of queue.rows()) queue.tryAt(slot, Number.POSITIVE_INFINITY);
          for (let nowMs = 0; nowMs <= 101; nowMs += 10) {
            const left = held.filter((one, i) => !calls[i]?.leaves && one.deadlineMs > nowMs - 10);
            const soonest = Math.min(...left.map((one) => one.deadlineMs));
            expect(queue.nextWakeMs()).toBeLessThanOrEqual(soonest);
            const expired = queue.expired(nowMs);
            expect(new Set(expired)).toEqual(new Set(left.filter((one) => one.deadlineMs <= nowMs)));
            for (const one of expired) queue.leave(one);
          }
          expect(queue.size).toBe(0);
          expect(queue.nextWakeMs()).toBe(Number.POSITIVE_INFINITY);
        },
      ),
    );
  });
});
