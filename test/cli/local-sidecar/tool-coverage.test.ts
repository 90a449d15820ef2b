import { expect, it } from 'vitest';
import { describeToolCoverage } from '../../../cli/local-sidecar/tool-coverage/coverage-text.ts';
import {
  CoverageTracker,
  MAX_TRACKED_TOOLS,
} from '../../../cli/local-sidecar/tool-coverage/coverage-tracker.ts';
import {
  readSavedCoverage,
  updateSavedCoverage,
} from '../../../cli/local-sidecar/tool-coverage/saved-coverage.ts';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { namesOfTool } from '../../../core/call/tool-name.ts';
import type { Offer } from '../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { readToolSet } from '../../../sidecar/steps/model-tools/tool-set.ts';
import { folderOf, temporaryFolder } from '../../temporary-folder.ts';

const EMPTY = { agent: 'coder', actions: [], uncoveredTools: [], removedProviderTools: [], truncated: false };

const toOffer = (name: string, schema?: object): Offer => ({
  names: namesOfTool(name),
  isRunByProvider: false,
  schema,
});

function track(spec: string) {
  const text = `{apiVersion: flyball.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: test}, spec: {${spec}}}`;
  const load = parsePolicyFiles([{ name: 'test.yaml', text }], 'new');
  const tracker = new CoverageTracker();
  tracker.loaded(load.kind === 'loaded' ? load.policies : expect.unreachable(), 'coder');
  const offer = (offers: Offer[], prompt = '', removed: Offer[] = []): void =>
    tracker.offered({
      offers,
      removed,
      toolSet: readToolSet('coder', offers, false, []),
      body: Buffer.from(JSON.stringify({ prompt })),
    });
  return { tracker, offer };
}

it.each([
  'restrictedActions: [Push]',
  'restrictedTools: ["action:Push"]',
  'restrictedCalls: [{tools: ["action:Push"], when: call.hasUnknownAddress}]',
  'requireApproval: [{tools: ["action:Push"]}]',
  'limits: [{name: a, match: {tools: ["action:Push"]}, unit: ToolCalls, rates: [{limit: 1, window: 1m}]}]',
])('finds the tools of all requests by name, schema and announcement: %s', (spec) => {
  const { tracker, offer } = track(spec);
  const command = { type: 'string', description: 'The shell command to run' };
  offer([toOffer('box', { type: 'object', properties: { command } }), toOffer('Bash'), toOffer('Read')]);
  offer([toOffer('box')], 'These deferred tools are now available:\nWebFetch\nmcp__git__git_push\n');
  expect(tracker.report()?.actions).toEqual([
    { action: 'Push', always: ['mcp__git__git_push'], byArguments: ['Bash', 'box'] },
  ]);
});

it('reports only removed provider-run tools if no policy names an action', () => {
  const { tracker, offer } = track('restrictedTools: [Bash, web_search]');
  offer([], '', [toOffer('Bash')]);
  expect(tracker.report()).toBeUndefined();
  offer([], '', [{ names: ['web_search\x1b'], isRunByProvider: true }]);
  expect(tracker.report()).toEqual({ ...EMPTY, removedProviderTools: ['web_search?'] });
});

it.each([
  ['', ['roll_fleet', 'send_mail']],
  [', restrictedTools: ["roll_*"]', ['send_mail']],
  [
    ', governAgentTools: All, requireApproval: [{tools: ["*"], when: call.hasUnknownAddress}]',
    ['roll_fleet', 'send_mail'],
  ],
  [', governAgentTools: All, requireApproval: [{tools: ["*"]}]', []],
  [', allowedTools: [send_mail]', ['send_mail']],
])('names the tools that may write and that no rule covers%s', (more, uncovered) => {
  const { tracker, offer } = track(`restrictedActions: [Push]${more}`);
  offer(['git_push', 'Bash', 'get_status', 'Grep', 'send_mail', 'roll_fleet'].map((name) => toOffer(name)));
  expect(tracker.report()?.uncoveredTools).toEqual(uncovered);
});

it('says so if the agent has too many tools to list', () => {
  const { tracker, offer } = track('restrictedActions: [Push]');
  offer(Array.from({ length: MAX_TRACKED_TOOLS + 1 }, (_, at) => toOffer(`mcp__s${at}__git_push`)));
  expect(describeToolCoverage(tracker.report() ?? EMPTY, 1)).toMatch(/and 1023 more\n.* first 1024 tools/);
});

it('keeps the latest coverage of the last 16 agents', async () => {
  const folder = temporaryFolder();
  for (let at = 0; at < 17; at++) await updateSavedCoverage(folder, { ...EMPTY, agent: `a${at}` });
  const changed = { ...EMPTY, agent: 'a9', removedProviderTools: ['web_search'] };
  expect(await updateSavedCoverage(folder, changed)).toBe('changed');
  expect(await updateSavedCoverage(folder, changed)).toBe('same');
  expect(readSavedCoverage(folder)).toHaveLength(16);
  expect(readSavedCoverage(folder).filter(({ agent }) => ['a0', 'a9'].includes(agent))).toEqual([changed]);
});

it.each([
  ['{"format":1,"agen', []],
  // Written by 0.6.
  [
    '{"format":1,"agents":[{"agent":"coder","actions":[{"action":"Push","always":["git_push"],"byArguments":["Bash"]}],"removedProviderTools":[],"truncated":false}]}',
    [{ ...EMPTY, actions: [{ action: 'Push', always: ['git_push'], byArguments: ['Bash'] }] }],
  ],
  ['{"format":2,"agents":[{}]}', []],
  ['{"format":1,"agents":[{"agent":"\\u001bc","actions":7}]}', [{ ...EMPTY, agent: '?c' }]],
])('tolerates the saved file %s', (text, expected) => {
  expect(readSavedCoverage(folderOf({ 'tool-coverage.json': text }).path)).toEqual(expected);
});

it('treats the coverage as new if it cannot be saved', async () => {
  expect(await updateSavedCoverage(folderOf({ file: '' }).pathOf('file'), EMPTY)).toBe('first');
});
