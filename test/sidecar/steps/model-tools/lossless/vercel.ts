// The AI SDK's native protocol, as used by Vercel's AI Gateway. The SDK assembles the messages.

import { createGateway, generateText, jsonSchema, streamText, type ToolSet, tool } from 'ai';
import { type Fields, fieldsOf, listOf, stringOf } from '../../../../../examples/provider/fields.ts';
import {
  type ApiRow,
  type HistoryPiece,
  inOrder,
  PROMPT,
  replaying,
  toBody,
  toResultText,
} from './api-row.ts';
import { type AnswerPart, callsOf, fragmentsOf, type Style, TOOLS, unknown } from './conversation.ts';

const MODEL = 'anthropic/claude-haiku-4.5';
const USAGE = { inputTokens: { total: 9 }, outputTokens: { total: 9 } };

const tools = Object.fromEntries(
  TOOLS.map((name) => [name, tool({ inputSchema: jsonSchema({ type: 'object' }) })]),
) as ToolSet;

export const vercel: ApiRow = {
  name: "Vercel's AI Gateway",
  quirks: ['late ends', 'unannounced calls'],
  pathOf: () => '/vercel/v4/ai/language-model',
  headersOf: ({ isStream }) => ({
    'ai-language-model-id': MODEL,
    'ai-language-model-streaming': String(isStream),
  }),

  write({ id, parts }, style) {
    const blocks = parts.map((part) => toBlock(part, style));
    const finishReason = { unified: callsOf(parts).length > 0 ? 'tool-calls' : 'stop' };
    const end = { finishReason, usage: USAGE, ...unknown(style, 'end') };
    if (!style.isStream)
      return toBody({ content: blocks.map(({ whole }) => whole), response: { id }, ...end });
    const events = [
      { type: 'stream-start', warnings: [] },
      { type: 'response-metadata', id, modelId: MODEL },
      // The SDK orders parts by their first event, but a call by its last.
      ...inOrder(
        blocks.map((block) => block.events),
        style.quirk === 'late ends' && callsOf(parts).length === 0,
      ),
      { type: 'finish', ...end },
    ];
    // The SDK does not treat a trailing carriage return as a line ending, and would drop the last event.
    const lineEnd = style.lineEnd === '\r' ? '\r\n' : style.lineEnd;
    return Buffer.from(events.map((event) => `data: ${JSON.stringify(event)}${lineEnd}${lineEnd}`).join(''));
  },

  read: ({ prompt, tools: offered, ...rest }) => ({
    messages: listOf(prompt),
    tools: listOf(offered),
    references: [],
    rest,
  }),

  piecesOf: ({ role, content, ...around }) =>
    listOf(content).map((part) => ({ ...toPiece(role, part), around })),

  toRequest: (prompt, conversation) => ({
    maxOutputTokens: 900,
    tools: conversation.tools.map((name) => ({
      type: 'function',
      name,
      inputSchema: { type: 'object' },
      ...unknown(conversation, name),
    })),
    prompt,
  }),

  async assemble(response, { isStream }) {
    const asked = { model: createGateway(replaying(response))(MODEL), prompt: PROMPT, tools };
    const result = isStream ? streamText(asked) : await generateText(asked);
    const messages = JSON.parse(JSON.stringify((await result.response).messages));
    return { messages, rest: { finishReason: await result.finishReason } };
  },

  asOneText: (text, calls) => [
    { role: 'assistant', content: [...(text ? [{ type: 'text', text }] : []), ...calls] },
  ],

  toReply(calls, style) {
    const content = calls.map((call) => ({
      type: 'tool-result',
      toolCallId: call.id,
      toolName: call.fields.toolName,
      output: { type: 'text', value: toResultText(call) },
      ...unknown(style, 'result'),
    }));
    return [
      ...(content.length > 0 ? [{ role: 'tool', content }] : []),
      { role: 'user', content: [{ type: 'text', text: PROMPT }], ...unknown(style, 'reply') },
    ];
  },
};

function toBlock(part: AnswerPart, style: Style): { whole: Fields; events: Fields[] } {
  const id = `part${part.serial}`;
  const toEvents = (type: string, text: string, start: Fields = {}, end: Fields = {}): Fields[] => [
    { type: `${type}-start`, id, ...start },
    ...fragmentsOf(text, style).map((delta) => ({ type: `${type}-delta`, id, delta })),
    { type: `${type}-end`, id, ...end },
  ];
  if (part.kind === 'call') {
    const whole = {
      type: 'tool-call',
      toolCallId: id,
      toolName: part.tool,
      input: JSON.stringify(part.args),
    };
    const announced = toEvents('tool-input', whole.input, { toolName: part.tool });
    return { whole, events: [...(style.quirk === 'unannounced calls' ? [] : announced), whole] };
  }
  if (part.kind === 'text')
    return { whole: { type: 'text', text: part.text }, events: toEvents('text', part.text) };
  const signed = { providerMetadata: { anthropic: { signature: `signed${part.serial}` } } };
  return {
    whole: { type: 'reasoning', text: part.text, ...signed },
    events: toEvents('reasoning', part.text, {}, signed),
  };
}

function toPiece(role: unknown, part: Fields): HistoryPiece {
  const { type, text, toolCallId: id, ...fields } = part;
  if (type === 'tool-call') return { kind: 'call', id, text: JSON.stringify(part.input), fields: part };
  if (type === 'tool-result')
    return { kind: 'result', id, text: stringOf(fieldsOf(part.output).value), fields: part };
  if (type === 'reasoning') return { kind: 'thinking', text: stringOf(text), fields };
  return { kind: role === 'user' ? 'prompt' : 'text', text: stringOf(text), fields };
}
