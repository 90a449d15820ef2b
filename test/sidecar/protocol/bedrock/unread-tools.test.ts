// InvokeModel calls that offer tools to a model whose tool calls Flyball cannot read.

import { describe, expect, it } from 'vitest';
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
    const { client, mock, governed } = await governBedrock({ policies });
    const call = (tools = TOOLS) => invoke(client(), { modelId, message: 'hello', tools }, false);
    return { call, mock, usage: () => governed.sidecar.usage() };
  }

  it.each([REQUESTS, ROOMY])('is denied under a tool rule, with advice for Bedrock: %s', async (limit) => {
    const { call, mock } = await start(policyOf([limit], TOOL_RULE));
    await expect(call()).rejects.toThrow(/needs the tool calls.*Converse/);
    expect(mock.calls).toEqual([]);
    await call([]);
    expect(mock.calls).toHaveLength(1);
  });

  it('is allowed under a Shadow tool rule, which records what enforcing it would do', async () => {
    const { call, mock, usage } = await start(SHADOW_RULE);
    await call();
    expect(mock.calls).toHaveLength(1);
    expect(usage()).toMatchObject([{ admitted: 1, wouldRefuse: 1 }]);
  });
});
