import { beforeEach, expect, it } from 'vitest';
import type { ShareReport } from '../../../core/share/messages.ts';
import { type FreeUnits, ShareBook } from '../../../core/share/owner/share-book.ts';
import { createDecider } from '../obedient-callers.ts';
import { createCall, createRule } from '../sample-rules.ts';

/** It earns one unit a second. */
const BURST = 100;

/** Of a sidecar that holds nothing, and lives on half of the limit when it is cut off. */
const HALF: ShareReport = {
  ...{ bucket: 1, of: undefined, session: 1, acked: 0, leasedTotal: 0, returned: 0, level: 0, refunded: 0 },
  ...{ refundAgeMs: 0, part: 0.5, aloneMs: 0, typical: 1, largest: 1, periodEndMs: 0 },
  ...{ isIdle: false, isOver: false },
};

let free: FreeUnits;
let book: ShareBook;
beforeEach(() => {
  const rule = createRule({ shape: { capacity: BURST, limit: 60, windowMs: 60_000 } });
  const { ownerBuckets } = createDecider([rule], [], true);
  const bucket = ownerBuckets.find(rule.id, createCall(), 0);
  if (bucket === undefined) throw new Error('there is no such rule');
  free = ownerBuckets.freeUnitsOf(bucket);
  const limit = { part: { milliPerS: 1_000, burst: BURST }, queues: false };
  book = new ShareBook(limit, free, { strangePart: 0, emptyAtMs: Number.NEGATIVE_INFINITY }, 0);
});

/** Others use all that the owner has. Returns how much that was. */
function useAll(nowMs: number): number {
  const { level } = free.refill(nowMs);
  free.take(level);
  return level;
}

/** The sidecar takes an answer, and says so in time. */
function hear(id: string, nowMs: number): void {
  book.report(id, HALF, nowMs);
  const { number: acked = 0 } = book.answer(id, nowMs) ?? {};
  book.report(id, { ...HALF, acked }, nowMs);
}

it('what a sidecar has earned by itself is not given out anew when it gives it back late, and may be earning again', () => {
  hear('other', 0);
  book.report('sidecar', { ...HALF, aloneMs: 50_000 }, 0);
  expect(book.answer('sidecar', 0)).toMatchObject({ number: 1 });
  const lateMs = 9_000;
  hear('other', lateMs);
  book.sweep(0, lateMs);
  useAll(lateMs);
  book.report('sidecar', { ...HALF, acked: 1, level: 50 }, lateMs);
  book.report('sidecar', { ...HALF, acked: 1, returned: 50 }, lateMs);
  expect(free.refill(lateMs).level).toBe(0);
});

it('what a sidecar may hold that is cut off is not given out when others come and go', () => {
  for (const id of ['away', 'unsteady']) hear(id, 0);
  let nowMs = 0;
  const passes = (ms: number): void => {
    nowMs += ms;
    book.sweep(0, nowMs);
  };
  passes(10_000);
  hear('unsteady', nowMs);
  useAll(nowMs);
  passes(200_000);
  const fromMs = nowMs;
  let used = 0;
  for (let i = 0; i < 5; i++) {
    hear('unsteady', nowMs);
    used += useAll(nowMs);
    passes(10_000);
  }
  expect(used).toBeGreaterThan(BURST / 4);
  expect(used).toBeLessThanOrEqual(BURST / 2 + (nowMs - fromMs) / 1_000);
});
