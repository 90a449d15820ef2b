// OpenAI's chat completions, with each way in which its servers return thinking. The SDK assembles the stream, but does
// not support thinking: `reasoning_content` is joined as text, `reasoning_details` up to a signature, and lists of
// content in order.

import OpenAI from 'openai';
import {
  contentText,
  type Fields,
  fieldsOf,
  listOf,
  stringOf,
} from '../../../../../examples/provider/fields.ts';
import {
  type ApiRow,
  type HistoryPiece,
  MARK,
  PROMPT,
  replaying,
  toBody,
  toEventStream,
  toResultText,
} from './api-row.ts';
import { type AnswerPart, type CallPart, callsOf, fragmentsOf, type Style, unknown } from './conversation.ts';

const MODEL = 'gpt-4o-mini';
const ODD_LABELS = ['one index', 'no index', 'from index 1', 'a new id in each delta'];

/** The deltas for a text or thinking part. `index` numbers the response's thinking parts. */
type ToDeltas = (part: Exclude<AnswerPart, CallPart>, fragments: string[], index: number) => Fields[];

const asContent = (content: unknown): Fields => ({ content });

export const chat = toRow('OpenAI chat', ({ kind }, fragments) =>
  fragments.map((text) => (kind === 'text' ? asContent(text) : { reasoning_content: text })),
);

export const openRouter: ApiRow = {
  ...toRow('OpenAI chat with signed reasoning and cache marks', ({ kind, serial }, fragments, index) => {
    if (kind === 'text') return fragments.map(asContent);
    return [...fragments.map((text) => ({ text })), { signature: `signed${serial}` }].map((detail) => ({
      reasoning_details: [{ type: 'reasoning.text', format: 'anthropic-claude-v1', index, ...detail }],
    }));
  }),
  mark(message) {
    const text = contentText(message.content);
    return text === '' ? message : { ...message, content: [{ type: 'text', text, ...MARK }] };
  },
};

export const mistral = toRow('OpenAI chat with lists of content', ({ kind }, fragments) =>
  fragments.map((text) =>
    asContent(kind === 'text' ? text : [{ type: 'thinking', thinking: [{ type: 'text', text }] }]),
  ),
);

function toRow(name: string, toDeltas: ToDeltas): ApiRow {
  return {
    name,
    quirks: ['interleaved', ...ODD_LABELS],
    quirksBeyondSdk: ODD_LABELS,
    pathOf: () => '/openai/v1/chat/completions',
    write: ({ id, parts }, style) => write(id, parts, style, toDeltas),
    read: ({ messages, tools, tool_choice: references, ...rest }) => ({
      messages: listOf(messages),
      tools: listOf(tools),
      references,
      rest,
    }),
    piecesOf,
    toRequest(messages, conversation) {
      const named = conversation.tools.map((tool) => ({ type: 'function', function: { name: tool } }));
      const isMarked = (tool: string): boolean => this.mark !== undefined && tool === conversation.markedTool;
      return {
        model: MODEL,
        ...(conversation.isStream && { stream: true, stream_options: { include_usage: true } }),
        tools: named.map((tool) => ({
          ...tool,
          ...unknown(conversation, 'tool'),
          ...(isMarked(tool.function.name) && MARK),
        })),
        ...(conversation.refers && {
          tool_choice: { type: 'allowed_tools', allowed_tools: { mode: 'auto', tools: named } },
        }),
        messages,
      };
    },
    assemble,
    asOneText,
    toReply: (calls, style) => [
      ...calls.map((call) => ({ role: 'tool', tool_call_id: call.id, content: toResultText(call) })),
      { role: 'user', content: PROMPT, ...unknown(style, 'reply') },
    ],
  };
}

export function asOneText(text: string, calls: readonly Fields[]): Fields[] {
  return [{ role: 'assistant', content: text || null, ...(calls.length > 0 && { tool_calls: calls }) }];
}

function write(id: string, parts: readonly AnswerPart[], style: Style, toDeltas: ToDeltas): Buffer {
  const thoughts: readonly AnswerPart[] = parts.filter(({ kind }) => kind === 'thinking');
  const deltas = parts.flatMap((part) =>
    part.kind === 'call' ? [] : toDeltas(part, fragmentsOf(part.text, style), thoughts.indexOf(part)),
  );
  const calls = callsOf(parts).map((part) => ({
    id: `call_${part.serial}`,
    type: 'function',
    function: { name: part.tool, arguments: JSON.stringify(part.args) },
    ...unknown(style, part.serial),
  }));
  const head = { id, created: 1, model: MODEL, ...unknown(style, 'answer') };
  const first = { role: 'assistant', ...unknown(style, 'message') };
  const end = { index: 0, finish_reason: calls.length > 0 ? 'tool_calls' : 'stop', ...unknown(style, 'end') };
  const usage = { prompt_tokens: 9, completion_tokens: 9, total_tokens: 18 };
  if (!style.isStream) {
    const message = { ...first, ...join(deltas), ...(calls.length > 0 && { tool_calls: calls }) };
    return toBody({ ...head, object: 'chat.completion', choices: [{ ...end, message }], usage });
  }
  const chunk = { ...head, object: 'chat.completion.chunk' };
  const all = [first, ...deltas, ...toCallDeltas(calls, style).map((call) => ({ tool_calls: [call] }))];
  return toEventStream(
    [
      ...all.map((delta) => ({ ...chunk, choices: [{ index: 0, delta, finish_reason: null }] })),
      { ...chunk, choices: [{ ...end, delta: {} }] },
      { ...chunk, choices: [], usage },
      '[DONE]',
    ],
    style,
  );
}

