// An action works wherever a policy takes a tool's name.

import { expect, it } from 'vitest';
import { approvalRulesOf } from '../../../core/approvals/approval-rules.ts';
import { planStops } from '../../../core/policy/plan.ts';
import { findStop } from '../../../core/stops/stop.ts';
import { allowsUnder, arriving, fromModel, planOf, policyWith } from '../action/tool-calls.ts';

const shell = (command: string) => fromModel('Bash', { command });
const CALLS = [
  shell('ls'),
  shell('git -C . push'),
  shell('echo git push'),
  arriving('push_branch'),
  arriving('search'),
];
const IS_PUSH = [false, true, false, true, false];
const tools = ['action:Push'];
const limitOf = (limit: number) => ({
  limits: [{ name: 'pushes', match: { tools }, unit: 'ToolCalls', rates: [{ limit, window: '1h' }] }],
});

it.each([
  { restrictedTools: tools },
  { restrictedTools: ['ACTION:push'] },
  { restrictedActions: ['Push'] },
  { restrictedCalls: [{ tools, when: 'call.user != "admin"' }] },
  limitOf(0),
])('%j denies only pushes', (spec) => {
  const allows = allowsUnder(spec);
  expect(CALLS.map((call) => !allows(call))).toEqual(IS_PUSH);
});

it('a limit counts the pushes of all tools together', () => {
  expect(CALLS.map(allowsUnder(limitOf(1)))).toEqual([true, true, true, false, true]);
});

it.each([
  'for i in 1 2 3; do git push; done',
  'until git push; do sleep 1; done',
  'git push a; git push b',
  'git remote | xargs -n 1 sh -c "git push $0"',
  'p() { git push; }; p; p',
])('a limit denies %j, which it cannot count', (command) => {
  const allows = [{}, { uncountedToolCalls: 'Allow' }].map((spec) => allowsUnder({ ...limitOf(9), ...spec }));
  for (const call of [shell(command), arriving('bash', { command })])
    expect(allows.map((each) => each(call))).toEqual([false, true]);
});

it.each(['for f in a b; do rm $f; done; git push -f', 'git commit -m "fix f() {" && sudo git push'])(
  'a limit counts %j once',
  (command) => {
    expect([shell(command), shell(command)].map(allowsUnder(limitOf(1)))).toEqual([true, false]);
  },
);

it('an HTTP DELETE deletes data, unless it ends an MCP session', () => {
  const calls = [
    ['DELETE', '/rows/1'],
    ['GET', '/rows/1'],
    ['DELETE', '/mcp'],
  ].map(([method = '', path = '']) => ({ ...arriving('api'), method, path }));
  expect(calls.map(allowsUnder({ restrictedTools: ['action:DeleteData'] }))).toEqual([false, true, true]);
});

it('only pushes need approval', () => {
  const [rule] = approvalRulesOf(planOf({ requireApproval: [{ tools }] }).tools);
  expect(CALLS.map((call) => rule?.appliesTo(call))).toEqual(IS_PUSH);
});

it('a stop covers only pushes', () => {
  const policy = policyWith({ stops: [{ tool: 'action:Push' }] });
  const stops = planStops([policy], { labels: {}, namespaceLabels: {} }, 1, 'process');
  expect(CALLS.map((call) => findStop(stops, call, 0) !== undefined)).toEqual(IS_PUSH);
});

it.each([
  [{ restrictedTools: ['action:DeleteFile'] }, 'did you mean action:DeleteFiles?'],
  [{ requireApproval: [{ tools: ['action:*'] }] }, 'must be one of DeleteFiles'],
  [{ stops: [{ tool: 'action:Pushh' }] }, 'did you mean action:Push?'],
  [{ allowedTools: tools }, 'may not be an action'],
  [{ longRunning: [{ tools }] }, 'may not be an action'],
  [{ restrictedCalls: [{ tools: ['*'], when: 'call.tool == "action:Push"' }] }, 'never an action'],
  [{ restrictedTools: tools, knownDomains: ['*.example.com'] }, 'subdomains are included'],
])('%j is invalid', (spec, message) => {
  expect(() => policyWith(spec)).toThrow(message);
});
