import { describe, expect, it } from 'vitest';
import { CONSEQUENCES, causesFirst } from '../../../cli/doctor/causes.ts';
import { CHECKS } from '../../../cli/doctor/checks.ts';

const severityOf = (check: string) => CHECKS.find(({ name }) => name === check)?.severity;

/** Sorts findings written as `CHECK: WHERE`, and returns each check with its cause. */
function sorted(...findings: readonly string[]): string[] {
  const found = findings.map((text) => {
    const [check = '', where = ''] = text.split(': ');
    return { check, where, severity: severityOf(check) ?? 'mistake', problem: '', fix: '' };
  });
  return causesFirst(found).map(({ check, cause }) => (cause === undefined ? check : `${check} < ${cause}`));
}

describe('doctor findings', () => {
  it('are ordered with root causes first, then warnings, then consequences', () => {
    expect(
      sorted(
        'operator-not-ready: deployment flyball/flyball',
        'etcd-forgets: statefulset flyball/flyball-etcd',
        'webhook-unreachable: mutatingwebhookconfiguration flyball',
        'etcd-unwell: etcd',
        'policy-selects-nothing: ratelimitpolicy agents/review',
      ),
    ).toEqual([
      ...['etcd-unwell', 'policy-selects-nothing', 'etcd-forgets'],
      ...['operator-not-ready < etcd-unwell', 'webhook-unreachable < operator-not-ready'],
    ]);
  });

  it.each([
    ['sidecar-out-of-memory: pod/a in x', 'sidecar-not-ready: pod/a in x', 'sidecar-not-ready: pod/b in x'],
    [
      'label-misspelt: namespace a',
      'namespace-not-labelled: namespace a',
      'namespace-not-labelled: namespace b',
    ],
    [
      'image-not-pulled: deployment/f in a',
      'operator-not-ready: deployment a/f',
      'operator-not-ready: deployment b/f',
    ],
    ['installed-twice: deployment a/f', 'one-replica: deployment a/f', 'one-replica: deployment b/f'],
    [
      'crd-old: crd ratelimitpolicies.flyball.dev',
      'field-dropped: ratelimitpolicy a/p',
      'field-dropped: clusterratelimitpolicy p',
    ],
  ])('are attributed to the root cause "%s" only within its scope', (cause, there, elsewhere) => {
    expect(sorted(cause, there).join()).toContain(' < ');
    expect(sorted(cause, elsewhere).join()).not.toContain(' < ');
  });

  it("do not attribute agent problems to a second installation's operators", () => {
    expect(
      sorted(
        'installed-twice: deployment b/f',
        'operator-not-ready: deployment b/f',
        'sidecar-not-ready: pod/a in x',
      ),
    ).toEqual(['installed-twice', 'sidecar-not-ready', 'operator-not-ready < installed-twice']);
  });

  it('can be suppressed only by an error and never in a cycle, so exit code 1 always has a visible cause', () => {
    for (const [at, { cause, effects }] of CONSEQUENCES.entries()) {
      expect(severityOf(cause), cause).toBe('mistake');
      expect(
        effects.filter((effect) => severityOf(effect) === undefined),
        'no such checks',
      ).toEqual([]);
      const earlier = CONSEQUENCES.slice(0, at + 1).map((each) => each.cause);
      expect(
        effects.filter((effect) => earlier.includes(effect)),
        `deeper than ${cause}`,
      ).toEqual([]);
    }
  });
});
