import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { FairnessSubject } from '../../../core/call/subject.ts';
import { FairQueue, MAX_RESTING, type QueuePosition } from '../../../core/queue/fair-queue.ts';
import { TagTree } from '../../../core/queue/tag-tree.ts';

type Caller = FairnessSubject & { readonly weight: number };

const caller = (party: string, more: Partial<Caller> = {}): Caller => ({
  party,
  user: 'u',
  session: 's',
  weight: 1,
  ...more,
});

/** A queue of calls, each identified by its number. */
class Line {
  readonly calls = new FairQueue<number>();
  readonly #joined: { readonly by: Caller; readonly seat: QueuePosition<number> }[] = [];

  join(by: Caller, count = 1, amount = 1): void {
    for (let i = 0; i < count; i++) {
      const order = this.#joined.length;
      const seat = this.calls.join(order, {
        subject: by,
        weight: by.weight,
        amount,
        order,
        isReturning: false,
      });
      this.#joined.push({ by, seat });
    }
  }

  /** Serves `count` calls and returns their callers in order. */
  serve(count: number): Caller[] {
    return Array.from({ length: count }, () => {
      const head = this.#joined[this.calls.head ?? -1];
      if (head === undefined) throw new Error('nobody waits');
      this.calls.leave(head.seat, true);
      return head.by;
    });
  }
}

function countBy(served: readonly Caller[], part: keyof FairnessSubject): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const each of served) counts[each[part]] = (counts[each[part]] ?? 0) + 1;
  return counts;
}

describe('a fair queue', () => {
  it('serves parties in the ratio of their weights, in units', () => {
    const line = new Line();
    line.join(caller('light'), 100);
    line.join(caller('heavy', { weight: 16 }), 100, 4);
    expect(countBy(line.serve(50), 'party')).toEqual({ light: 10, heavy: 40 });
  });

  it.each(['user', 'session'] as const)('gives a party no advantage for using a hundred %s names', (part) => {
    const line = new Line();
    for (let i = 0; i < 100; i++) line.join(caller('many', { [part]: `${i}` }));
    line.join(caller('one'), 100);
    expect(countBy(line.serve(40), 'party')).toEqual({ many: 20, one: 20 });
  });

  it('gives a user no advantage for opening a hundred sessions', () => {
    const line = new Line();
    for (let i = 0; i < 100; i++) line.join(caller('p', { user: 'many', session: `${i}` }));
    line.join(caller('p', { user: 'one' }), 100);
    expect(countBy(line.serve(40), 'user')).toEqual({ many: 20, one: 20 });
  });

  it("tracks a party's usage across sequential calls in new sessions", () => {
    const line = new Line();
    line.join(caller('heavy', { weight: 4 }), 100);
    const served: Caller[] = [];
    for (let i = 0; i < 50; i++) {
      if (i === 0 || served.at(-1)?.party === 'light') line.join(caller('light', { session: `${i}` }));
      served.push(...line.serve(1));
    }
    expect(countBy(served, 'party')).toEqual({ heavy: 40, light: 10 });
  });

  it.each([
    ['party', 16, 16 / 116],
    ['session', 1, 1 / 101],
  ] as const)(
    'gives a %s its fair share against a stream of new competitors that each make one call',
    (part, weight, share) => {
      const line = new Line();
      const steady = caller('p', { weight });
      let names = 0;
      const joinNew = (): void => line.join(caller('p', { [part]: `${names++}` }));
      line.join(steady, 1_000);
      for (let i = 0; i < 100; i++) joinNew();
      let served = 0;
      for (let i = 0; i < 3_000; i++) {
        if (line.serve(1)[0] === steady) served += 1;
        else joinNew();
      }
      expect(served / 3_000 / share).toBeGreaterThan(0.8);
      expect(served / 3_000 / share).toBeLessThan(1.2);
    },
  );

  it('estimates the cost queued ahead of a new call to within one call per party', async () => {
    const anyCaller = fc.nat({ max: 4 }).map((at) => caller(`p${at}`, { weight: 2 ** at }));
    const anyBatches = fc.array(fc.tuple(anyCaller, fc.integer({ min: 1, max: 40 }), fc.nat({ max: 20 })), {
      maxLength: 8,
    });
    await fc.assert(
      fc.property(anyBatches, anyCaller, (batches, by) => {
        const line = new Line();
        for (const [each, count, served] of batches) {
          line.join(each, count, 100);
          line.serve(Math.min(served, line.calls.length));
        }
        const newCall = { ...by };
        const told = line.calls.amountBefore(newCall, newCall.weight);
        line.join(newCall, 1, 100);
        const before = 100 * line.serve(line.calls.length).indexOf(newCall);
        expect(told).toBeGreaterThanOrEqual(before);
        expect(told).toBeLessThanOrEqual(before + 4 * 100);
      }),
    );
  });

  it("counts calls from the same party's other users and sessions, and from other parties, as ahead of a new call", () => {
    const line = new Line();
    line.join(caller('p'), 3);
    line.join(caller('p', { session: 'other' }), 50);
    line.join(caller('p', { user: 'other' }), 50);
    line.join(caller('other'), 50);
    const newCall = caller('p');
    expect(line.calls.amountBefore(newCall, 1)).toBe(3 + 4 + 8 + 16);
  });

  it('tracks a bounded number of subjects, however many it has served', () => {
    const line = new Line();
    for (let i = 0; i < MAX_RESTING; i++) {
      line.join(caller(`p${i}`));
      line.serve(1);
    }
    expect(line.calls.resting).toBeLessThanOrEqual(MAX_RESTING);
  });
});

describe('TagTree', () => {
  it('matches a reference list for the minimum, prefix queries and suffix sums', async () => {
    const small = fc.nat({ max: 20 });
    const anyTags = fc.array(fc.record({ at: small, weight: small, extra: small, stays: fc.boolean() }), {
      maxLength: 50,
      size: 'max',
    });
    await fc.assert(
      fc.property(anyTags, small, (given, point) => {
        const tree = new TagTree<number>();
        const all = given.map((each, order) => ({
          ...each,
          order,
          tag: tree.add(order, { ...each, order }),
        }));
        for (const { tag, stays } of all) if (!stays) tree.remove(tag);
        const left = all.filter(({ stays }) => stays);
        const beyond = left.filter(({ at }) => at > point);
        expect(tree.first).toBe(left.toSorted((a, b) => a.at - b.at)[0]?.tag);
        expect(tree.upTo(point)).toEqual(left.filter(({ at }) => at <= point).map(({ order }) => order));
        expect(tree.beyond(point)).toBe(
          beyond.reduce((sum, { at, weight, extra }) => sum + weight * (at - point) + extra, 0),
        );
      }),
    );
  });
});
