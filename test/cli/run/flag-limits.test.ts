// The policy that the limit flags of `flyball run` generate, and the flags' errors.

import { expect, it } from 'vitest';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { run } from '../../../cli/run/run.ts';
import { invoke } from '../invoke.ts';

async function specOf(...flags: string[]) {
  const { code, out, err } = await invoke(run, [...flags, '--print-policy']);
  expect([code, err]).toEqual([0, '']);
  const load = parsePolicyFiles([{ name: 'printed.yaml', text: out }], 'new');
  expect(load).toMatchObject({ kind: 'loaded', warnings: [] });
  return JSON.parse(load.documents?.[0] ?? '').spec;
}

it('prints a valid policy with every limit', async () => {
  const flags = '--budget 2.50 --budget 5/day --calls-per-minute 30 --deny-tools send_email,delete_*';
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
  expect(await specOf(...flags.split(' '), '--deny-tools', 'no')).toEqual({
    limits: [
      {
        name: 'run-budget',
        per: ['pod'],
        unit: 'USD',
        budget: { limit: '2.50', period: 'Total' },
      },
      {
        name: 'daily-budget',
        per: ['agent'],
        unit: 'USD',
        budget: { limit: '5', period: 'Day', timeZone },
      },
      {
        name: 'calls',
        match: { kinds: ['LLM'] },
        per: ['agent'],
        unit: 'Requests',
        rates: [{ limit: 30, window: '1m', strict: true }],
      },
    ],
    restrictedTools: ['send_email', 'delete_*', 'no'],
  });
});

it('denies actions that have the prefix, and reads any other entry as a tool name', async () => {
  expect(
    await specOf('--deny-tools', 'action:DeleteFiles,DeployApp ACTION:forcepush,action:ForcePush'),
  ).toEqual({
    restrictedTools: ['action:DeleteFiles', 'DeployApp', 'action:ForcePush'],
  });
});

it.each([
  [
    'Bash(rm:*)',
    /: "Bash\(rm:\*\)" is Claude Code's .* Use Bash to .*, or action:DeleteFiles to deny deleting/,
  ],
  ['Edit,Bash(git push --force *)', /: "Bash\(git push --force \*\)" is .*, or action:ForcePush to deny/],
  ['Read(./.env) Edit', /: "Read\(\.\/\.env\)" is .* Use Read to .*, or restrictedCalls in a policy/],
])("rejects Claude Code's rule %s, and names the alternative", async (rule, problem) => {
  const { code, err } = await invoke(run, ['--deny-tools', rule, '--', 'true']);
  expect([code, err]).toEqual([2, expect.stringMatching(problem)]);
});

it('accepts a space after the colon of an action', async () => {
  expect(await specOf('--deny-tools', 'rm, Action: Push')).toEqual({
    restrictedTools: ['rm', 'action:Push'],
  });
});

it('accepts a dollar sign, and /day in any letter case', async () => {
  expect((await specOf('--budget', '$5/Day')).limits).toMatchObject([{ budget: { limit: '5' } }]);
});

it.each([
  [
    '--budget 1,50',
    /--budget: the value "1,50" is not a valid budget; must be dollars for this run, such as 2\.50/,
  ],
  ['--budget -2', /is not a valid budget/],
  ['--budget 5/month', /is not a valid budget; must be .* such as 5\/day/],
  ['--budget 0.0000001', /has more than six decimal places/],
  ['--budget 2 --budget 3', /has two budgets for the run; specify only one/],
  ['--budget 2/day --budget 3/day', /has two budgets for the day; specify only one/],
  ['--calls-per-minute 1 --calls-per-minute 100', /--calls-per-minute: .* must be an integer/],
  ['--deny-tools ,', /--deny-tools: specify a tool name/],
  ['--deny-tools Edit|Write', /--deny-tools: "Edit\|Write": must be a glob/],
  ['--deny-tools action:delete-file', /unknown action "delete-file": did you mean action:DeleteFiles\?/],
  ['--deny-tools action:*', /unknown action "\*": must be one of DeleteFiles, SendMail/],
  ['--print-policy', /--print-policy requires --budget, --plan-ceiling, --calls-per-minute or --deny-tools/],
  [
    '--deny-tools a --control http://127.0.0.1:1',
    /--deny-tools cannot be combined with --control, because .*--print-policy.*--join/,
  ],
])('rejects %s', async (flags, problem) => {
  expect(await invoke(run, [...flags.split(' '), '--', 'true'])).toEqual({
    code: 2,
    out: '',
    err: expect.stringMatching(problem),
  });
});
