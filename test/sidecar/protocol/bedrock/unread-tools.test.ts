// InvokeModel calls that offer tools to a model whose tool calls Flyball cannot read.

import { describe, expect, it } from 'vitest';
import { SILENT } from '../../../silent-log.ts';
import { policyOf } from '../../governed.ts';
import { governBedrock, invoke, ROOMY } from './governed-bedrock.ts';

const REQUESTS = '{name: requests, unit: Requests, rates: [{limit: 100, window: 1h}]}';
const TOOL_RULE = '  restrictedTools: [delete_*]\n';
const SHADOW_RULE = policyOf([REQUESTS], `${TOOL_RULE}  mode: Shadow\n`).replace('name: test', 'name: trial');
const TOOLS = [{ name: 'delete_all', description: 'Deletes everything.' }];

describe.each([
  'cohere.command-r-plus-v1:0',
  'arn:aws:bedrock:eu-west-1:123456789012:application-inference-profile/abc123',
])('a call with tools to %s', (modelId) => {
  async function start(policies: string) {
    const logged: string[] = [];
    const log = { ...SILENT, warn: (message: string) => void logged.push(message) };
    const { client, mock, governed } = await governBedrock({ policies, log });
    const call = (tools = TOOLS) => invoke(client(), { modelId, message: 'hello', tools }, false);
    const warnings = () => logged.filter((message) => message.includes('tool rules'));
    return { call, mock, warnings, usage: () => governed.sidecar.usage() };
  }

  it('is denied under a tool rule and a token limit, with advice for Bedrock', async () => {
    const { call, mock } = await start(policyOf([ROOMY], TOOL_RULE));
    await expect(call()).rejects.toThrow(/cannot read tool calls.*Converse/);
    expect(mock.calls).toEqual([]);
  });

  it.each([
    ['an enforced token limit', policyOf([ROOMY]), 1],
    ['a Shadow token limit', policyOf([ROOMY], '  mode: Shadow\n'), 1],
    [
      'a token limit on other models',
      policyOf([ROOMY.replace('unit:', 'match: {models: [other]}, unit:')]),
      0,
    ],
  ])('is allowed under a Shadow tool rule, which records what enforcing it would do: %s', async (_limit, policy, wouldRefuse) => {
    const { call, mock, usage } = await start(`${policy}---\n${SHADOW_RULE}`);
    await call();
    expect(mock.calls).toHaveLength(1);
    expect(usage()).toMatchObject([{ admitted: 1, wouldRefuse }]);
  });

  it.each([
    ['an enforced', policyOf([REQUESTS], TOOL_RULE)],
    ['a Shadow', SHADOW_RULE],
  ])('logs one warning if it escapes %s tool rule', async (_mode, policies) => {
    const { call, warnings } = await start(policies);
    await call([]);
    expect(warnings()).toEqual([]);
    await call();
    await call();
    expect(warnings()).toEqual([expect.stringMatching(/cannot check.*Converse/)]);
  });

  it('logs no warning without a tool rule', async () => {
    const { call, warnings } = await start(policyOf([ROOMY]));
    await call();
    expect(warnings()).toEqual([]);
  });
});
