// The scripted model stands in for real providers in other tests, so it must reject what they reject.

import { describe, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { type Block, call, inTurn, say, think } from '../../../examples/provider/script/script.ts';
import { sendCall } from '../../send-call.ts';

const ANSWER = [think('First a.'), call('a', { path: 'ä.txt' }), think('Then b.'), call('b', {})];
const USER = { role: 'user', content: 'hello' };
const GEMINI = '/v1beta/models/gemini-4-hydrogen';
const GEMINI_USER = { role: 'user', parts: [{ text: 'hello' }] };

/** A model that always returns the same response, at one path. `common` is part of each request. */
async function startModel(path: string, common: object, answer: readonly Block[] = ANSWER) {
  const provider = await createProvider({ script: inTurn(answer) });
  onTestFinished(() => provider.close());
  const post = (body: object, headers: object = {}): Promise<Response> =>
    sendCall(provider.url + path, JSON.stringify({ model: 'm', ...common, ...body }), {
      authorization: 'Bearer dummy',
      ...headers,
    });
  const ask = async (body: object) => JSON.parse(await (await post(body)).text());
  return {
    provider,
    post,
    ask,
    allows: async (body: object) => expect(await ask(body)).not.toHaveProperty('error.message'),
    denies: async (body: object, problem: string) => {
      const response = await post(body);
      expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(problem)]);
      expect(provider.problems().join()).toContain(problem);
    },
  };
}

describe('Anthropic messages', () => {
  const resultOf = ({ id }: { id: string }) => ({ type: 'tool_result', tool_use_id: id, content: 'ok' });
  const text = { type: 'text', text: 'a notice' };
  const history = (said: object[], results: object[]) => ({
    messages: [USER, { role: 'assistant', content: said }, { role: 'user', content: results }],
  });
  const start = async () => {
    const model = await startModel('/v1/messages', { max_tokens: 99, thinking: { type: 'adaptive' } });
    return { ...model, said: (await model.ask({ messages: [USER] })).content };
  };

  it('require one result for each tool call, before any other content', async () => {
    const { allows, denies, said } = await start();
    const [a, b] = [resultOf(said[1]), resultOf(said[3])];
    await allows(history(said, [b, a, text]));
    await denies(history(said, [a]), 'has no result');
    await denies(history(said, [a, b, resultOf({ id: 'other' })]), 'result other has no call');
    await denies(history(said, [a, b, b]), 'is used twice');
    await denies(history(said, [text, a, b]), 'follows other content');
  });

  it("must include the latest response's thinking unmodified", async () => {
    const { ask, denies, said } = await start();
    const [first, a, second, b] = said;
    const [foreign] = (await ask({ messages: [USER] })).content;
    const results = [a, b].map(resultOf);
    await denies(history([{ ...first, thinking: 'other' }, a, second, b], results), 'invalid signature');
    await denies(history([{ ...first, signature: 'other' }, a, second, b], results), 'invalid signature');
    await denies(history([first, second, a, b], results), 'was modified');
    await denies(history([first, a, b], results), 'was modified');
    await denies(history([first, text, second, b], [resultOf(b)]), 'was modified');
    await denies(history([...said, foreign], results), 'was modified');
    await denies(history([a, b], results), 'lacks its thinking');
  });

  it('must not contain an empty part', async () => {
    const { denies } = await start();
    await denies(history([], [text]), 'has no content');
    await denies(history([{ type: 'text', text: '\n\n' }], [text]), 'is blank');
    await denies(history([{ type: 'tool_use', id: 'x' }], [resultOf({ id: 'x' })]), 'has no input');
    await denies({ messages: [] }, 'a non-empty array is required');
  });
});

