import { expect, it } from 'vitest';
import { parsePolicies } from '../../../../core/policy/parse.ts';
import { toRules } from '../../../../core/policy/plan.ts';
import { findWarnings } from '../../../../core/policy/warnings/warnings.ts';

function parse(budget: object, per = ['session']) {
  const limits = [{ name: 'calls', per, unit: 'Requests', budget: { limit: 5, period: 'Total', ...budget } }];
  const head = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name: 'p' } };
  return parsePolicies([{ ...head, spec: { limits } }])[0];
}

function policyOf(...given: Parameters<typeof parse>) {
  const parsed = parse(...given);
  return parsed?.kind === 'valid' ? parsed.policy : expect.unreachable();
}

it.each([
  ['1m', 60_000],
  ['744h', 744 * 3_600_000],
])('resetAfterIdle %s is copied to the planned rule', (resetAfterIdle, idleMs) => {
  const policy = policyOf({ resetAfterIdle });
  expect(policy.limits.flatMap((limit) => toRules(policy, limit, 1, false))).toMatchObject([{ idleMs }]);
});

it.each([
  [{ resetAfterIdle: '59s' }, 'from 1m to 744h'],
  [{ resetAfterIdle: '745h' }, 'from 1m to 744h'],
  [{ resetAfterIdle: '1h', period: 'Day' }, 'requires period Total'],
])('%o is rejected', (budget, message) => {
  expect(JSON.stringify(parse(budget))).toContain(message);
});

it('warns only about a per-session budget that never evicts sessions', () => {
  const policies = [
    policyOf({}),
    policyOf({ resetAfterIdle: '1h' }),
    policyOf({ period: 'Day' }),
    policyOf({}, ['agent']),
  ];
  const isWarned = policies.map((policy) => findWarnings(policy).join().includes('add resetAfterIdle'));
  expect(isWarned).toEqual([true, false, false, false]);
});
