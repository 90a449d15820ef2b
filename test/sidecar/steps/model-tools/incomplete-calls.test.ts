// Blocks that Anthropic marks as incomplete, and sends again when the response is resumed.

import Anthropic from '@anthropic-ai/sdk';
import { expect, it } from 'vitest';
import { readUsed } from '../../front-ends/http/books.ts';
import { PLAIN, STREAMED } from './forms.ts';
import { onlyOne, startWith, toMessage } from './tool-kinds.ts';

const START = {
  type: 'message_start',
  message: { id: 'msg_1', role: 'assistant', content: [], usage: { input_tokens: 1, output_tokens: 1 } },
};
const MAIL = { type: 'tool_use', id: 'toolu_1', name: 'send_email', input: {} };
const RESUMPTION = { resumption: { type: 'enabled', token: 't' } };

function toBlock(index: number, content_block: object, json: string, incomplete: boolean): object[] {
  const delta = {
    type: 'content_block_delta',
    index,
    delta: { type: 'input_json_delta', partial_json: json },
  };
  return [
    { type: 'content_block_start', index, content_block },
    ...(json === '' ? [] : [delta]),
    { type: 'content_block_stop', index, incomplete },
  ];
}

function toStream(stop_reason: string, ...blocks: object[][]): object[] {
  const end = { type: 'message_delta', delta: { stop_reason }, usage: { output_tokens: 2 } };
  return [START, ...blocks.flat(), end, { type: 'message_stop' }];
}

it.each(['{"to":"an', '{"to":"ann"}'])(
  'a truncated tool call is removed, and counted only once it is complete: %s',
  async (json) => {
    const { exchange } = await startWith([], onlyOne('send_email'));
    const cut = await exchange(STREAMED.anthropic, {}, toStream('max_tokens', toBlock(0, MAIL, json, true)));
    expect(cut.text).toContain('max_tokens');
    expect(cut.text).not.toContain('content_block');
    const whole = toStream('tool_use', toBlock(0, MAIL, '{"to":"ann"}', false));
    expect((await exchange(STREAMED.anthropic, RESUMPTION, whole)).text).toContain('toolu_1');
    // No follow-up request is sent, because tool results cannot be appended to a resumed response.
    expect((await exchange(STREAMED.anthropic, RESUMPTION, whole)).text).toContain('Budget used up');
  },
);

it('a provider-side tool call is counted only when it is complete', async () => {
  const governed = await startWith([], onlyOne('code_execution').replace('limit: 1', 'limit: 9'));
  const call = { ...MAIL, type: 'server_tool_use', name: 'code_execution' };
  await governed.exchange(STREAMED.anthropic, {}, toStream('pause_turn', toBlock(0, call, '{', true)));
  await governed.exchange(
    STREAMED.anthropic,
    RESUMPTION,
    toStream('end_turn', toBlock(0, call, '{}', false)),
  );
  expect(await readUsed(governed)).toEqual({ one: 1 });
});

it('the SDK can read the response when a fallback model takes over in the middle of a tool call', async () => {
  const governed = await startWith([], onlyOne('send_email'));
  const events = toStream(
    'tool_use',
    toBlock(0, MAIL, '{"to":"an', true),
    toBlock(0, { type: 'fallback', from: { model: 'a' }, to: { model: 'b' } }, '', false),
    toBlock(1, { ...MAIL, id: 'toolu_2' }, '{"to":"ann"}', false),
  );
  void governed.answer(
    events.map((event) => `event: ${Object(event).type}\ndata: ${JSON.stringify(event)}\n\n`).join(''),
  );
  const { messages } = new Anthropic({ apiKey: 'dummy', baseURL: governed.anthropicBaseUrl }).beta;
  const { content } = await messages
    .stream({ model: 'claude-haiku-4-5', max_tokens: 9, messages: [] })
    .finalMessage();
  expect(content).toMatchObject([{ type: 'fallback' }, { id: 'toolu_2', input: { to: 'ann' } }]);
});

it("a request that resumes a truncated response has the model's original content restored, even after a denial", async () => {
  const { exchange } = await startWith(['restrictedTools: [send_email]']);
  const { text } = await exchange(PLAIN.anthropic, {}, { ...toMessage(MAIL), stop_reason: 'max_tokens' });
  const messages = [
    { role: 'user', content: 'Hi' },
    { role: 'assistant', content: JSON.parse(text).content },
  ];
  const { sent } = await exchange(PLAIN.anthropic, { ...RESUMPTION, messages }, toMessage());
  expect(sent[0].messages).toEqual([messages[0], { role: 'assistant', content: [MAIL] }]);
});
