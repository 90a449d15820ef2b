import { describe, expect, it } from 'vitest';
import { settingsProblem } from '../../../cli/local-sidecar/settings-problem.ts';

/** Settings keyed by the names that the error message must quote. */
function given(...names: readonly string[]): ReadonlyMap<string, string> {
  return new Map(names.map((name) => [name, `--${name}`]));
}

describe('incompatible settings', () => {
  it.each([
    [[], 'missing policies: pass --policies PATH (a file or a folder) or --control URL'],
    [
      ['policies', 'control'],
      '--policies: cannot be combined with --control, because the control plane provides the policies',
    ],
    [['policies', 'controlToken', 'controlCa'], '--controlToken, --controlCa: requires --control'],
    [['control', 'controlCert'], '--control-cert and --control-key must be specified together'],
    [['policies', 'listen', 'grpcPort'], '--grpcPort: cannot be combined with --listen'],
    [['policies', 'userIssuer', 'userClaim'], '--userIssuer, --userClaim: requires --user-keys FILE'],
  ])('are rejected with a suggested fix: %j', (names, problem) => {
    expect(settingsProblem(given(...names))).toContain(problem);
  });

  it('are reported using the name of the flag or variable that set them', () => {
    const settings = new Map([...given('control'), ['policies', 'FLYBALL_POLICIES']]);
    expect(settingsProblem(settings)).toMatch(/^FLYBALL_POLICIES: /);
  });
});

describe('compatible settings', () => {
  it.each([
    [['policies', 'state']],
    [['control', 'state']],
    [['policies', 'userKeys']],
    [['policies', 'userKeys', 'userTokenHeader', 'userClaim', 'userIssuer', 'userAudience']],
    [['control', 'controlCa', 'controlCert', 'controlKey', 'controlToken', 'pod']],
  ])('are accepted: %j', (names) => {
    expect(settingsProblem(given(...names))).toBeUndefined();
  });
});
