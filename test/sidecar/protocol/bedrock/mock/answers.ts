// Bedrock responses in each format. Frames are encoded with AWS's own codec.

import { EventStreamCodec } from '@smithy/eventstream-codec';

export type Part =
  | { readonly text: string }
  | { readonly reasoning: string }
  | { readonly tool: string; readonly id: string; readonly input: object };

export type Tokens = { input: number; output: number; cacheRead: number; cacheWrite: number };

/** A response, both plain and as stream frames. */
export type Answer = { readonly plain: object; readonly frames: readonly Buffer[] };

export const CODEC = new EventStreamCodec(
  (bytes) => Buffer.from(bytes).toString(),
  (text) => Buffer.from(text),
);

/** Bedrock pads each event to hide the length of its text. */
export function frameOf(type: string, payload: object, kind = 'event'): Buffer {
  const text = (value: string) => ({ type: 'string', value }) as const;
  const headers = {
    [`:${kind}-type`]: text(type),
    ':content-type': text('application/json'),
    ':message-type': text(kind),
  };
  return Buffer.from(
    CODEC.encode({ headers, body: Buffer.from(JSON.stringify({ ...payload, p: 'abcdefg' })) }),
  );
}

export function chunkOf(event: object): Buffer {
  return frameOf('chunk', { bytes: Buffer.from(JSON.stringify(event)).toString('base64') });
}

/** The chunks of invoke-with-response-stream. The last one has Bedrock's own counts. */
function chunksOf(events: readonly object[], tokens: Tokens): Buffer[] {
  const metrics = {
    inputTokenCount: tokens.input,
    outputTokenCount: tokens.output,
    invocationLatency: 9,
    firstByteLatency: 3,
    cacheReadInputTokenCount: tokens.cacheRead,
    cacheWriteInputTokenCount: tokens.cacheWrite,
  };
  return events.map((event, at) =>
    chunkOf(at < events.length - 1 ? event : { ...event, 'amazon-bedrock-invocationMetrics': metrics }),
  );
}

const halves = (text: string): string[] => [text.slice(0, text.length / 2), text.slice(text.length / 2)];
const stopOf = (parts: readonly Part[]): string =>
  parts.some((part) => 'tool' in part) ? 'tool_use' : 'end_turn';

function converseBlock(part: Part): { block: object; start?: object; deltas: object[] } {
  if ('text' in part) return { block: part, deltas: [part] };
  if ('reasoning' in part) {
    const [text, signature] = [part.reasoning, `signed:${part.reasoning}`];
    const deltas = [{ reasoningContent: { text } }, { reasoningContent: { signature } }];
    return { block: { reasoningContent: { reasoningText: { text, signature } } }, deltas };
  }
  const toolUse = { toolUseId: part.id, name: part.tool };
  const deltas = halves(JSON.stringify(part.input)).map((input) => ({ toolUse: { input } }));
  return { block: { toolUse: { ...toolUse, input: part.input } }, start: { toolUse }, deltas };
}

/** Builds a Converse response. With `isNova`, the same events are wrapped as InvokeModel chunks. */
export function converseAnswer(parts: readonly Part[], tokens: Tokens, isNova = false): Answer {
  const { input, output, cacheRead, cacheWrite } = tokens;
  const usage = {
    inputTokens: input,
    outputTokens: output,
    totalTokens: input + output + cacheRead + cacheWrite,
    cacheReadInputTokens: cacheRead,
    cacheWriteInputTokens: cacheWrite,
  };
  const [blocks, stopReason, metrics] = [parts.map(converseBlock), stopOf(parts), { latencyMs: 9 }];
  const events: Record<string, object>[] = [
    { messageStart: { role: 'assistant' } },
    ...blocks.flatMap(({ start, deltas }, contentBlockIndex) => [
      ...(start === undefined ? [] : [{ contentBlockStart: { contentBlockIndex, start } }]),
      ...deltas.map((delta) => ({ contentBlockDelta: { contentBlockIndex, delta } })),
      { contentBlockStop: { contentBlockIndex } },
    ]),
    { messageStop: { stopReason } },
    { metadata: { usage, metrics } },
  ];
  const message = { role: 'assistant', content: blocks.map(({ block }) => block) };
  const typed = events.flatMap(Object.entries).map(([type, payload]) => frameOf(type, payload));
  return {
    plain: { output: { message }, stopReason, usage, metrics },
    frames: isNova ? chunksOf(events, tokens) : typed,
  };
}

