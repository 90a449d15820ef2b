// Anthropic's messages, as Claude Code sends them: the history comes before the system prompt and the tools, and a
// cache mark moves to the last block in each turn.

import {
  argumentPieces,
  argumentsOf,
  FRESH_TOKENS,
  HISTORY,
  OUTPUT_TOKENS,
  SYSTEM,
  TASK,
  TEXT,
  type TurnApi,
  toolsWith,
  WORDS,
} from './workload.ts';

const MODEL = 'claude-sonnet-4-6';
const SHELL = 'Bash';
const CACHE_MARK = { cache_control: { type: 'ephemeral' } };
const TOOLS = toolsWith(SHELL).map(({ parameters, ...tool }) => ({ ...tool, input_schema: parameters }));

/** Anthropic pads the data with a varying number of spaces before the last brace. */
function toEvent(type: string, fields: object = {}, spaces = 3): string {
  return `event: ${type}\ndata: ${JSON.stringify({ type, ...fields }).slice(0, -1)}${' '.repeat(spaces)}}\n\n`;
}

function toUsage(inputTokens: number, outputTokens: number): object {
  return {
    input_tokens: 3,
    cache_creation_input_tokens: FRESH_TOKENS,
    cache_read_input_tokens: inputTokens - FRESH_TOKENS,
    output_tokens: outputTokens,
  };
}

/** Returns the events that call a tool with these pieces of arguments, and end the stream. */
export function toClosing(tool: string, pieces: readonly string[], id: string, inputTokens: number): string {
  return [
    toEvent('content_block_stop', { index: 0 }),
    toEvent('content_block_start', {
      index: 1,
      content_block: { type: 'tool_use', id, name: tool, input: {} },
    }),
    ...pieces.map((piece) =>
      toEvent('content_block_delta', {
        index: 1,
        delta: { type: 'input_json_delta', partial_json: piece },
      }),
    ),
    toEvent('content_block_stop', { index: 1 }),
    toEvent('message_delta', {
      delta: { stop_reason: 'tool_use', stop_sequence: null },
      usage: toUsage(inputTokens, OUTPUT_TOKENS),
    }),
    toEvent('message_stop'),
  ].join('');
}

export const MESSAGES: TurnApi<{ delta?: { text?: string; partial_json?: string } }> = {
  name: 'messages',
  provider: 'anthropic',
  path: '/v1/messages',
  model: MODEL,
  headers: (session, key) => ({
    'anthropic-version': '2023-06-01',
    'x-api-key': key,
    'x-claude-code-session-id': session,
  }),
  request: (session) => ({
    model: MODEL,
    messages: [{ role: 'user', content: [{ type: 'text', text: `${TASK} ${session}` }] }, HISTORY],
    system: [{ type: 'text', text: SYSTEM, ...CACHE_MARK }],
    tools: TOOLS,
    metadata: { user_id: JSON.stringify({ device_id: 'bench', account_uuid: '', session_id: session }) },
    max_tokens: 32_000,
    stream: true,
  }),
  exchange: (id, content, isLatest) => [
    {
      role: 'assistant',
      content: [
        { type: 'text', text: TEXT },
        { type: 'tool_use', id, name: SHELL, input: JSON.parse(argumentsOf(id)) },
      ],
    },
    {
      role: 'user',
      content: [
        { tool_use_id: id, type: 'tool_result', content, is_error: false, ...(isLatest && CACHE_MARK) },
      ],
    },
  ],
  opening: (inputTokens) =>
    toEvent('message_start', {
      message: {
        model: MODEL,
        id: 'msg_01XFDUDYJgAACzvnptvVoYEL',
        type: 'message',
        role: 'assistant',
        content: [],
        stop_reason: null,
        stop_sequence: null,
        usage: toUsage(inputTokens, 1),
      },
    }) +
    toEvent('content_block_start', { index: 0, content_block: { type: 'text', text: '' } }) +
    'event: ping\ndata: {"type": "ping"}\n\n',
  wordEvents: WORDS.map((text, at) =>
    toEvent('content_block_delta', { index: 0, delta: { type: 'text_delta', text } }, (at * 7) % 16),
  ),
  closing: (id, inputTokens) => toClosing(SHELL, argumentPieces(id), id, inputTokens),
  readDelta: ({ delta }) => delta?.text ?? delta?.partial_json,
  endMark: 'message_stop',
};
