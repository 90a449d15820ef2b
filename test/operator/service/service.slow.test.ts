// Runs a large service in virtual time, across the end of a month. `make sim-service` runs it for 500 days, which is
// beyond the 13 months that the usage history keeps.

import { beforeAll, expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { monthStartOf } from '../../../core/history/closed-months.ts';
import { heapBytes } from '../../core/heap-bytes.ts';
import {
  CALLS_A_DAY,
  CUSTOMERS,
  type DaySample,
  type MonthCosts,
  OPEN_APPROVALS,
  SimulatedService,
} from './simulated-service.ts';

const DAYS = Number(process.env.DAYS ?? 13);
const START_MS = Date.UTC(2027, 0, 22);

type Sample = DaySample & { readonly heapBytes: number };

/** Each measure, and the day by which the first of its records have ended. */
const MEASURES: readonly { name: string; fromDay: number; of(sample: Sample): number }[] = [
  { name: 'buckets', fromDay: 5, of: ({ buckets }) => buckets },
  { name: 'bytes of saved usage', fromDay: 5, of: ({ etcdBytes }) => etcdBytes.usage },
  { name: 'bytes of tokens', fromDay: 60, of: ({ etcdBytes }) => etcdBytes.tokens },
  { name: 'bytes of object owners', fromDay: 75, of: ({ etcdBytes }) => etcdBytes.objects },
  { name: 'bytes of approvals', fromDay: 110, of: ({ etcdBytes }) => etcdBytes.approvals },
  {
    name: 'bytes of memory outside the history',
    fromDay: 110,
    of: (sample) => sample.heapBytes - sample.etcdBytes.history,
  },
  { name: 'bytes of history', fromDay: 435, of: ({ etcdBytes }) => etcdBytes.history },
];

const service = new SimulatedService(START_MS);
const samples: Sample[] = [];
const months: MonthCosts[] = [];

beforeAll(async () => {
  for (let day = 0; day < DAYS; day++) {
    // A collection takes long, and so it is done every fifth day.
    samples.push({ ...(await service.runDay()), heapBytes: day % 5 === 4 ? heapBytes() : 0 });
    if (day % 30 === 29) process.stderr.write(`day ${day + 1}: ${JSON.stringify(samples.at(-1))}\n`);
    // On the third of a month, the previous one has closed.
    const todayMs = START_MS + day * DAY_MS;
    if (todayMs === monthStartOf(todayMs) + 2 * DAY_MS)
      months.push(await service.costsOf(monthStartOf(todayMs - 3 * DAY_MS)));
  }
}, DAYS * 60_000);

it('no call is denied, no table is full, and 500 approvals stay open', () => {
  expect([service.calls, service.denials]).toEqual([DAYS * CALLS_A_DAY, new Map()]);
  expect(new Set(samples.map(({ openApprovals }) => openApprovals))).toEqual(new Set([OPEN_APPROVALS]));
});

it("each customer's monthly cost equals the provider's meter, in its budget and in the history", () => {
  expect(months.length).toBeGreaterThan(0);
  for (const { meter, budget, history } of months) {
    expect(meter.size).toBe(CUSTOMERS);
    expect({ budget, history }).toEqual({ budget: meter, history: meter });
  }
});

it.for(MEASURES.filter(({ fromDay }) => fromDay < DAYS))(
  'the $name level off',
  async ({ fromDay, of }, { annotate }) => {
    const values = samples.slice(fromDay).map(of);
    const half = Math.floor(values.length / 2);
    const [earlier, later] = [Math.max(...values.slice(0, half)), Math.max(...values.slice(half))];
    await annotate(`at most ${earlier} from day ${fromDay}, and ${later} from day ${fromDay + half}`);
    expect(later).toBeLessThanOrEqual(1.05 * earlier);
  },
);
