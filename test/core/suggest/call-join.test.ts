import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CallJoin, type JoinBounds, type JoinedCall } from '../../../core/suggest/call-join.ts';
import { observed } from './observed.ts';

const USE = { inputTokens: 10, outputTokens: 5, costMicros: 7 };

function createJoin(bounds: Partial<JoinBounds> = {}): { join: CallJoin; taken: JoinedCall[] } {
  const taken: JoinedCall[] = [];
  const join = new CallJoin({ maxCalls: 100, maxMs: 1_000_000, ...bounds }, (joined) => taken.push(joined));
  return { join, taken };
}

function times(taken: readonly JoinedCall[]): number[] {
  return taken.map(({ call }) => call.atMs);
}

describe('logged calls', () => {
  it('are emitted in admission order, regardless of completion order', () => {
    const { join, taken } = createJoin();
    for (const at of [1, 2, 3]) join.started(`c${at}`, observed(at));
    for (const at of [3, 2, 1]) join.ended(`c${at}`, { ...USE, outputTokens: at });
    join.finish();
    expect(taken.map(({ call, use }) => [call.atMs, use?.outputTokens])).toEqual([
      [1, 1],
      [2, 2],
      [3, 3],
    ]);
  });

  it('expire without usage if they never settle, and do not block others', () => {
    const { join, taken } = createJoin({ maxMs: 50 });
    join.started('lost', observed(0));
    join.started('over', observed(10));
    join.ended('over', USE);
    join.started('later', observed(51));
    expect(times(taken)).toEqual([0, 10]);
    expect(taken.map(({ use }) => use !== undefined)).toEqual([false, true]);
    join.ended('lost', USE);
    join.finish();
    expect(times(taken)).toEqual([0, 10, 51]);
  });

  it('use bounded memory even if log lines are missing', () => {
    const { join, taken } = createJoin({ maxCalls: 8 });
    for (let i = 0; i < 1_000; i++) {
      join.started(`c${i}`, observed(0));
      expect(join.open).toBeLessThanOrEqual(8);
    }
    join.finish();
    expect([taken.length, join.open]).toEqual([1_000, 0]);
  });

  it('are skipped if their start was not logged', () => {
    const { join, taken } = createJoin();
    join.ended('unknown', USE);
    join.finish();
    expect(taken).toEqual([]);
  });

  it('record the concurrency of their agent, user, tool and model, including themselves', () => {
    const { join, taken } = createJoin();
    join.started('1', observed(1, { user: 'ann' }));
    join.started('2', observed(2, { user: 'bob' }));
    join.started('3', observed(3, { kind: 'HTTP', tool: 'search', user: 'bob' }));
    join.started('other agent', observed(3, { agent: 'b', user: 'bob' }));
    join.ended('1', USE);
    join.started('4', observed(4, { user: 'ann', model: 'm2' }));
    join.finish();
    // The columns are agent, user, tool and model. Tool calls have no model, and model calls have no tool.
    expect(taken.map(({ atOnce }) => atOnce)).toEqual([
      [1, 1, 0, 1],
      [2, 1, 0, 2],
      [3, 2, 1, 0],
      [1, 1, 0, 1],
      [3, 1, 0, 1],
    ]);
  });

  it('have the same concurrency as a brute-force interval count', async () => {
    const span = fc.record({
      from: fc.nat(40),
      length: fc.integer({ min: 1, max: 20 }),
      user: fc.constantFrom('ann', 'bob'),
    });
    await fc.assert(
      fc.property(fc.array(span, { maxLength: 40 }), (spans) => {
        const sorted = spans.toSorted((a, b) => a.from - b.from);
        const expected = sorted.map((call, at) => {
          const before = sorted.slice(0, at + 1).filter(({ from, length }) => from + length > call.from);
          return [before.length, before.filter(({ user }) => user === call.user).length];
        });
        expect(play(sorted)).toEqual(expected);
      }),
    );
  });
});

type Span = { readonly from: number; readonly length: number; readonly user: string };

/** For each call, the concurrency of its agent and of its user. */
function play(spans: readonly Span[]): number[][] {
  const { join, taken } = createJoin();
  const lines = spans.flatMap(({ from, length, user }, i) => [
    { atMs: from, isStart: 1, write: () => join.started(`${i}`, observed(from, { user })) },
    { atMs: from + length, isStart: 0, write: () => join.ended(`${i}`, USE) },
  ]);
  // At equal timestamps, ends sort before starts.
  lines.sort((a, b) => a.atMs - b.atMs || a.isStart - b.isStart);
  for (const { write } of lines) write();
  join.finish();
  return taken.map(({ atOnce }) => atOnce.slice(0, 2));
}
