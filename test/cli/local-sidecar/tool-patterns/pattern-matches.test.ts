// The warnings about tool patterns, for sequences of requests, calls and policy edits.

import { expect, it } from 'vitest';
import { ToolPatternMatches } from '../../../../cli/local-sidecar/tool-patterns/pattern-matches.ts';
import { parsePolicyFiles } from '../../../../cli/policy/policy-yaml.ts';
import { namesOfTool } from '../../../../core/call/tool-name.ts';
import { policyWith } from '../../../real-agents/tools/scenarios.ts';

function watch(spec: string) {
  const shown: string[] = [];
  const matches = new ToolPatternMatches({ show: (text) => shown.push(text), isFromFlag: () => false });
  const load = (text: string): void => {
    const parsed = parsePolicyFiles([{ name: 'test.yaml', text: policyWith(text) }], 'new');
    if (parsed.kind !== 'loaded') throw new Error(JSON.stringify(parsed));
    matches.loaded(parsed.policies);
  };
  load(spec);
  const offer = (tools: readonly string[], prompt = ''): void =>
    matches.offered(
      tools.map((name) => ({ names: namesOfTool(name), isRunByProvider: false })),
      Buffer.from(JSON.stringify({ prompt })),
    );
  return { matches, shown, load, offer, unmatched: () => matches.unmatched().map(({ pattern }) => pattern) };
}

it('names each unmatched pattern of each field once, with a suggestion or the offered tools', () => {
  const { shown, offer, matches } = watch(`
    restrictedTools: [BASH, "delete_*", rm, migrate, reboot], allowedTools: [only_at_servers], governAgentTools: Named,
    restrictedCalls: [{tools: [shell], when: 'call.args.force == true'}], requireApproval: [{tools: [Raed]}],
    limits: [
      {name: a, match: {tools: [write_file]}, unit: ToolCalls, rates: [{limit: 1, window: 1m}]},
      {name: b, match: {tools: [pay], upstreams: [shop]}, unit: ToolCalls, rates: [{limit: 1, window: 1m}]}]`);
  offer(['Bash', 'Read', 'Write']);
  offer(['Bash', 'Read', 'Write']);
  expect(shown).toEqual([matches.describe()]);
  expect(shown.join()).toMatchInlineSnapshot(`
    "flyball: warning: no tool that the agent has offered matches:
      policy test, restrictedTools "delete_*", "rm": did you mean
        action:DeleteFiles?
      policy test, restrictedTools "migrate", "reboot"
      policy test, restrictedCalls[0].tools "shell": did you mean Bash?
      policy test, requireApproval[0].tools "Raed": did you mean Read?
      policy test, limits[0].match.tools "write_file": did you mean Write?
      Its tools are Bash, Read, Write.
    "
  `);
});

it('does not warn at a side request, and counts the tools of all requests', () => {
  const { shown, offer, unmatched } = watch('restrictedTools: [Bash, delete_file]');
  offer([]);
  offer(['set_title']);
  offer(['Bash', 'mcp__files__delete_file']);
  offer(['Read', 'Grep']);
  expect([shown, unmatched()]).toEqual([[], []]);
});

it('withdraws the warning when a tool that is offered later matches', () => {
  const { shown, offer, matches } = watch('restrictedTools: ["mcp__db__*"]');
  offer(['read', 'tool_search']);
  offer(['read', 'mcp__db__drop']);
  expect(shown).toEqual([
    expect.stringContaining('The agent may load more tools later.'),
    'flyball: "mcp__db__*" now matches the tool mcp__db__drop\n',
  ]);
  expect(matches.describe()).toBe('');
});

it('counts the tools that Claude Code and Codex announce, but no other word of a prompt', () => {
  const { offer, unmatched } = watch('restrictedTools: [WebFetch, drop, exec_command, rm, Available]');
  offer(
    ['ToolSearch'],
    'Run rm. The following deferred tools are now available via ToolSearch. Use "select:<name>" first:\n' +
      'WebFetch\nmcp__db__drop\n\nAvailable\ndeclare const tools: { exec_command(args: {}) }',
  );
  expect(unmatched()).toEqual(['rm', 'Available']);
});

it('counts a tool that is called without being offered', () => {
  const { matches, offer, unmatched } = watch('restrictedTools: [pay]');
  offer(['search']);
  matches.called(['pay']);
  expect(unmatched()).toEqual([]);
});

it('reports an agent without tools in the summary, and nothing before its first request', () => {
  const { matches, offer, shown } = watch('restrictedTools: [pay]');
  expect(matches.describe()).toBe('');
  offer([]);
  expect([shown, matches.describe()]).toEqual([[], expect.stringContaining('has offered no tools')]);
});

it('checks a pattern that an edit adds at the next request', () => {
  const { load, offer, shown, unmatched } = watch('restrictedTools: [Bash]');
  offer(['Bash', 'Read', 'Write']);
  load('restrictedTools: [Bash, Read, Wirte]');
  expect(unmatched()).toEqual([]);
  offer(['Read', 'Write']);
  expect([unmatched(), shown]).toEqual([['Wirte'], [expect.stringContaining('did you mean Write?')]]);
});

it('keeps a bounded number of names, prints them safely, and still matches every tool', () => {
  const { matches, offer, unmatched } = watch('restrictedTools: [tool_4999, zzz]');
  offer(['\x1b[2J', ...Array.from({ length: 5_000 }, (_, at) => `tool_${at}`)]);
  expect(unmatched()).toEqual(['zzz']);
  expect(matches.describe()).toMatch(/Its tools are \?\?2J, tool_0, .*and\s+482\s+more\.\n$/s);
});
