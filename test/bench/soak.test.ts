// `make soak` in small: every kind of call through a real sidecar, and a judge that misses nothing.

import { beforeAll, describe, expect, it } from 'vitest';
import { CALL_KINDS } from '../../bench/soak/call-kinds.ts';
import { type Books, judgeBooks, judgeMemory, toCounts } from '../../bench/soak/judge.ts';
import { soak } from '../../bench/soak/soak.ts';
import { DECK_CALLS } from '../../bench/soak/traffic.ts';

const MIB = 1_024 * 1_024;

describe.runIf(process.platform === 'linux')('calls of every kind, with aborts and errors', () => {
  let books: Books;
  beforeAll(async () => {
    ({ books } = await soak(DECK_CALLS));
  });

  it('leave nothing open, and are counted as the upstream and the callers count them', () => {
    expect(judgeBooks(books)).toEqual([]);
    expect(Object.keys(books.played).sort()).toEqual(Object.keys(CALL_KINDS).sort());
    expect(toCounts(books).filter(({ sidecar }) => sidecar === 0)).toEqual([]);
  });

  it.each<[string, () => Partial<Books>]>([
    [
      'a gauge is not zero: flyball_held_calls 1',
      () => ({ metrics: books.metrics.replace('\nflyball_held_calls 0', '\nflyball_held_calls 1') }),
    ],
    ['input tokens', () => ({ meter: { ...books.meter, inputTokens: books.meter.inputTokens + 1 } })],
    ['still open at the upstream', () => ({ meter: { ...books.meter, openCalls: 1 } })],
    ['left early reached the upstream', () => ({ meter: { ...books.meter, uncertainCalls: DECK_CALLS } })],
    ['open sockets have grown', () => ({ last: { ...books.last, sockets: books.warm.sockets + 1 } })],
    ['open files have grown', () => ({ last: { ...books.last, others: books.warm.others + 20 } })],
  ])('would fail with "%s"', (finding, change) => {
    expect(judgeBooks({ ...books, ...change() })).toEqual([expect.stringContaining(finding)]);
  });
});

describe('resident memory after the warm-up', () => {
  const judge = (mibAt: (part: number) => number) =>
    judgeMemory(Array.from({ length: 40 }, (_, part) => mibAt(part) * MIB));

  it('may swing', () => {
    expect(judge((part) => 100 + (part % 2) * 40)).toEqual([]);
  });

  it('may not go on growing', () => {
    expect(judge((part) => 100 + part)).toEqual([
      'resident memory has grown from 104 MiB after the warm-up to 134 MiB',
    ]);
  });
});
