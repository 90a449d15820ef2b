// A short `make soak`: every kind of call goes through a real sidecar, and the checks detect every discrepancy.

import { beforeAll, describe, expect, it } from 'vitest';
import { CALL_KINDS } from '../../bench/soak/call-kinds.ts';
import { type Books, judgeBooks, judgeMemory, type Memory, toCounts } from '../../bench/soak/judge.ts';
import { soak } from '../../bench/soak/soak.ts';
import { DECK_CALLS } from '../../bench/soak/traffic.ts';

describe.runIf(process.platform === 'linux')('a soak test with mixed calls, aborts and errors', () => {
  let books: Books;
  beforeAll(async () => {
    ({ books } = await soak(DECK_CALLS));
  });

  it('leaks no resources, and records the same counts as the upstream and the callers', () => {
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
  ])('detects an injected fault and reports "%s"', (finding, change) => {
    expect(judgeBooks({ ...books, ...change() })).toEqual([expect.stringContaining(finding)]);
  });
});

describe('memory after the warm-up', () => {
  const judge = (at: (part: number) => Memory) =>
    judgeMemory(Array.from({ length: 20 }, (_, part) => at(part)));

  it('may fluctuate', () => {
    expect(judge((part) => ({ live: part === 19 ? 60 : 30, resident: 150 + (part % 2) * 50 }))).toEqual([]);
  });

  it('must not keep growing, on or off the heap', () => {
    expect(judge((part) => ({ live: 30 + part, resident: 150 + 5 * part }))).toEqual([
      'live memory has grown from 32 MiB after the warm-up to 47 MiB',
      'resident memory has grown from 160 MiB after the warm-up to 235 MiB',
    ]);
  });
});
