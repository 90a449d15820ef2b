import { expect, it } from 'vitest';
import { LastMinute } from '../../../../sidecar/observe/records/last-minute.ts';

it('the last-minute totals exclude older events', () => {
  const minute = new LastMinute();
  for (let atMs = 0; atMs < 100_000; atMs += 500) minute.add(atMs, 1, 10);
  expect([99_900, 129_000, 159_000].map((atMs) => minute.at(atMs))).toEqual([
    { callsLastMinute: 120, tokensLastMinute: 1_200 },
    { callsLastMinute: 60, tokensLastMinute: 600 },
    { callsLastMinute: 0, tokensLastMinute: 0 },
  ]);
});
