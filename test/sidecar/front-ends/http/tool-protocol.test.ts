// A custom tool protocol: the body `{"run": TOOL}` calls a tool, `{"help": true}` is free.

import { expect, it, onTestFinished } from 'vitest';
import { isMap } from '../../../../core/common/plain-value.ts';
import type { ToolMessage, ToolProtocol } from '../../../../sidecar/front-ends/http/tool-protocol.ts';
import { planned } from '../../../core/decide/planned-sessions.ts';
import { startProxy } from '../../../sdk/without-policies.ts';
import { sendCall } from '../../../send-call.ts';
import { startRecorder } from '../../tasks/world.ts';

const message: ToolMessage = {
  toDenialResponse: ({ reason }) => ({ status: 200, headers: [], body: `no: ${reason}` }),
};

const runs: ToolProtocol = {
  needsBody: () => true,
  read: ({ plain }, body) => {
    const value = body?.json?.value;
    if (!isMap(value)) return undefined;
    if (typeof value.run === 'string') return { calls: [{ ...plain, tools: [value.run] }], message };
    return value.help === true ? { calls: [], message } : undefined;
  },
};

it('adding one entry to the protocol table adds a tool protocol with its own denial format, and other traffic is still treated as plain HTTP', async () => {
  const server = await startRecorder((response) => response.end('done'));
  const { port, governor, close } = await startProxy('tools', server.url, [runs]);
  onTestFinished(close);
  const limit =
    '{name: each, unit: ToolCalls, per: [tool], rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}';
  governor.apply(planned(`{limits: [${limit}], restrictedTools: [wipe]}`));
  const post = async (body: object): Promise<string> => {
    const response = await sendCall(`http://127.0.0.1:${port}/upstream/tools/rpc`, JSON.stringify(body));
    return response.ok ? response.text() : String(response.status);
  };

  expect([await post({ run: 'mail' }), await post({ run: 'print' })]).toEqual(['done', 'done']);
  expect(await post({ run: 'mail' })).toBe('no: TOOL_RATE_EXCEEDED');
  expect(await post({ run: 'wipe' })).toBe('no: TOOL_RESTRICTED');
  expect([await post({ help: true }), await post({ help: true })]).toEqual(['done', 'done']);
  expect([await post({}), await post({})]).toEqual(['done', '429']);
  expect(server.calls).toHaveLength(5);
});