describe('chat completions', () => {
  const start = () => startModel('/v1/chat/completions', { messages: [USER] });

  it('require one result directly after each tool call', async () => {
    const { ask, allows, denies } = await start();
    const { message } = (await ask({})).choices[0];
    const [a, b] = message.tool_calls.map(({ id }: { id: string }) => ({ role: 'tool', tool_call_id: id }));
    await allows({ messages: [USER, message, b, a] });
    await denies({ messages: [USER, message, a] }, 'has no result');
    await denies({ messages: [USER, message, a, USER, b] }, 'has no result');
    await denies({ messages: [USER, a] }, 'has no call');
    await denies({ messages: [USER, message, a, b, message, a, b] }, 'is used twice');
  });

  it('must not contain an empty assistant message', async () => {
    const { denies } = await start();
    await denies({ messages: [{ role: 'assistant', content: null }] }, 'has no content');
    await denies({ messages: [{ role: 'assistant', content: 'x', tool_calls: [] }] }, 'empty list');
  });

  it.each([
    ['off', '0000011'],
    ['on', '0101000'],
  ])('stream tool call deltas correctly with interleaving %s (order %s)', async (setting, order) => {
    const response = await (await start()).post(
      { stream: true },
      { 'x-provider-interleaved-calls': setting },
    );
    expect((await response.text()).match(/(?<="tool_calls":\[\{"index":)\d/g)?.join('')).toBe(order);
  });
});

describe('Responses API requests', () => {
  const resultOf = ({ type, call_id }: { type: string; call_id: string }) => ({
    type: `${type}_output`,
    call_id,
    output: 'ok',
  });
  const referTo = ({ id }: { id: string }) => ({ type: 'item_reference', id });
  const start = async (store: boolean) => {
    const model = await startModel('/v1/responses', { store }, [
      think('Both.'),
      call('a', {}),
      call('b', 'raw'),
    ]);
    const { id, output } = await model.ask({ input: 'hello' });
    return { ...model, id, output, results: output.slice(1).map(resultOf) };
  };

  it('require one result of the matching type for each tool call', async () => {
    const { allows, denies, id, output, results } = await start(true);
    const [a, b] = results;
    await allows({ input: [USER, ...output, a, b] });
    await denies({ input: [...output, b] }, 'has no result');
    await denies({ input: [...output, a, { ...b, type: a.type }] }, 'has no result');
    await denies({ input: [USER], previous_response_id: id }, 'has no result');
    await denies({ input: [a] }, 'has no call');
    await denies({ input: [...output, a, b, b] }, 'is used twice');
  });

  it('must include a reasoning item together with the item that followed it', async () => {
    const { denies, output, results } = await start(true);
    const [reasoning, a, b] = output;
    await denies({ input: [reasoning, b, a, ...results] }, 'lacks the item that followed it');
    await denies({ input: [a, b, ...results] }, 'lacks its reasoning');
    await denies(
      { input: [{ ...reasoning, encrypted_content: 'x' }, a, b, ...results] },
      'invalid encrypted',
    );
  });

  it('can refer to stored items only by their real ids', async () => {
    const { allows, denies, id, output, results } = await start(true);
    await allows({ input: results, previous_response_id: id });
    await allows({ input: [...output.map(referTo), ...results] });
    await denies({ input: [USER], previous_response_id: 'resp_other' }, 'no such response');
    await denies({ input: [referTo({ id: 'msg_other' })] }, 'was not found');
    await denies({ input: [output[0], ...results], previous_response_id: id }, 'is used twice');
    await denies({ input: [{ ...USER, id: 'fc_1' }] }, 'not valid for a message');
    await denies({ input: [{ ...USER, id: 'msg_'.repeat(17) }] }, 'not valid for a message');
  });

  it('must send unstored items in full', async () => {
    const { allows, denies, id, output, results } = await start(false);
    const [reasoning, ...calls] = output;
    await allows({ input: [...output, ...results] });
    await denies({ input: results, previous_response_id: id }, 'was not found');
    await denies({ input: [...output.map(referTo), ...results] }, 'was not found');
    await denies(
      { input: [{ ...reasoning, encrypted_content: null }, ...calls, ...results] },
      'was not found',
    );
  });
});

describe('Gemini contents', () => {
  const history = (parts: object[], results: string[]) => ({
    contents: [
      GEMINI_USER,
      { role: 'model', parts },
      { role: 'user', parts: results.map((name) => ({ functionResponse: { name, response: {} } })) },
    ],
  });
  const start = async () => {
    const model = await startModel(`${GEMINI}:generateContent`, { contents: [GEMINI_USER] });
    const [, a, , b] = (await model.ask({})).candidates[0].content.parts;
    return { ...model, a, b };
  };

  it('require one result for each tool call, in the same order', async () => {
    const { allows, denies, a, b } = await start();
    await allows(history([a, b], ['a', 'b']));
    await denies(history([a, b], ['a']), 'the results [a]');
    await denies(history([a, b], ['b', 'a']), 'the results [b, a]');
    await denies(history([{ text: 'a notice' }], ['a']), 'the calls []');
    await denies(history([], ['a']), 'must not be empty');
  });

  it("require the original signature or Google's dummy signature on the first tool call", async () => {
    const { allows, denies, a, b } = await start();
    await allows(history([{ ...b, thoughtSignature: 'skip_thought_signature_validator' }], ['b']));
    await denies(history([b, a], ['b', 'a']), 'lacks its signature');
    await denies(history([{ ...a, thoughtSignature: 'other' }], ['a']), 'invalid signature');
    await denies(history([{ ...b, thoughtSignature: a.thoughtSignature }], ['b']), 'invalid signature');
  });
});

it.each([
  ...[true, false].flatMap((stream) => [
    { path: '/v1/messages', body: { stream, max_tokens: 99, messages: [USER] } },
    { path: '/v1/chat/completions', body: { stream, messages: [USER] } },
    { path: '/v1/responses', body: { stream, input: [USER] } },
  ]),
  ...['generateContent', 'streamGenerateContent', 'streamGenerateContent?alt=sse'].map((method) => ({
    path: `${GEMINI}:${method}`,
    body: { contents: [GEMINI_USER] },
  })),
])('records the bytes of $path (stream: $body.stream) and bills its tokens', async ({ path, body }) => {
  const { provider, post } = await startModel(path, {}, [say('two more'), call('a', {})]);
  const response = Buffer.from(await (await post(body)).arrayBuffer());
  const request = Buffer.from(JSON.stringify({ model: 'm', ...body }));
  const conversation = { entries: [{ kind: 'user', text: 'hello' }] };
  expect(provider.exchanges).toMatchObject([{ request, response, conversation, problems: [] }]);
  await provider.meter.idle();
  expect(provider.meter.total().outputTokens).toBe(3);
});
