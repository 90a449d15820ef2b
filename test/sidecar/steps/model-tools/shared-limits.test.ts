// A model's tool calls under shared limits.

import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../../operator/control-world.ts';
import { sendCall } from '../../../send-call.ts';
import { settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { ask, HEADERS, PLAIN, startScripted } from './forms.ts';

useVirtualTime();

const BOUNDS = [
  'rates: [{limit: 3, window: 744h}]',
  'rates: [{limit: 3, window: 744h, strict: true}]',
  'budget: {limit: 3, period: Total}',
];

async function startShared(tool: string, bound: string) {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address, shares } = await world.start(
    policyOf([`{name: three, match: {tools: [${tool}]}, unit: ToolCalls, ${bound}}`]),
  );
  const governed = await startScripted({ addresses: [address], isEncrypted: false });
  return { ...governed, shares };
}

it.each(BOUNDS)("counts a model's tool call only once when the agent executes it: %s", async (bound) => {
  const governed = await startShared('send_email', bound);
  const input = { to: 'a' };
  void governed.answer({ content: Array(3).fill({ type: 'tool_use', name: 'send_email', input }) });
  expect(await ask(governed, PLAIN.anthropic)).not.toContain('flyball');
  const send = async (): Promise<boolean> => {
    void governed.answer({});
    return (await sendCall(`${governed.url}/upstream/raw/send_email`, JSON.stringify(input), HEADERS)).ok;
  };
  expect([await send(), await send(), await send(), await send()]).toEqual([true, true, true, false]);
});

it.each(BOUNDS)('removes a provider-side tool whose limit is exhausted: %s', async (bound) => {
  const governed = await startShared('web_search', bound);
  const tools = [{ type: 'web_search_20250305', name: 'web_search' }];
  const search = async (web_search_requests: number): Promise<unknown> => {
    const request = governed.answer({ usage: { server_tool_use: { web_search_requests } } });
    await ask(governed, PLAIN.anthropic, { tools });
    return (await request).tools;
  };
  expect(await search(3)).toEqual(tools);
  await settled();
  expect((await governed.shares()).limits[0]?.remaining).toBe(0);
  expect(await search(0)).toBeUndefined();
});
