// Edits for OpenAI's and Ollama's APIs leave unrelated content unchanged.

import { describe, expect, it } from 'vitest';
import { tools as ollama } from '../../../../sidecar/protocol/ollama/native/tools/dialect.ts';
import { tools as responses } from '../../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import { RequestDocument } from '../../../../sidecar/protocol/tool-calls/request-document.ts';
import { ask, PLAIN, STREAMED, startScripted } from './forms.ts';

const DELETE = { id: 'a', type: 'function', function: { name: 'delete_file', arguments: '{}' } };
const MARK = { cache_control: { type: 'ephemeral' } };

const toText = (text: string) => ({ type: 'text', text });
const toThinking = (text: string) => ({ type: 'thinking', thinking: [toText(text)] });
const toDetail = (fields: object) => ({ type: 'reasoning.text', format: 'f', index: 0, ...fields });
const toAnswer = (message: object) => ({
  choices: [{ message: { role: 'assistant', ...message }, finish_reason: 'stop' }],
});

describe('a chat completion', () => {
  it.each([
    [
      'reasoning_details',
      [{ text: 'a' }, { text: 'b' }, { signature: 's' }, { text: 'c', signature: 't' }].map((each) => [
        toDetail(each),
      ]),
      [toDetail({ text: 'ab', signature: 's' }), toDetail({ text: 'c', signature: 't' })],
    ],
    [
      'reasoning_details',
      ['x', 'y'].map((data) => [toDetail({ type: 'reasoning.encrypted', data })]),
      ['x', 'y'].map((data) => toDetail({ type: 'reasoning.encrypted', data })),
    ],
    ['content', ['', [toThinking('a')], [toThinking('b')], 'c', 'd'], [toThinking('ab'), toText('cd')]],
  ])('has its streamed %s concatenated in the follow-up request: %#', async (field, pieces, whole) => {
    const governed = await startScripted();
    void governed.answer([
      ...pieces.map((piece) => ({ choices: [{ delta: { [field]: piece } }] })),
      { choices: [{ delta: { tool_calls: [DELETE] }, finish_reason: 'tool_calls' }] },
    ]);
    const asked = governed.answer({}, 500);
    await ask(governed, STREAMED.chat);
    expect((await asked).messages[1][field]).toEqual(whole);
  });

  it('numbers the reasoning_details of the follow-up response after those of the first response', async () => {
    const governed = await startScripted();
    const thinks = { choices: [{ delta: { reasoning_details: [toDetail({ text: 'a', signature: 's' })] } }] };
    void governed.answer([thinks, { choices: [{ delta: { tool_calls: [DELETE] }, finish_reason: 'stop' }] }]);
    void governed.answer([thinks]);
    expect(await ask(governed, STREAMED.chat)).toMatch(/"f","index":0.*"f","index":1/s);
  });

  it('has the content and reasoning of two responses merged, then split again in the next request', async () => {
    const governed = await startScripted();
    const [first, second] = ['a', 'b'].map((text) => ({
      content: [toThinking(text), toText(text)],
      reasoning: text,
      reasoning_details: [toDetail({ text, signature: text })],
    }));
    void governed.answer(toAnswer({ ...first, tool_calls: [DELETE] }));
    const asked = governed.answer(toAnswer({ ...second }));
    const { message } = JSON.parse(await ask(governed, PLAIN.chat)).choices[0];
    const { messages: sent } = await asked;
    expect(sent[1]).toMatchObject({ ...first });

    const content = message.content.with(-1, { ...message.content.at(-1), ...MARK });
    const next = governed.answer(toAnswer({}));
    await ask(governed, PLAIN.chat, { messages: [sent[0], { ...message, content }] });
    expect((await next).messages).toEqual([
      ...sent,
      { role: 'assistant', ...second, content: [toThinking('b'), { ...toText('b'), ...MARK }] },
    ]);
  });
});

it("a withheld call's result keeps its position among the agent's results", async () => {
  const governed = await startScripted();
  const read = { ...DELETE, id: 'b', function: { name: 'read', arguments: '{}' } };
  void governed.answer(toAnswer({ tool_calls: [read, DELETE] }));
  const { message } = JSON.parse(await ask(governed, PLAIN.chat)).choices[0];
  const next = governed.answer(toAnswer({}));
  await ask(governed, PLAIN.chat, { messages: [message, { role: 'tool', tool_call_id: 'b', content: '' }] });
  expect((await next).messages.slice(1)).toMatchObject([{ tool_call_id: 'b' }, { tool_call_id: 'a' }]);
});

it('the request after a merged response has the same prefix as the follow-up request', async () => {
  const governed = await startScripted();
  const say = (id: string) => ({
    id,
    type: 'message',
    role: 'assistant',
    content: [{ type: 'output_text', text: id }],
  });
  const call = { type: 'function_call', call_id: 'a', ...DELETE.function };
  void governed.answer({ id: 'r1', status: 'completed', output: [call, say('one')] });
  const asked = governed.answer({ id: 'r2', status: 'completed', output: [say('two')] });
  const { output } = JSON.parse(await ask(governed, PLAIN.responses));
  const { input } = await asked;
  const next = governed.answer({});
  await ask(governed, PLAIN.responses, { input: [input[0], ...output] });
  expect((await next).input).toEqual([...input, say('two')]);
});

it('a non-streamed native Ollama chat keeps the thinking of both responses', () => {
  const rewriter = ollama.createRewriter('', 0);
  const toLine = (text: string) => ({
    message: { role: 'assistant', content: text, thinking: text },
    done: true,
  });
  rewriter.rewrite([toLine('a')], [], new Map());
  rewriter.next();
  rewriter.rewrite([toLine('b')], [], new Map());
  expect(rewriter.end(false)).toEqual([toLine('ab')]);
});

describe('a Responses API request', () => {
  const SEARCH = { type: 'tool_search' };
  const [READ, WIPE] = ['read', 'wipe'].map((name) => ({ type: 'function', name }));
  const defer = (tool: object = {}) => ({ ...tool, defer_loading: true });
  const inSpace = (tool: unknown) => ({ type: 'namespace', name: 'n', tools: [tool] });

  function without(hidden: string, body: object): unknown {
    const request = new RequestDocument(Buffer.from(JSON.stringify(body)));
    responses.filterOffers(request, ({ names }) => !names.includes(hidden));
    return JSON.parse(String(request.toBytes()));
  }

  it.each([
    ['wipe', [SEARCH, READ, defer(WIPE)], [READ]],
    ['wipe', [SEARCH, defer(READ), defer(WIPE)], [SEARCH, defer(READ)]],
    ['wipe', [{ ...SEARCH, execution: 'client' }, WIPE], [{ ...SEARCH, execution: 'client' }]],
    ['tool_search', [SEARCH, defer(WIPE), inSpace(defer(READ))], [WIPE, inSpace(READ)]],
  ])('keeps deferred tools and tool search consistent when %s is hidden: %#', (hidden, tools, left) => {
    expect(without(hidden, { tools })).toEqual({ tools: left });
  });

  it('has a hidden tool removed from a tool search result, and keeps the result itself', () => {
    const toInput = (...found: unknown[][]) => ({
      input: found.map((tools) => ({ type: 'tool_search_output', tools })),
    });
    expect(without('wipe', toInput([READ, WIPE], [WIPE]))).toEqual(toInput([READ], []));
  });
});
