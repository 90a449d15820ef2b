import { expect, it } from 'vitest';
import { longestTravelMs } from '../../../examples/cluster/travel.ts';

it.each<[rule: string, admittedMs: number[], arrivedMs: number[], travelMs: number]>([
  ['each arrival is matched to one admission', [0, 100], [150, 150], 150],
  ["a call that never arrived does not inflate the others' travel time", [0, 100, 200], [110, 230], 30],
  ['slight clock skew does not make a call late', [100, 200], [99, 198], 0],
  ['the travel time is zero if no call arrived', [100], [], 0],
])('%s', (_rule, admittedMs, arrivedMs, travelMs) => {
  expect(longestTravelMs(admittedMs, arrivedMs)).toBe(travelMs);
});
