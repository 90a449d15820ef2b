import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { DAY_MS } from '../../../../core/common/time-units.ts';
import type { HourSum } from '../../../../core/history/hour-sum.ts';
import { ShadowResults } from '../../../../operator/kube/status/shadow-condition.ts';
import { answerOf, START_MS, sumOf } from '../../../lib/history/sums.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { allow, readPolicy } from '../sample-policies.ts';

const ENFORCED = readPolicy(allow(1));
const SHADOW = readPolicy(allow(1, { mode: 'Shadow' }));
const LABEL = `agents/${SHADOW.name}`;

function createWorld(...given: Partial<HourSum>[]) {
  const sums = given.map((each) => sumOf({ namespace: 'agents', reason: 'BUDGET_EXHAUSTED', ...each }));
  const [clock, queries] = [new VirtualClock(START_MS), [] as unknown[]];
  const results = new ShadowResults(async (query) => {
    queries.push(query);
    return answerOf(sums, query);
  }, clock);
  const conditionOf = async (policy = SHADOW) => {
    results.conditionOf(policy);
    await nextTurn();
    return results.conditionOf(policy);
  };
  return { clock, queries, conditionOf };
}

it("names what a Shadow policy would have denied in the last day, and nothing of other policies' results", async () => {
  const { clock, conditionOf } = createWorld(
    { limit: `${LABEL}/daily`, shadowDenied: 3, user: 'secret' },
    { limit: LABEL, reason: 'TOOL_RESTRICTED', shadowDenied: 5 },
    { limit: `${LABEL}/enforced`, denied: 7 },
    { limit: `${LABEL}-2/daily`, shadowDenied: 11 },
    { limit: `${LABEL}/daily`, namespace: 'other', shadowDenied: 13 },
  );
  expect(await conditionOf()).toMatchObject({
    type: 'WouldDeny',
    status: 'True',
    message:
      'in the last 24 hours, Shadow mode would have denied 8 calls: 5 by a rule (TOOL_RESTRICTED), 3 by limit daily (BUDGET_EXHAUSTED). To see whose, run kubectl flyball usage --since 24h --by limit,user -n agents',
  });
  clock.advance(DAY_MS);
  expect(await conditionOf()).toMatchObject({ status: 'False', reason: 'NoShadowDenials' });
});

it('counts every namespace for a cluster policy', async () => {
  const limit = `/${SHADOW.name}/daily`;
  const { conditionOf } = createWorld({ limit, shadowDenied: 1 }, { limit, namespace: 'b', shadowDenied: 2 });
  expect((await conditionOf({ ...SHADOW, namespace: undefined }))?.message).toMatch(
    /3 by limit daily .* -A$/,
  );
});

it('reads the history once a minute, and only for a policy that uses Shadow mode', async () => {
  const { clock, queries, conditionOf } = createWorld();
  expect([await conditionOf(ENFORCED), queries]).toEqual([undefined, []]);
  for (let seconds = 0; seconds < 120; seconds += 20) {
    await conditionOf();
    clock.advance(20_000);
  }
  expect(queries).toHaveLength(2);
});
