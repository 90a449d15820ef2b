// Where and how each API takes a note. Whole conversations are tested in steps/notes/.

import { expect, it } from 'vitest';
import { turns as anthropic } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { turns as converse } from '../../../sidecar/protocol/bedrock/converse/turns.ts';
import { turns as chat } from '../../../sidecar/protocol/openai/chat/turns.ts';
import { turns as responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import { findPlaces, placesAt } from '../../../sidecar/protocol/turns/note-places.ts';
import { NoteWriter } from '../../../sidecar/protocol/turns/note-writer.ts';
import type { TurnDialect } from '../../../sidecar/protocol/turns/turn-dialect.ts';
import { turns as vercel } from '../../../sidecar/protocol/vercel/language-model/turns.ts';

function toWriter(dialect: TurnDialect, field: string, items: readonly object[]): NoteWriter {
  const body = JSON.stringify({ [field]: items });
  const texts = items.map((item) => JSON.stringify(item));
  const bounds = texts.flatMap((text) => [body.indexOf(text), body.indexOf(text) + text.length]);
  return new NoteWriter(Buffer.from(body), dialect, bounds);
}

it.each([
  {
    field: 'messages',
    dialect: converse,
    toTurn: (toolUseId: string) => [
      { role: 'assistant', content: [{ reasoningContent: {} }, { toolUse: { toolUseId, name: 'work' } }] },
      { role: 'user', content: [{ toolResult: { toolUseId, content: [{ text: 'ok' }] } }] },
    ],
  },
  {
    field: 'prompt',
    dialect: vercel,
    toTurn: (toolCallId: string) => [
      { role: 'assistant', content: [{ type: 'reasoning' }, { type: 'tool-call', toolCallId }] },
      { role: 'tool', content: [{ toolCallId, output: { type: 'text', value: 'ok' } }] },
    ],
  },
])(
  'an inserted note keeps its position as the history in $field grows, even if the history contains reasoning',
  ({ field, dialect, toTurn }) => {
    const first = toWriter(dialect, field, toTurn('a'));
    const later = toWriter(dialect, field, [...toTurn('a'), ...toTurn('b')]);
    expect(findPlaces(first)?.reply).toEqual(placesAt(later, [1, 3]).get(1));
    expect(placesAt(toWriter(dialect, field, toTurn('c')), [1])).not.toEqual(placesAt(first, [1]));
    expect(first.inspect(1)).toMatchObject({ isAccepted: true, isSigned: true });
    const notes = [{ at: 1, text: 'Finish.' }];
    const prefix = String(first.write(notes)).slice(0, -2);
    expect(prefix).toContain('[Flyball] Finish.');
    expect(String(later.write(notes)).slice(0, prefix.length)).toBe(prefix);
  },
);

it('locating notes in a long turn reads a bounded number of items, each at most once', () => {
  const items = Array.from({ length: 3_000 }, (_, at) => ({
    role: at === 0 ? 'assistant' : 'user',
    content: [{ text: String(at) }],
  }));
  let reads = 0;
  const piecesOf: TurnDialect['piecesOf'] = (item) => {
    reads += 1;
    return converse.piecesOf(item);
  };
  const history = toWriter({ ...converse, piecesOf }, 'messages', items);
  const places = placesAt(history, [98, 99, 100, 2_999]);
  expect([[...places.keys()], reads]).toEqual([[98, 99, 100], 101 + 1_024]);
  expect(places.get(100)).toEqual(placesAt(history, [100]).get(100));
});

it.each([
  [{ type: 'server_tool_use', id: 'a' }, { tool_use_id: 'a' }, 'messages', anthropic],
  [{ type: 'mcp_tool_use', id: 'a' }, { tool_use_id: 'a' }, 'messages', anthropic],
  [
    { type: 'tool-call', toolCallId: 'a', providerExecuted: true },
    { type: 'tool-result', toolCallId: 'a' },
    'prompt',
    vercel,
  ],
])('no note is accepted until the provider has run %j', (call, result, field, dialect) => {
  const isAccepted = (...content: object[]): boolean =>
    toWriter(dialect, field, [{ role: 'assistant', content }, { role: 'user' }]).inspect(1).isAccepted;
  expect([isAccepted(call), isAccepted(call, result)]).toEqual([false, true]);
});

it.each([
  [{ messages: [{ content: [{ type: 'thinking' }] }] }, true, anthropic],
  [{ messages: [{ content: [{ type: 'redacted_thinking' }] }] }, true, anthropic],
  [{ thinking: { type: 'adaptive' } }, true, anthropic],
  [{ thinking: { type: 'disabled' } }, false, anthropic],
  [{ thinking: null }, false, anthropic],
  [{ messages: [{ reasoning_details: [{ signature: 's' }] }] }, true, chat],
  [{ messages: [{ thinking_blocks: [{ signature: 's' }] }] }, true, chat],
  [{ messages: [{ reasoning_details: [{ text: 'Hm.', signature: null }] }] }, false, chat],
])('the request %j shows signed reasoning: %s', (request, isSigned, dialect) => {
  expect(dialect.signsHistory?.(request)).toBe(isSigned);
});

const NOTE_ITEM = { role: 'user', content: '[Flyball] Finish.' };
const IMAGE = { type: 'input_image' };

it.each([
  ['function_call_output', 'ok', [{ output: 'ok\n\n[Flyball] Finish.' }]],
  [
    'custom_tool_call_output',
    [IMAGE],
    [{ output: [IMAGE, { type: 'input_text', text: '[Flyball] Finish.' }] }],
  ],
  ['shell_call_output', [{ stdout: 'ok' }], [{ output: [{ stdout: 'ok' }] }, NOTE_ITEM]],
])('a note is part of a %s if that can contain text', (type, output, input) => {
  const history = toWriter(responses, 'input', [{ type, output }]);
  const body = history.write([{ ...history.inspect(0), at: 0, text: 'Finish.' }]);
  expect(JSON.parse(String(body))).toMatchObject({ input });
});

it('a note that version 0.4 saved stays a separate message', () => {
  const result = { type: 'function_call_output', output: 'ok' };
  const body = toWriter(responses, 'input', [result]).write([{ at: 0, text: 'Finish.' }]);
  expect(JSON.parse(String(body))).toEqual({ input: [result, NOTE_ITEM] });
});
