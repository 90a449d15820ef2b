// Ollama's native chat API. The SDK only parses the lines, so this file joins their content, thinking and calls in
// order.

import { Ollama } from 'ollama';
import { type Fields, fieldsOf, listOf, stringOf } from '../../../../../examples/provider/fields.ts';
import { type ApiRow, PROMPT, replaying, toResultText } from './api-row.ts';
import { asOneText, piecesOf } from './chat.ts';
import { type AnswerPart, fragmentsOf, type Style, unknown } from './conversation.ts';

const MODEL = 'qwen3';

export const ollama: ApiRow = {
  name: 'Ollama chat',
  quirks: ['no ids', 'one line'],
  streamType: 'application/x-ndjson',
  pathOf: () => '/ollama/api/chat',

  write({ parts }, style) {
    const messages = parts.flatMap((part) => toMessages(part, style));
    const toLine = (message: Fields, done: boolean): Fields => ({
      model: MODEL,
      message: { role: 'assistant', content: '', ...message, ...unknown(style, 'message') },
      done,
      ...(done && { done_reason: 'stop', prompt_eval_count: 9, eval_count: 9, ...unknown(style, 'end') }),
    });
    const lines =
      !style.isStream || style.quirk === 'one line'
        ? [toLine(join(messages), true)]
        : [...messages.map((message) => toLine(message, false)), toLine({}, true)];
    return Buffer.from(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
  },

  read: ({ messages, tools, ...rest }) => ({
    messages: listOf(messages),
    tools: listOf(tools),
    references: [],
    rest,
  }),
  piecesOf,

  toRequest: (messages, conversation) => ({
    model: MODEL,
    stream: conversation.isStream,
    tools: conversation.tools.map((name) => ({
      type: 'function',
      function: { name },
      ...unknown(conversation, name),
    })),
    messages,
  }),

  async assemble(response, { isStream }) {
    const client = new Ollama({ ...replaying(response), host: 'http://127.0.0.1:1' });
    const asked = { model: MODEL, messages: [] };
    const lines = isStream
      ? await Array.fromAsync(await client.chat({ ...asked, stream: true }))
      : [await client.chat(asked)];
    const { message: _, ...rest } = fieldsOf(lines.at(-1));
    return { messages: [join(lines.map(({ message }) => fieldsOf(message)))], rest };
  },

  asOneText,

  toReply: (calls, style) => [
    ...calls.map((call) => ({
      role: 'tool',
      tool_name: call.tool,
      tool_call_id: call.id,
      content: toResultText(call),
    })),
    { role: 'user', content: PROMPT, ...unknown(style, 'reply') },
  ],
};

function toMessages(part: AnswerPart, style: Style): Fields[] {
  if (part.kind !== 'call')
    return fragmentsOf(part.text, style).map((text) =>
      part.kind === 'text' ? { content: text } : { thinking: text },
    );
  const id = style.quirk === 'no ids' ? undefined : `call_${part.serial}`;
  return [
    {
      tool_calls: [
        { id, function: { name: part.tool, arguments: part.args }, ...unknown(style, part.serial) },
      ],
    },
  ];
}

function join(messages: readonly Fields[]): Fields {
  const joined = (field: string): string => messages.map((message) => stringOf(message[field])).join('');
  const calls = messages.flatMap(({ tool_calls }) => listOf(tool_calls));
  return {
    ...messages[0],
    content: joined('content'),
    thinking: joined('thinking') || undefined,
    tool_calls: calls.length > 0 ? calls : undefined,
  };
}
