// A model's tool call whose approval request nobody decides while it is held.

import { createServer } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { AgentReply } from '../../../core/page/page-api.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { HASTY } from '../../sidecar/steps/approvals/world.ts';
import { until } from '../../sidecar/until.ts';
import { createMachine, withCode } from './machine.ts';

const POLICY = policyOf(
  ['{name: calls, unit: Requests, budget: {limit: 9, period: Total}}'],
  '  requireApproval: [{tools: [Bash]}]\n',
);
const RESPONSE = {
  type: 'message',
  role: 'assistant',
  content: [{ type: 'tool_use', id: 'toolu_1', name: 'Bash', input: { command: 'git push' } }],
  stop_reason: 'tool_use',
  usage: { input_tokens: 1, output_tokens: 1 },
};
const LAST_RESPONSE = { ...RESPONSE, content: [{ type: 'text', text: 'I wait.' }], stop_reason: 'end_turn' };
const REQUEST = { tools: [{ name: 'Bash', input_schema: { type: 'object' } }] };

it('the transcript says how to approve it, and the page counts the denial only for the tool', async () => {
  const provider = createServer(async (request, response) => {
    const hasResult = (await readText(request)).includes('tool_result');
    response
      .writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify(hasResult ? LAST_RESPONSE : RESPONSE));
  });
  onTestFinished(() => void provider.close().closeAllConnections());
  const ANTHROPIC_BASE_URL = `http://127.0.0.1:${await listen(provider, '127.0.0.1', 0)}`;
  const machine = createMachine(POLICY, { ANTHROPIC_BASE_URL });
  const [claude, page] = await Promise.all([machine.run('claude', withCode('mine')), machine.openPage()]);
  const { text } = await claude.call(REQUEST, HASTY);
  const { models, tools } = await until(
    () => page.send<AgentReply>('agents/claude'),
    ({ denied }) => denied > 0,
  );
  expect([models, tools]).toMatchObject([[{ calls: 2, denied: 0 }], [{ name: 'Bash', denied: 1 }]]);
  const command = /run \\"flyball (approve \w+)\\" in another terminal/.exec(text)?.[1];
  expect(await machine.type(command ?? '', 'mine\n')).toMatchObject({ code: 0 });
  expect((await claude.call(REQUEST, HASTY)).text).toContain('git push');
});
