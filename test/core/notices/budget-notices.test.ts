import { expect, it } from 'vitest';
import { NO_AMOUNTS } from '../../../core/history/hour-sum.ts';
import { toBudgetNotices } from '../../../core/notices/budget-notices.ts';
import { toKubectlCommand } from '../../../core/notices/notice.ts';
import { MAX_SINGLE } from '../../../core/notices/storm.ts';
import { describeTopAgents, toTopAgentsQuery } from '../../../core/notices/top-agents.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { KeyStatus } from '../../../core/view/limit-status.ts';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { createRule } from '../sample-rules.ts';

/** The notices of a cluster-wide budget in which these keys are exhausted. */
function noticesOf(per: LimitRule['per'], keys: readonly (readonly string[])[]) {
  const calendar = { period: 'Total', timeZone: 'UTC' } as const;
  const shape = { capacity: 100, limit: 100, windowMs: 0, calendar };
  const rule = createRule({ namespace: undefined, unit: 'Requests', per, shape, warnAt: [80] });
  const status = { rule, remaining: 0, usedPercent: 100, resetMs: 0 };
  const statusesByKey = () =>
    keys.map(
      (key): KeyStatus => ({
        key,
        status,
        trust: 'trusted',
        verifiedUser: undefined,
        isOverflow: false,
        usedPerS: 0,
      }),
    );
  const context = { keeper: '', wallMs: 0, toCommand: toKubectlCommand };
  return runToCompletion(toBudgetNotices({ revision: 1, rules: [rule], statusesByKey }, context)).notices;
}

it('tells each namespace about its part of a cluster-wide budget, however many are exhausted', () => {
  const teams = Array.from({ length: 3 * MAX_SINGLE }, (_, at) => `team-${at}`);
  const crowd = teams.map((user) => ['crowd', user]);
  const notices = noticesOf(['tenant', 'user'], [...teams.map((team) => [team, 'ann']), ...crowd]);
  expect(notices.map(({ labels }) => labels.namespace)).toEqual([...teams, 'crowd']);
  expect(notices.at(-1)?.isSummary).toBe(true);
});

it("names only the agents with the key's label, each with its namespace", () => {
  const [{ spending } = {}] = noticesOf(['label:team'], [['sales']]);
  const rowOf = (agent: string, team: string) => ({
    ...NO_AMOUNTS,
    namespace: 'shared',
    agent,
    labels: JSON.stringify({ 'label:team': team }),
    calls: 7,
  });
  const rows = [rowOf('mailer', 'sales'), rowOf('coder', 'research')];
  expect(spending && describeTopAgents(spending, toTopAgentsQuery(spending, 0), rows)).toMatch(
    /: shared\/mailer \(7 requests\)\.$/,
  );
});
