import { describe, expect, it } from 'vitest';
import { parsePolicy } from '../../../core/policy/parse.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { MAX_REASON_LENGTH } from '../../../core/policy/stop-rule.ts';
import { planAnomaly } from '../../../core/runaways/anomaly-plan.ts';
import { RUNAWAY_ID, toQuarantineAction, toRunawayId } from '../../../core/runaways/quarantine.ts';
import { withSpec } from '../policy/policies.ts';

describe('the action for runaways', () => {
  const acting = (action: string, more: object = {}) => ({ anomaly: { action }, ...more });

  /** The policy is named after its index. */
  function toPolicy(spec: Record<string, unknown>, at: number): Policy {
    const parsed = parsePolicy({ ...withSpec(spec), metadata: { name: `p${at}`, namespace: 'agents' } });
    if (parsed.kind !== 'valid') throw new Error(JSON.stringify(parsed.problems));
    return parsed.policy;
  }
  const planOf = (specs: readonly Record<string, unknown>[]) =>
    planAnomaly(specs.map(toPolicy), { labels: {}, namespaceLabels: {} }, 7, 'process');

  it.each([
    [
      'is the strongest of all policies',
      [acting('Throttle'), acting('Quarantine'), acting('Alert')],
      'Quarantine',
      'p1',
    ],
    [
      'comes from the first policy that sets it',
      [acting('Alert'), acting('Throttle'), acting('Throttle')],
      'Throttle',
      'p1',
    ],
    ['is Alert in Shadow mode', [acting('Quarantine', { mode: 'Shadow' })], 'Alert', 'p0'],
  ])('%s', (_, specs, action, name) => {
    expect(planOf(specs)).toEqual({ action, policy: { namespace: 'agents', name, revision: 7 } });
  });

  it('is unset if no policy that selects the agent configures an action, even in Shadow mode', () => {
    const ofOthers = acting('Quarantine', { selector: { matchLabels: { app: 'other' } } });
    expect(planOf([{}, { mode: 'Shadow' }, ofOthers])).toBeUndefined();
  });
});

describe('a quarantine', () => {
  const quarantine = { runaway: '0000000a', policy: 'p', reason: 'x'.repeat(MAX_REASON_LENGTH + 1) };

  it('formats its subject as eight hex digits, even for a negative hash', () => {
    expect([10, -1].map(toRunawayId)).toEqual(['0000000a', 'ffffffff']);
    expect(['0000000a', '0000000a0', 'a', '0000000g'].filter((id) => RUNAWAY_ID.test(id))).toEqual([
      '0000000a',
    ]);
  });

  it.each([
    [undefined, { runaway: '0000000a' }],
    ['team', { namespace: 'team', runaway: '0000000a' }],
  ])('stops only the runaway agent, for ten minutes, in namespace %s', (namespace, target) => {
    expect(toQuarantineAction(quarantine, namespace, 5_000)).toStrictEqual({
      kind: 'stop',
      target,
      by: 'the policy p',
      atMs: 5_000,
      untilMs: 605_000,
      reason: 'x'.repeat(MAX_REASON_LENGTH),
    });
  });
});
