import { expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { GrowthCheck } from '../../../lib/notices/growth-check.ts';
import { SentInMemory } from '../../../lib/notices/sent-notices.ts';
import { SILENT } from '../../silent-log.ts';
import { answerOf, growingSums, START_MS, sumOf } from '../history/sums.ts';

/** Each call of `start` stands for another process with the same history. */
function createWorld(sums: readonly HourSum[]) {
  const state = { wallMs: START_MS, queries: 0, isBroken: false };
  const [reports, warnings]: [string[], string[]] = [[], []];
  const sent = new SentInMemory();
  const start = () =>
    new GrowthCheck({
      clock: { wallMs: () => state.wallMs },
      log: { ...SILENT, warn: (message) => void warnings.push(message) },
      metrics: { creeps: { at: () => ({ value: 0, add: () => undefined }) } },
      history: {
        revisions: async () => [],
        query: async (query) => {
          state.queries += 1;
          if (state.isBroken) throw new Error('unavailable');
          return answerOf(sums, query);
        },
      },
      sent,
      policyOf: () => ({ namespace: undefined, name: 'no-loops' }),
      report: (_, { sentences }) => reports.push(sentences),
    });
  return { state, reports, warnings, start };
}

it('reads the history once a day, however many processes share it', async () => {
  const { state, start } = createWorld([]);
  for (; state.wallMs < START_MS + DAY_MS; state.wallMs += HOUR_MS) await start().run();
  expect(state.queries).toBe(35);
});

it.each([
  ['a lasting increase once', (day: number) => (day < 0 ? 100 : 200), 1],
  ['continued growth about every three weeks', (day: number) => 100 * 1.05 ** Math.max(0, day), 3],
])('reports %s', async (_, callsOf, times) => {
  const { state, reports, start } = createWorld(
    Array.from({ length: 95 }, (_, at) =>
      sumOf({ hourMs: START_MS + (at - 35) * DAY_MS, calls: callsOf(at - 35) }),
    ),
  );
  for (; state.wallMs < START_MS + 60 * DAY_MS; state.wallMs += DAY_MS) await start().run();
  expect(reports).toHaveLength(times);
});

it('warns if the history cannot be read, and tries again in the next hour', async () => {
  const { state, reports, warnings, start } = createWorld(growingSums(START_MS));
  const check = start();
  state.isBroken = true;
  await check.run();
  await check.run();
  expect(warnings).toEqual(['failed to check the usage history for growth']);
  Object.assign(state, { isBroken: false, wallMs: START_MS + HOUR_MS });
  await check.run();
  expect(reports).toHaveLength(1);
});

it('leaves an abandoned check to the next process', async () => {
  const { reports, start } = createWorld(growingSums(START_MS));
  const check = start();
  await Promise.all([check.run(), check.close()]);
  expect(reports).toEqual([]);
  await start().run();
  expect(reports).toHaveLength(1);
});

it('removes control characters from names', async () => {
  const { reports, start } = createWorld(growingSums(START_MS, { model: 'a\u001b[2J\u202eb' }));
  await start().run();
  expect(reports).toEqual([expect.stringContaining('the model a[2Jb at')]);
});
