import { describe, expect, it } from 'vitest';
import { FairQueue, type Joining, MAX_RESTING, type QueuePosition } from '../../../core/queue/fair-queue.ts';
import { type Tag, TagTree } from '../../../core/queue/tag-tree.ts';

/** A queue in which each party is a letter. */
class Line {
  readonly calls = new FairQueue<number>();
  readonly #joined: { readonly party: string; readonly seat: QueuePosition<number> }[] = [];

  /** Enqueues one call per letter. Returns the last call's number. */
  join(parties: string, more: Partial<Joining> = {}): number {
    for (const party of parties) {
      const order = this.#joined.length;
      const plain = { subject: { party, user: 'u', session: 's' }, weight: 1, amount: 1, isReturning: false };
      this.#joined.push({ party, seat: this.calls.join(order, { ...plain, order, ...more }) });
    }
    return this.#joined.length - 1;
  }

  /** Removes a call and returns its party. */
  leave(call: number | undefined, wasServed: boolean): string {
    const joined = this.#joined[call ?? -1];
    if (joined === undefined) throw new Error('nobody waits');
    this.calls.leave(joined.seat, wasServed);
    return joined.party;
  }

  serve(count = this.calls.length): string {
    return Array.from({ length: count }, () => this.leave(this.calls.head, true)).join('');
  }
}

describe('in a fair queue', () => {
  it('the total is the cost of the waiting calls, and an empty queue has no head', () => {
    const line = new Line();
    line.join('abc', { amount: 7 });
    line.serve(1);
    expect(line.calls.amount).toBe(14);
    line.serve();
    expect([line.calls.amount, line.calls.head]).toEqual([0, undefined]);
  });

  it('a retried call is served before the other calls in its session', () => {
    const line = new Line();
    line.join('aa');
    const returning = line.join('a', { isReturning: true });
    expect(line.calls.head).toBe(returning);
  });

  it.each(['new', 'back'])('a party that is %s gets no credit for idle time', (how) => {
    const line = new Line();
    line.join(how === 'new' ? 'aaaaaaaa' : 'baaaaaaaa');
    line.serve(line.calls.length - 3);
    line.join('bbb');
    expect(line.serve()).toBe('bababa');
  });

  it('a cancelled call costs its party nothing', () => {
    const line = new Line();
    line.leave(line.join('a', { amount: 100 }), false);
    line.join('aabb');
    expect(line.serve()).toBe('abab');
  });

  it.each([true, false])(
    'a call that is removed out of turn delays no other call (served: %s)',
    (wasServed) => {
      const line = new Line();
      line.join('a', { amount: 100 });
      line.serve();
      line.join('bb');
      line.leave(line.join('a'), wasServed);
      line.join('cc');
      expect(line.serve()).toBe('bcbc');
    },
  );
});

describe('a party that is new to a fair queue', () => {
  /** A queue with two calls from party `a`, followed by one each from `others` other parties. */
  function crowded(others: number): Line {
    const line = new Line();
    line.join('aa');
    for (let i = 0; i < others; i++) line.join('.', { subject: { party: `${i}`, user: 'u', session: 's' } });
    return line;
  }

  it.each([
    [31, 'na'],
    [32, 'an'],
  ])(
    "is served before other parties' second calls only if there are few parties (%i other parties: order %s)",
    (others, order) => {
      const line = crowded(others);
      line.serve(1 + others);
      line.join('n');
      expect(line.serve()).toBe(order);
    },
  );

  it('joins the current round when there are many parties', () => {
    const line = crowded(32);
    line.serve(1);
    line.join('n');
    expect(line.serve()).toBe(`${'.'.repeat(32)}na`);
  });

  it('keeps its position among many parties when it adds a call', () => {
    const line = crowded(32);
    line.serve(1);
    const { head } = line.calls;
    line.join('0');
    expect(line.calls.head).toBe(head);
  });
});

describe('a fair queue remembers', () => {
  it('a party, its user and its session while they have no queued call', () => {
    const line = new Line();
    line.join('aa');
    const resting = [() => line.serve(1), () => line.serve(1), () => line.join('a')].map((play) => {
      play();
      return line.calls.resting;
    });
    expect(resting).toEqual([0, 3, 0]);
  });

  it('a bounded number of idle subjects, and evicts half at a time', () => {
    const line = new Line();
    const subjectOf = (session: number) => ({ party: 'a', user: 'u', session: `${session}` });
    const pass = (session: number) => line.leave(line.join('a', { subject: subjectOf(session) }), true);
    line.join('a');
    for (let session = 0; session < MAX_RESTING; session++) pass(session);
    expect(line.calls.resting).toBe(MAX_RESTING);
    pass(MAX_RESTING);
    expect(line.calls.resting).toBe(MAX_RESTING / 2);
  });
});

describe('TagTree stays balanced', () => {
  const depthOf = (tag: Tag<number> | undefined): number =>
    tag === undefined ? 0 : 1 + Math.max(depthOf(tag.left), depthOf(tag.right));

  it.each([
    ['rising', 1],
    ['falling', -1],
  ])('with 1,000 tags inserted in %s order, and after its top nodes are removed', (_, direction) => {
    const tree = new TagTree<number>();
    const tags = Array.from({ length: 1_000 }, (_, order) =>
      tree.add(order, { at: direction * order, order }),
    );
    expect(Math.max(...tags.map(depthOf))).toBeLessThanOrEqual(30);
    tags.sort((a, b) => b.rank - a.rank);
    for (const tag of tags.splice(0, 500)) tree.remove(tag);
    expect(Math.max(...tags.map(depthOf))).toBeLessThanOrEqual(30);
  });
});