function toCallDeltas(calls: readonly Fields[], style: Style): Fields[] {
  const { quirk = '' } = style;
  const deltas = calls.flatMap((call, at) => {
    const indexes: Fields = { 'one index': 0, 'no index': undefined, 'from index 1': at + 1 };
    const index = quirk in indexes ? indexes[quirk] : at;
    const { name, arguments: args } = fieldsOf(call.function);
    const rest = fragmentsOf(stringOf(args), style).map((fragment, step) => ({
      ...(quirk === 'a new id in each delta' && { id: `${call.id}_${step}` }),
      function: { arguments: fragment },
    }));
    return [{ ...call, function: { name, arguments: '' } }, ...rest].map((delta, step) => ({
      step,
      delta: { index, ...delta },
    }));
  });
  return (quirk === 'interleaved' ? deltas.toSorted((a, b) => a.step - b.step) : deltas).map(
    ({ delta }) => delta,
  );
}

async function assemble(response: Response, { isStream }: Style) {
  const { completions } = new OpenAI(replaying(response)).chat;
  const asked = { model: MODEL, messages: [] };
  const deltas: Fields[] = [];
  const { choices, ...rest } = await (isStream
    ? completions
        .stream(asked)
        .on('chunk', (chunk) => deltas.push(fieldsOf(chunk.choices[0]?.delta)))
        .finalChatCompletion()
    : completions.create(asked));
  const { message, ...choice } = fieldsOf(choices[0]);
  const { parsed: _, refusal: __, ...known } = fieldsOf(message);
  return { messages: [{ ...known, ...(isStream && join(deltas)) }], rest: { ...rest, choice } };
}

/** The content and the thinking of these deltas. */
function join(deltas: readonly Fields[]): Fields {
  const joined = (own: readonly Fields[], field: string): string =>
    own.map((each) => stringOf(each[field])).join('');
  const details = deltas.flatMap(({ reasoning_details }) => listOf(reasoning_details));
  const blocks = Map.groupBy(
    details,
    (_, at) => details.slice(0, at).filter(({ signature }) => signature).length,
  );
  const reasoning_details = [...blocks.values()].map((own) => ({
    ...own[0],
    text: joined(own, 'text'),
    signature: joined(own, 'signature'),
  }));
  const isList = deltas.some(({ content }) => Array.isArray(content));
  return {
    content: isList ? deltas.flatMap(({ content }) => chunksOf(content)) : joined(deltas, 'content') || null,
    reasoning_content: joined(deltas, 'reasoning_content') || undefined,
    reasoning_details: details.length > 0 ? reasoning_details : undefined,
  };
}

function chunksOf(content: unknown): readonly Fields[] {
  return stringOf(content) === '' ? listOf(content) : [{ type: 'text', text: content }];
}

/** Splits a message into pieces. Also handles messages from Ollama's native chat API. */
export function piecesOf(message: Fields): HistoryPiece[] {
  const {
    role,
    content,
    reasoning_content,
    thinking = reasoning_content,
    reasoning_details,
    tool_calls,
    ...around
  } = message;
  const text = contentText(content);
  if (role === 'user') return [{ kind: 'prompt', text, fields: around }];
  if (role === 'tool')
    return [{ kind: 'result', id: around.tool_call_id, tool: around.tool_name, text, fields: around }];
  const pieces = [
    ...(thinking ? [{ kind: 'thinking' as const, text: stringOf(thinking), fields: {} }] : []),
    ...listOf(reasoning_details).map(({ index: _, ...fields }) => ({
      kind: 'thinking' as const,
      text: '',
      fields,
    })),
    ...chunksOf(content).map(({ text: own, thinking: inner, ...fields }) =>
      inner
        ? { kind: 'thinking' as const, text: contentText(inner), fields }
        : { kind: 'text' as const, text: stringOf(own), fields },
    ),
    ...listOf(tool_calls).map(toCallPiece),
  ];
  return pieces.map((piece) => ({ ...piece, around }));
}

function toCallPiece({ index: _, ...fields }: Fields): HistoryPiece {
  const { name: tool, arguments: args } = fieldsOf(fields.function);
  return { kind: 'call', id: fields.id, tool, text: stringOf(args) || JSON.stringify(args), fields };
}
