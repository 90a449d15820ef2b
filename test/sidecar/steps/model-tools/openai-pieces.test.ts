// The agent receives only the notice for a denied call, however an OpenAI- or Ollama-compatible server splits and
// labels it.

import { describe, expect, it } from 'vitest';
import { tools as ollama } from '../../../../sidecar/protocol/ollama/native/tools/dialect.ts';
import { tools as chat } from '../../../../sidecar/protocol/openai/chat/tools/dialect.ts';
import { tools as responses } from '../../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import type { ToolDialect } from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { readFixture } from '../../protocol/transcript.ts';
import { openGuarded } from './recorded-response.ts';

const NOTICE = { id: '0'.repeat(24), text: '[not run]' };

/**
 * Returns what the agent receives if the body arrives line by line. A call is denied if its name or arguments contain
 * `denied`.
 */
function filter(dialect: ToolDialect, body: string, denied: string): string {
  const { response, writes, failures } = openGuarded(dialect, ({ names, args }, decided) =>
    decided(JSON.stringify([names, args]).includes(denied) ? { notice: NOTICE } : undefined),
  );
  for (const line of body.split(/(?<=\n)(?!\n)/)) response.write(Buffer.from(line));
  response.end(Buffer.alloc(0));
  expect(failures).toEqual([]);
  return Buffer.concat(writes).toString();
}

function toStream(events: readonly object[]): string {
  return events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');
}

describe.each([
  ['llama-server-responses-call.sse', responses],
  ['ollama-chat-call-logprobs.sse', chat],
  ['ollama-native-call-logprobs.jsonl', ollama],
])('the recorded stream %s', (name, dialect) => {
  const body = String(readFixture(name));

  it('passes unchanged if its call is allowed', () => {
    expect(filter(dialect, body, 'nothing')).toBe(body);
  });

  it('leaks no token of a denied call', () => {
    const output = filter(dialect, body, 'wipe');
    expect(output).toContain(NOTICE.text);
    expect(output).not.toMatch(/disk|"db"|ipe|"token"|arguments/);
  });
});

it.each([true, false])(
  'the notice is placed after the text in an Ollama stream (last line has done: %s)',
  (done) => {
    const lines = [
      { message: { tool_calls: [{ function: { name: 'wipe' } }] } },
      { message: { content: 'So.' }, done },
    ];
    const body = lines.map((line) => `${JSON.stringify(line)}\n`).join('');
    expect(filter(ollama, body, 'wipe')).toMatch(/So\..*not run/s);
  },
);

