// Quirks of OpenAI-compatible servers.

import { describe, expect, it } from 'vitest';
import { history } from '../../../../sidecar/protocol/openai/chat/tools/history.ts';
import { readUsed } from '../../front-ends/http/books.ts';
import { ask, type Form, noDeletes, PLAIN, STREAMED, startScripted } from './forms.ts';

const DELETE = { id: 'a', type: 'function', function: { name: 'delete_file', arguments: '{"path":"§"}' } };

it('withholds a call in a non-streamed response that also has an empty delta', async () => {
  const governed = await startScripted();
  const choice = { message: { tool_calls: [DELETE] }, delta: { role: 'assistant', content: '' } };
  void governed.answer({ object: 'chat.completion', choices: [choice] });
  const answer = await ask(governed, PLAIN.chat);
  expect(answer).not.toContain('§');
  expect(JSON.parse(answer).choices[0].message.content).toContain('was not run');
});

it('withholds a tool call that has no index or id when the preceding call has empty arguments', async () => {
  const governed = await startScripted();
  const calls = [{ name: 'list', arguments: '' }, DELETE.function];
  void governed.answer([{ choices: [{ delta: { tool_calls: calls.map((each) => ({ function: each })) } }] }]);
  expect(await ask(governed, STREAMED.chat)).not.toContain('§');
});

const SHELLS = noDeletes(
  ['{name: shells, match: {tools: [bash]}, unit: ToolCalls, budget: {limit: 9, period: Total}}'],
  '  restrictedActions: [DeleteFiles]\n',
);

/** A stream that has one call of `bash` with these arguments. */
type Habit = (args: string) => object[];

function toChunk(call: object, finish_reason: string | null = null): object {
  return { choices: [{ delta: { tool_calls: [call] }, finish_reason }] };
}

const BEGUN = { index: 0, id: 'a', type: 'function', function: { name: 'bash', arguments: '' } };
const FINISHED = { choices: [{ delta: {}, finish_reason: 'tool_calls' }] };

const CHAT_HABITS: Readonly<Record<string, Habit>> = {
  'only the first delta has an index': (args) => [
    toChunk(BEGUN),
    toChunk({ function: { arguments: args } }),
    FINISHED,
  ],
  'each delta has a finish_reason': (args) =>
    [
      BEGUN,
      ...[args.slice(0, 5), args.slice(5), ''].map((part) => ({ index: 0, function: { arguments: part } })),
    ].map((call) => toChunk(call, 'tool_calls')),
  'each delta has an id of its own': (args) => [
    toChunk(BEGUN),
    toChunk({ index: 0, id: 'b', function: { arguments: args } }),
    FINISHED,
  ],
  'text comes with an empty call': (args) => [
    { choices: [{ delta: { content: 'So.', function_call: { name: '', arguments: '' } } }] },
    toChunk({ ...BEGUN, function: { name: 'bash', arguments: args } }),
    FINISHED,
  ],
};

it('distinguishes interleaved calls when index 0 is omitted', async () => {
  const governed = await startScripted(SHELLS);
  void governed.answer([
    toChunk({ ...BEGUN, index: undefined }),
    toChunk({ index: 1, id: 'b', function: { name: 'read', arguments: '{}' } }),
    toChunk({ function: { arguments: '{"command":"rm §"}' } }),
    FINISHED,
  ]);
  expect(await ask(governed, STREAMED.chat)).not.toContain('§');
});

const ITEM = { type: 'function_call', id: 'fc_1', call_id: 'a', name: 'bash', arguments: '' };

function toItemEvents(args: string, added: object, done: object, last: object): object[] {
  const [text, place] = [{ type: 'message', id: 'msg_1' }, { output_index: 1 }];
  const whole = { ...ITEM, arguments: args };
  return [
    { type: 'response.output_item.done', output_index: 0, item: text },
    { type: 'response.output_item.added', ...place, item: { ...ITEM, ...added } },
    { type: 'response.function_call_arguments.delta', ...place, item_id: ITEM.id, delta: args },
    { type: 'response.output_item.done', ...place, item: { ...whole, ...done } },
    { type: 'response.completed', response: { output: [text, whole].map((item) => ({ ...item, ...last })) } },
  ];
}

const RESPONSES_HABITS: Readonly<Record<string, Habit>> = {
  'the last event has other ids': (args) => toItemEvents(args, {}, {}, { id: 'x', call_id: 'b' }),
  'a call begins under another id': (args) => toItemEvents(args, { call_id: 'b' }, {}, {}),
  'a call ends without its arguments': (args) => toItemEvents(args, {}, { arguments: '' }, {}),
};

describe.each<[string, Form, Habit]>([
  ...Object.entries(CHAT_HABITS).map(([name, habit]): [string, Form, Habit] => [name, STREAMED.chat, habit]),
  ...Object.entries(RESPONSES_HABITS).map(([name, habit]): [string, Form, Habit] => [
    name,
    STREAMED.responses,
    habit,
  ]),
])('when %s', (_name, form, habit) => {
  it('an allowed call passes unchanged and counts once', async () => {
    const governed = await startScripted(SHELLS);
    const events = habit('{"command":"ls"}');
    const [answer] = await Promise.all([ask(governed, form), governed.answer(events)]);
    expect(answer).toBe(events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join(''));
    expect(await readUsed(governed)).toMatchObject({ shells: 1 });
  });

  it('a call with forbidden arguments is withheld, and appears once in the follow-up request', async () => {
    const governed = await startScripted(SHELLS);
    void governed.answer(habit('{"command":"rm §"}'));
    const asked = governed.answer({}, 500);
    const answer = await ask(governed, form);
    expect(governed.upstream.calls).toBe(2);
    expect(answer).not.toMatch(/§|"bash"/);
    expect(new Set(answer.match(/flyball \w+/g)).size).toBe(1);
    const { text, messages, input = messages } = await asked;
    expect(text.match(/rm §/g)).toHaveLength(1);
    expect(input.at(-1)).toMatchObject(messages ? { tool_call_id: 'a' } : { call_id: 'a' });
    expect(input).toHaveLength(messages ? 3 : 4);
  });
});

it('re-evaluates a call that reappears in the final event with a different id and arguments', async () => {
  const governed = await startScripted(SHELLS);
  const output = [{ ...ITEM, call_id: 'b', arguments: '{"command":"rm §"}' }];
  const events = toItemEvents('{"command":"ls"}', {}, {}, {});
  void governed.answer(events.with(-1, { type: 'response.completed', response: { output } }));
  expect(await ask(governed, STREAMED.responses)).not.toContain('§');
});

it('keeps the arguments of a withheld call only if a signature may cover them', () => {
  const signed = { ...DELETE, extra_content: { google: { thought_signature: 'c2ln' } } };
  expect(
    [DELETE, signed].map((call) =>
      JSON.stringify(history.toStored(call, { id: '', parts: [], canContinue: false })).includes('§'),
    ),
  ).toEqual([false, true]);
});