function anthropicBlock(part: Part): { block: object; start: object; deltas: object[] } {
  if ('text' in part)
    return {
      block: { type: 'text', ...part },
      start: { type: 'text', text: '' },
      deltas: [{ type: 'text_delta', ...part }],
    };
  if ('reasoning' in part) {
    const [thinking, signature] = [part.reasoning, `signed:${part.reasoning}`];
    const deltas = [
      { type: 'thinking_delta', thinking },
      { type: 'signature_delta', signature },
    ];
    return {
      block: { type: 'thinking', thinking, signature },
      start: { type: 'thinking', thinking: '' },
      deltas,
    };
  }
  const start = { type: 'tool_use', id: part.id, name: part.tool, input: {} };
  const deltas = halves(JSON.stringify(part.input)).map((json) => ({
    type: 'input_json_delta',
    partial_json: json,
  }));
  return { block: { ...start, input: part.input }, start, deltas };
}

export function anthropicAnswer(parts: readonly Part[], tokens: Tokens): Answer {
  const usage = {
    input_tokens: tokens.input,
    output_tokens: tokens.output,
    cache_read_input_tokens: tokens.cacheRead,
    cache_creation_input_tokens: tokens.cacheWrite,
  };
  const message = {
    id: 'msg_bdrk_1',
    type: 'message',
    role: 'assistant',
    model: 'claude-sonnet-4-5-20250929',
  };
  const [blocks, stop_reason] = [parts.map(anthropicBlock), stopOf(parts)];
  const events = [
    { type: 'message_start', message: { ...message, content: [], usage: { ...usage, output_tokens: 1 } } },
    ...blocks.flatMap(({ start, deltas }, index) => [
      { type: 'content_block_start', index, content_block: start },
      ...deltas.map((delta) => ({ type: 'content_block_delta', index, delta })),
      { type: 'content_block_stop', index },
    ]),
    { type: 'message_delta', delta: { stop_reason }, usage: { output_tokens: tokens.output } },
    { type: 'message_stop' },
  ];
  const content = blocks.map(({ block }) => block);
  return { plain: { ...message, content, stop_reason, usage }, frames: chunksOf(events, tokens) };
}

/** The chat completions format, which OpenAI's models also use with InvokeModel. */
export function chatAnswer(parts: readonly Part[], tokens: Tokens): Answer {
  const calls = parts.filter((part) => 'tool' in part);
  const tool_calls = calls.map(({ id, tool, input }, index) => ({
    index,
    id,
    type: 'function',
    function: { name: tool, arguments: JSON.stringify(input) },
  }));
  const message = { role: 'assistant', content: textOf(parts), ...(calls.length > 0 && { tool_calls }) };
  const finish_reason = calls.length > 0 ? 'tool_calls' : 'stop';
  const usage = {
    prompt_tokens: tokens.input + tokens.cacheRead,
    completion_tokens: tokens.output,
    prompt_tokens_details: { cached_tokens: tokens.cacheRead },
  };
  const events = [
    { id: 'chatcmpl-1', choices: [{ index: 0, delta: message, finish_reason: null }] },
    { id: 'chatcmpl-1', choices: [{ index: 0, delta: {}, finish_reason }] },
  ];
  const plain = { id: 'chatcmpl-1', choices: [{ index: 0, message, finish_reason }], usage };
  return { plain, frames: chunksOf(events, tokens) };
}

export function llamaAnswer(parts: readonly Part[], tokens: Tokens): Answer {
  const events = halves(textOf(parts)).map((generation) => ({ generation }));
  return { plain: { generation: textOf(parts), stop_reason: 'stop' }, frames: chunksOf(events, tokens) };
}

function textOf(parts: readonly Part[]): string {
  return parts.map((part) => ('text' in part ? part.text : '')).join('');
}