describe('in a Responses API stream', () => {
  type Labels = { readonly id?: string | undefined; readonly index?: number | undefined };

  /** Builds the events of one call. Its argument fragments carry the id and index in `ofPieces`. */
  function eventsOf(name: string, text: string, { id, index }: Labels, ofPieces: Labels = { id, index }) {
    const item = { type: 'function_call', id, call_id: id, name, arguments: `{"a":"${text}"}` };
    const place = { item_id: ofPieces.id, output_index: ofPieces.index };
    return {
      item,
      added: { type: 'response.output_item.added', output_index: index, item: { ...item, arguments: '' } },
      delta: { type: 'response.function_call_arguments.delta', ...place, delta: item.arguments },
      done: { type: 'response.output_item.done', output_index: index, item },
    };
  }

  const [FIRST, SECOND] = [
    { id: 'a', index: 0 },
    { id: 'b', index: 1 },
  ];
  const LABELS: [string, Labels, Labels, Labels?, Labels?][] = [
    ['ids and indexes', FIRST, SECOND],
    ['only ids', { id: 'a' }, { id: 'b' }],
    ['only indexes', { index: 0 }, { index: 1 }],
    ['no labels', {}, {}],
    ['one index', FIRST, { id: 'b', index: 0 }],
    ['one id', FIRST, { id: 'a', index: 1 }],
    ['one id and one index', FIRST, FIRST],
    ['arguments without labels', FIRST, SECOND, {}, {}],
    ['arguments with new ids', FIRST, SECOND, { id: 'x', index: 0 }, { id: 'y', index: 1 }],
    ['arguments with new ids and no index', FIRST, SECOND, { id: 'x' }, { id: 'y' }],
  ];

  describe.each(LABELS)('with %s', (...[, first, second, ofFirst, ofSecond]) => {
    const [a, b] = [eventsOf('run', '§', first, ofFirst), eventsOf('run', '¶', second, ofSecond)];
    const completed = { type: 'response.completed', response: { output: [a.item, b.item] } };

    it('arguments that arrive before their call are withheld', () => {
      const body = toStream([a.delta, a.done, b.delta, b.done, completed]);
      for (const denied of ['§', '¶']) expect(filter(responses, body, denied)).not.toContain(denied);
    });

    it.each([
      ['sequential', [a.added, a.delta, a.done, b.added, b.delta, b.done]],
      ['ending together', [a.added, a.delta, b.added, b.delta, a.done, b.done]],
      ['interleaved', [a.added, b.added, b.delta, a.delta, a.done, b.done]],
    ])('one of two calls is withheld and the other is forwarded: %s', (_order, events) => {
      const body = toStream([...events, completed]);
      expect(filter(responses, body, 'nothing')).toBe(body);
      for (const [denied, allowed] of [
        ['§', b],
        ['¶', a],
      ] as const) {
        const output = filter(responses, body, denied);
        expect(output).not.toContain(denied);
        expect(output.split(JSON.stringify(allowed.item))).toHaveLength(3);
        expect(output.match(/"delta":"\[not run/g)).toHaveLength(1);
      }
    });
  });

  const [a, b] = [eventsOf('wipe', '§', FIRST), eventsOf('read', '¶', SECOND)];

  it('arguments that arrive after their call has ended are withheld', () => {
    const output = filter(responses, toStream([a.added, a.done, b.added, a.delta, b.delta, b.done]), 'wipe');
    expect([output.includes('§'), output.split('¶').length]).toEqual([false, 3]);
  });

  it('a call that begins twice is withheld once', () => {
    const output = filter(responses, toStream([a.added, a.added, a.delta, a.done]), 'wipe');
    expect(output).not.toMatch(/§|wipe/);
    expect(output.match(/"delta":"\[not run/g)).toHaveLength(1);
  });

  it('a duplicate final event repeats the notice, not the call', () => {
    const ends = ['completed', 'done'].map((end) => ({
      type: `response.${end}`,
      response: { output: [a.item] },
    }));
    const output = filter(responses, toStream([a.added, a.done, ...ends]), 'wipe');
    expect(output).not.toContain('§');
    expect(output.match(/"output":\[\{"id":"msg_flyball/g)).toHaveLength(2);
  });
});

describe('in a chat completion', () => {
  const toChunk = (call: object) => ({ choices: [{ delta: { tool_calls: [call] } }] });
  const begin = (name: string, labels: object) => toChunk({ ...labels, function: { name, arguments: '' } });
  const add = (text: string, labels: object) =>
    toChunk({ ...labels, function: { arguments: `{"a":"${text}"}` } });
  const [A, B] = [
    { index: 0, id: 'a' },
    { index: 0, id: 'b' },
  ];
  const END = { choices: [{ delta: {}, finish_reason: 'tool_calls' }] };
  const whole = { tool_calls: [{ function: { name: 'wipe', arguments: '{"a":"§"}' } }] };

  it.each([
    ['a new index', [begin('wipe', A), add('§', { index: 1 }), END]],
    ['the index of another call', [begin('wipe', A), begin('read', B), add('§', A), add('¶', B), END]],
    [
      'no labels, between those of another call',
      [begin('wipe', {}), begin('read', {}), add('§', {}), add('¶', {}), END],
    ],
    ['no open call to attach to', [begin('wipe', A), add('', A), END, add('§', A)]],
    [
      'a copy in the accumulated message',
      [begin('wipe', A), add('§', A), { choices: [{ ...END.choices[0], message: whole }] }],
    ],
  ])('arguments with %s are withheld', (_case, events) => {
    const output = filter(chat, toStream(events), 'wipe');
    expect(output).toContain(NOTICE.text);
    expect(output).not.toContain('§');
  });

  it('calls with the same index are distinguished by id', () => {
    const body = toStream([begin('wipe', A), begin('read', B), add('¶', B), add('§', A), END]);
    expect(filter(chat, body, 'wipe')).toContain('¶');
  });

  it.each([
    [['So', '.'], true],
    [['So', '.', '<call>', '§'], false],
  ])('keeps the logprobs %j of a non-streamed response only if they match its text', (tokens, stays) => {
    const logprobs = { content: tokens.map((token) => ({ token })) };
    const body = {
      choices: [{ message: { content: 'So.', ...whole }, logprobs, finish_reason: 'tool_calls' }],
    };
    const { choices } = JSON.parse(filter(chat, JSON.stringify(body), 'wipe'));
    expect(choices[0].logprobs).toEqual(stays ? logprobs : null);
  });

  it('events without a delta keep their fields alongside a withheld call', () => {
    const others = [{ choices: [{ delta: {}, verdict: 'safe' }] }, { choices: [], sources: ['x'] }];
    const output = filter(chat, toStream([begin('wipe', A), ...others, END]), 'wipe');
    expect(output).toMatch(/"verdict":"safe".*"sources":\["x"\]/s);
  });
});
