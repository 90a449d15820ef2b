import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DeniedCallers } from '../../../sidecar/call/denied-callers.ts';

const OPEN = { id: 1, isOpen: true };
const OTHER = { id: 2, isOpen: true };
const CLOSED = { id: 1, isOpen: false };
const FIRST = { digest: 1, connection: OPEN, repeats: 0 };
const REPEAT = { digest: 1, connection: OTHER, repeats: 1 };

/** Registers a caller that was denied at time 0 and may retry after 20 s. */
function refused(call: Parameters<DeniedCallers['numberOf']>[0]): {
  callers: DeniedCallers;
  number: number;
} {
  const callers = new DeniedCallers();
  const number = callers.numberOf(call, 0);
  callers.expect(call, number, { nowMs: 0, dueMs: 20_000 });
  return { callers, number };
}

describe('a caller that sends a retry count', () => {
  it('is recognized on another connection', () => {
    const { callers, number } = refused(FIRST);
    expect(callers.numberOf(REPEAT, 1)).toBe(number);
    expect(callers.size).toBe(0);
  });

  it('is not confused with a concurrent first attempt, even on the same connection', () => {
    const { callers, number } = refused(FIRST);
    expect(callers.numberOf(FIRST, 999)).not.toBe(number);
    expect(callers.size).toBe(1);
  });

  it('is recognized when it retries without incrementing the count, as some clients do', () => {
    const { callers, number } = refused(FIRST);
    expect(callers.numberOf(FIRST, 1_000)).toBe(number);
  });

  it('is matched to the retry that is due first if several callers made the same call', () => {
    const callers = new DeniedCallers();
    callers.expect(FIRST, 10, { nowMs: 0, dueMs: 900 });
    callers.expect(FIRST, 20, { nowMs: 0, dueMs: 500 });
    callers.expect(FIRST, 30, { nowMs: 0, dueMs: 700 });
    expect([1, 2, 3].map(() => callers.numberOf(REPEAT, 600))).toEqual([20, 30, 10]);
  });

  it('is not recognized if it makes a different call', () => {
    const { callers, number } = refused(FIRST);
    expect(callers.numberOf({ ...REPEAT, digest: 2 }, 500)).not.toBe(number);
    expect(callers.size).toBe(1);
  });

  it('is treated as a new caller if it retries more than 5 s late', () => {
    const callers = new DeniedCallers();
    callers.expect(FIRST, 10, { nowMs: 0, dueMs: 500 });
    callers.expect(FIRST, 20, { nowMs: 0, dueMs: 501 });
    expect(callers.numberOf(REPEAT, 5_501)).toBe(20);
    expect(callers.numberOf(REPEAT, 5_501)).not.toBe(10);
    expect(callers.size).toBe(0);
  });
});

describe('a caller that sends no retry count', () => {
  const uncounted = { digest: 1, connection: OPEN, repeats: undefined };

  it('is recognized when it retries on the same connection', () => {
    const { callers, number } = refused(uncounted);
    expect(callers.numberOf(uncounted, 1)).toBe(number);
  });

  it('is recognized immediately on a new connection if the old one is closed', () => {
    const { callers, number } = refused({ ...uncounted, connection: CLOSED });
    expect(callers.numberOf({ ...uncounted, connection: OTHER }, 1)).toBe(number);
  });

  it('is recognized on a new connection after a delay if the old one is still open', () => {
    const { callers, number } = refused(uncounted);
    expect(callers.numberOf({ ...uncounted, connection: OTHER }, 1_000)).toBe(number);
  });

  it('is not confused with identical callers that were denied at the same time', () => {
    const { callers, number } = refused(uncounted);
    expect(callers.numberOf({ ...uncounted, connection: OTHER }, 999)).not.toBe(number);
  });

  it('is recognized by a dry run without being removed from the table', () => {
    const { callers, number } = refused(uncounted);
    expect(callers.preview(uncounted, 1)).toBe(number);
    expect(callers.preview({ ...uncounted, digest: 2 }, 1)).toBeUndefined();
    expect(callers.preview(uncounted, 25_001)).toBeUndefined();
    expect(callers.size).toBe(1);
  });
});

describe('the table of denied callers', () => {
  it('is bounded', () => {
    const callers = new DeniedCallers();
    for (let digest = 0; digest < 10_000; digest += 1) {
      callers.expect({ ...FIRST, digest }, digest, { nowMs: 0, dueMs: 500 });
      expect(callers.size).toBeLessThanOrEqual(4_096);
    }
  });

  it('matches a reference list for any order of denials and retries', async () => {
    const step = fc.record({
      digest: fc.nat(2),
      repeats: fc.constantFrom(0, 1),
      waitMs: fc.nat(8_000),
      passedMs: fc.nat(3_000),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const callers = new DeniedCallers();
        const list = new PlainList();
        let nowMs = 0;
        for (const { digest, repeats, waitMs, passedMs } of steps) {
          nowMs += passedMs;
          const call = { digest, connection: OPEN, repeats };
          const known = list.take(digest, nowMs, repeats > 0);
          const number = callers.numberOf(call, nowMs);
          if (known === undefined) expect(list.callers()).not.toContain(number);
          else expect(number).toBe(known);
          callers.expect(call, number, { nowMs, dueMs: nowMs + waitMs });
          list.add({ digest, caller: number, deniedMs: nowMs, dueMs: nowMs + waitMs });
          expect(callers.size).toBe(list.callers().length);
        }
      }),
    );
  });
});

type Denied = {
  readonly digest: number;
  readonly caller: number;
  readonly deniedMs: number;
  readonly dueMs: number;
};

/** The reference model. */
class PlainList {
  #list: Denied[] = [];

  add(refused: Denied): void {
    this.#list.push(refused);
  }

  callers(): number[] {
    return this.#list.map(({ caller }) => caller);
  }

  take(digest: number, nowMs: number, isRepeat: boolean): number | undefined {
    this.#list = this.#list.filter((one) => one.digest !== digest || one.dueMs + 5_000 >= nowMs);
    const sameCall = this.#list.filter((one) => one.digest === digest);
    const byDue = sameCall.sort((a, b) => a.dueMs - b.dueMs);
    const isLater = (one: Denied): boolean => nowMs - one.deniedMs >= 1_000;
    const due = isRepeat ? byDue[0] : byDue.find(isLater);
    this.#list = this.#list.filter((one) => one !== due);
    return due?.caller;
  }
}
