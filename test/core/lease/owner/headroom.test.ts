import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Headroom } from '../../../../core/lease/owner/headroom.ts';

const BURST = 100;
const PER_MS = 0.1;

/** An ideal bucket that knows each call's actual usage in advance. */
class Bucket {
  level = BURST;
  #atMs = 0;

  refill(nowMs: number): void {
    this.level = Math.min(BURST, this.level + PER_MS * (nowMs - this.#atMs));
    this.#atMs = nowMs;
  }
}

const steps = fc.array(
  fc.record({ waitMs: fc.nat(1_500), cost: fc.nat(60), unused: fc.nat(60), ranMs: fc.nat(5_000) }),
  { minLength: 1, maxLength: 30 },
);

it('a refund never leaves more in the bucket than charging the lower cost up front would have left', async () => {
  await fc.assert(
    fc.property(steps, (calls) => {
      const [charged, true_] = [new Bucket(), new Bucket()];
      const headroom = new Headroom(60_000, 64, 0);
      const ends: { atMs: number; sinceMs: number; unused: number }[] = [];
      const refill = (nowMs: number): void => {
        charged.refill(nowMs);
        true_.refill(nowMs);
        headroom.record(BURST - charged.level, nowMs);
      };
      const settleUntil = (nowMs: number): void => {
        for (const end of ends.sort((a, b) => a.atMs - b.atMs).filter(({ atMs }) => atMs <= nowMs)) {
          refill(end.atMs);
          charged.level += headroom.refund(end.unused, end.sinceMs);
          ends.splice(ends.indexOf(end), 1);
          expect(charged.level).toBeLessThanOrEqual(true_.level + 1e-6);
        }
      };
      let nowMs = 0;
      for (const { waitMs, cost, unused, ranMs } of calls) {
        nowMs += waitMs;
        settleUntil(nowMs);
        refill(nowMs);
        if (charged.level < cost) continue;
        charged.level -= cost;
        true_.level -= cost - Math.min(unused, cost);
        ends.push({ atMs: nowMs + ranMs, sinceMs: nowMs, unused: Math.min(unused, cost) });
      }
      settleUntil(Number.MAX_SAFE_INTEGER);
    }),
    { numRuns: 2_000 },
  );
});

it('refunds in full if the bucket was never full', () => {
  const headroom = new Headroom(60_000, 64, 0);
  headroom.record(80, 1_000);
  headroom.record(50, 2_000);
  expect(headroom.refund(30, 1_000)).toBe(30);
  expect(headroom.refund(30, 1_000)).toBe(20);
  expect(headroom.refund(30, 1_000)).toBe(0);
});

it('refunds nothing for a call older than the retained history', () => {
  const headroom = new Headroom(60_000, 64, 0);
  headroom.record(50, 70_000);
  expect(headroom.refund(30, 1_000)).toBe(0);
});
