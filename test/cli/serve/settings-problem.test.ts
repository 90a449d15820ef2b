import { describe, expect, it } from 'vitest';
import { settingsProblem } from '../../../cli/serve/settings-problem.ts';

/** Settings under names that a message must repeat. */
function given(...names: readonly string[]): ReadonlyMap<string, string> {
  return new Map(names.map((name) => [name, `--${name}`]));
}

describe('settings that do not go together', () => {
  it.each([
    [[], 'missing policies: give --policies PATH, a file or a directory, or --control URL'],
    [['policies', 'control'], '--policies: with --control the policies are those of the control plane'],
    [
      ['policies', 'controlToken', 'controlCa'],
      '--controlToken, --controlCa: this has no effect without --control',
    ],
    [['control', 'controlCert'], '--control-cert and --control-key belong together'],
    [['policies', 'userIssuer', 'userClaim'], '--userIssuer, --userClaim: users are verified only with'],
  ])('%j are rejected with the fix', (names, problem) => {
    expect(settingsProblem(given(...names))).toContain(problem);
  });

  it('are named as they were given, by flag or variable', () => {
    const settings = new Map([...given('control'), ['policies', 'FLYBALL_POLICIES']]);
    expect(settingsProblem(settings)).toMatch(/^FLYBALL_POLICIES: /);
  });
});

describe('settings that go together', () => {
  it.each([
    [['policies', 'state']],
    [['control', 'state']],
    [['policies', 'userKeys']],
    [['policies', 'userKeys', 'userTokenHeader', 'userClaim', 'userIssuer', 'userAudience']],
    [['control', 'controlCa', 'controlCert', 'controlKey', 'controlToken', 'pod']],
  ])('%j', (names) => {
    expect(settingsProblem(given(...names))).toBeUndefined();
  });
});
