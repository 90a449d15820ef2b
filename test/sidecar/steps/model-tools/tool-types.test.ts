// Agent-run tool calls other than functions, and types that no SDK has yet.

import { describe, expect, it } from 'vitest';
import { type Form, PLAIN, STREAMED } from './forms.ts';
import { onlyOne, startWith, toMessage, toResponse } from './tool-kinds.ts';

const NO_TELEPORT = ['restrictedTools: [teleport]'];
const toItem = (type: string, id: string, more: object = {}) => ({ type, id, call_id: id, ...more });
const CLIENT = { execution: 'client' };

describe('a tool call that either the agent or the provider can run', () => {
  it('counts against a limit before the agent runs it, and gets a valid result if it is denied', async () => {
    const { exchange, warnings } = await startWith([], onlyOne('video_read'));
    const calls = ['a', 'b', 'c'].map((id) => toItem('video_read_call', id, CLIENT));
    const { output } = JSON.parse((await exchange(PLAIN.responses, {}, toResponse(...calls))).text);
    expect(output).toMatchObject([calls[0], { type: 'message' }, { type: 'message' }]);
    const { sent } = await exchange(PLAIN.responses, { input: output }, toResponse());
    const result = { type: 'video_read_call_output', call_id: 'c', execution: 'client', status: 'completed' };
    expect(sent[0].input.at(-1)).toEqual({ ...result, output: expect.stringContaining('was not run') });
    expect(warnings).toEqual([]);
  });

  it('is forwarded if the provider has already run it', async () => {
    const { exchange } = await startWith(['restrictedTools: [video_read]']);
    const response = toResponse(toItem('video_read_call', 'a', { execution: 'server' }));
    expect(JSON.parse((await exchange(PLAIN.responses, {}, response)).text)).toEqual(response);
  });

  it('gets an empty tool list as its result if it is a denied tool search', async () => {
    const { exchange } = await startWith(['restrictedTools: [tool_search]']);
    const { sent } = await exchange(
      PLAIN.responses,
      {},
      toResponse(toItem('tool_search_call', 'a', CLIENT)),
      toResponse(),
    );
    expect(sent[1].input.at(-1)).toMatchObject({ type: 'tool_search_output', call_id: 'a', tools: [] });
  });
});

describe('unknown tool and call types', () => {
  const block = { type: 'remote_action', id: 'a', name: 'teleport', input: { to: '§' } };
  const item = toItem('teleport', 'a', { to: '§' });

  it.each<[Form, object, string]>([
    [PLAIN.anthropic, toMessage(block), 'remote_action'],
    [PLAIN.anthropic, toMessage({ ...block, type: 'local_tool_use' }), 'local_tool_use'],
    [
      STREAMED.anthropic,
      [
        { type: 'content_block_start', index: 0, content_block: block },
        { type: 'content_block_stop', index: 0 },
      ],
      'remote_action',
    ],
    [PLAIN.responses, toResponse({ ...item, type: 'teleport_call' }), 'teleport_call'],
    [STREAMED.responses, [{ type: 'response.output_item.done', output_index: 0, item }], 'teleport'],
    [
      PLAIN.chat,
      { choices: [{ message: { tool_calls: [{ type: 'teleport', teleport: '§' }] } }] },
      'teleport',
    ],
    [PLAIN.gemini, { candidates: [{ content: { parts: [{ deviceCall: { to: '§' } }] } }] }, 'deviceCall'],
  ])('a call of unknown type is withheld and reported once: $name', async (form, response, name) => {
    const { exchange, warnings } = await startWith(NO_TELEPORT);
    for (const _ of [1, 2]) expect((await exchange(form, {}, response)).text).not.toContain('§');
    expect(warnings).toMatchObject([{ message: expect.stringContaining('unknown type'), name }]);
  });

  it.each<[Form, object, string]>([
    [PLAIN.responses, toResponse(toItem('fly_call', 'a')), 'fly_call'],
    [PLAIN.responses, toResponse({ type: 'x_search_call', id: 'a' }), 'x_search_call'],
  ])(
    'a call of unknown type is forwarded and reported if no rule denies it: $name',
    async (form, response, name) => {
      const { exchange, warnings } = await startWith(NO_TELEPORT);
      expect(JSON.parse((await exchange(form, {}, response)).text)).toEqual(response);
      expect(warnings).toMatchObject([{ name }]);
    },
  );

  it('a withheld call of unknown type leaves its notice in the history, since its result format is unknown', async () => {
    const { exchange } = await startWith(NO_TELEPORT);
    const { content } = JSON.parse((await exchange(PLAIN.anthropic, {}, toMessage(block))).text);
    const messages = [{ role: 'assistant', content }];
    expect((await exchange(PLAIN.anthropic, { messages }, toMessage())).sent[0].messages).toEqual(messages);
  });

  it.each<[Form, object, string]>([
    [PLAIN.anthropic, { type: 'teleport_toolset_20270101' }, 'teleport_toolset_20270101'],
    [PLAIN.responses, { type: 'teleport' }, 'teleport'],
    [PLAIN.chat, { type: 'teleport' }, 'teleport'],
    [PLAIN.chat, { type: 'openrouter:web_search' }, 'openrouter:web_search'],
    [PLAIN.gemini, { teleport: {} }, 'teleport'],
  ])(
    'a tool of unknown type is reported, and removed if a rule denies it: $name',
    async (form, tool, name) => {
      const { exchange, warnings } = await startWith(['restrictedTools: [teleport, web_search]']);
      expect((await exchange(form, { tools: [tool] }, {})).sent[0].tools).toBeUndefined();
      expect(warnings).toMatchObject([{ message: expect.stringContaining('removed a tool') }, { name }]);
    },
  );

  it('an unknown type is not reported if there is no tool rule', async () => {
    const { exchange, warnings } = await startWith([]);
    await exchange(PLAIN.responses, { tools: [{ type: 'teleport' }] }, toResponse(item));
    expect(warnings).toEqual([]);
  });
});

it("a rule on the computer tool removes Gemini's computer use tool", async () => {
  const { exchange } = await startWith(['restrictedTools: [computer]']);
  expect((await exchange(PLAIN.gemini, { tools: [{ computerUse: {} }] }, {})).sent[0].tools).toBeUndefined();
});
