// The wire format of the Anthropic API: messages, token counts, models, errors.

import type { Fields } from './fields.ts';
import type { Generation } from './generation.ts';
import { isCall, type Output, signatureOf, textOf, tokensOf } from './output.ts';
import type { Prompt } from './prompt.ts';
import type { Reply, SseEvent, Tokens } from './reply.ts';

/** Builds a Messages API response, streamed if the request asks for it. */
export function toMessageReply(prompt: Prompt, generation: Generation): Reply {
  return {
    status: 200,
    headers: toRequestId(generation.number),
    charge: generation.charge,
    body: prompt.stream
      ? { kind: 'events', events: messageEvents(generation) }
      : { kind: 'plain', json: toMessage(generation), outputTokens: generation.tokensPerChoice },
  };
}

/** The response of `/v1/messages/count_tokens`. It costs nothing. */
export function toTokenCountReply(prompt: Prompt, number: number): Reply {
  return toPlainReply(200, { input_tokens: prompt.inputTokens }, number);
}

export function toAnthropicModelList(models: readonly string[], number: number): Reply {
  const data = models.map((id) => ({
    type: 'model',
    id,
    display_name: id,
    created_at: '2026-01-01T00:00:00Z',
  }));
  return toPlainReply(
    200,
    { data, has_more: false, first_id: models[0] ?? null, last_id: models.at(-1) ?? null },
    number,
  );
}

/** Builds an error response with this status, in Anthropic's format. */
export function toAnthropicError(status: number, message: string, number: number): Reply {
  const type = ERROR_TYPES[status] ?? (status >= 500 ? 'api_error' : 'invalid_request_error');
  return toPlainReply(
    status,
    { type: 'error', error: { type, message }, request_id: toRequestId(number)['request-id'] },
    number,
  );
}

const ERROR_TYPES: Readonly<Record<number, string>> = {
  401: 'authentication_error',
  403: 'permission_error',
  404: 'not_found_error',
  413: 'request_too_large',
  429: 'rate_limit_error',
  504: 'timeout_error',
  529: 'overloaded_error',
};

function toPlainReply(status: number, json: unknown, number: number): Reply {
  return {
    status,
    headers: toRequestId(number),
    charge: undefined,
    body: { kind: 'plain', json, outputTokens: 0 },
  };
}

function toRequestId(number: number): { readonly 'request-id': string } {
  return { 'request-id': `req_mock_${number}` };
}

function toMessage(generation: Generation): Readonly<Record<string, unknown>> {
  return {
    ...toEnvelope(generation),
    content: generation.outputs.map(toContentBlock),
    stop_reason: toStopReason(generation),
    ...toUsageField(generation.reported, generation.compaction),
  };
}

/** A content block of a message that is not streamed. */
export function toContentBlock(output: Output): Fields {
  switch (output.kind) {
    case 'text':
      return { type: 'text', text: textOf(output), citations: null };
    case 'thinking':
      return { type: 'thinking', thinking: textOf(output), signature: signatureOf(output) };
    case 'call':
      return { type: 'tool_use', id: `toolu_${output.id}`, name: output.name, input: output.args };
  }
}

/**
 * The stream of one message. As in the real API, the usage in `message_start` counts the input and the first output
 * token. The usage in `message_delta` is cumulative, so a reader must not add the two.
 */
function* messageEvents(generation: Generation): Generator<SseEvent> {
  const { reported, outputs } = generation;
  const first = reported === undefined ? undefined : { ...reported, output: Math.min(1, reported.output) };
  const message = { ...toEnvelope(generation), content: [], stop_reason: null, ...toUsageField(first) };
  yield toEvent({ type: 'message_start', message });
  for (const [index, output] of outputs.entries()) yield* blockEvents(output, index);
  const delta = { stop_reason: toStopReason(generation), stop_sequence: null };
  yield toEvent({ type: 'message_delta', delta, ...toUsageField(reported, generation.compaction) });
  yield toEvent({ type: 'message_stop' });
}

function* blockEvents(output: Output, index: number): Generator<SseEvent> {
  const toDelta = (delta: Fields): SseEvent => toEvent({ type: 'content_block_delta', index, delta });
  yield toEvent({ type: 'content_block_start', index, content_block: toEmptyBlock(output) });
  if (index === 0) yield toEvent({ type: 'ping' });
  if (output.kind === 'call') yield toDelta(DELTAS.call(''));
  for (const token of tokensOf(output)) yield { ...toDelta(DELTAS[output.kind](token)), outputTokens: 1 };
  if (output.kind === 'thinking') yield toDelta({ type: 'signature_delta', signature: signatureOf(output) });
  yield toEvent({ type: 'content_block_stop', index });
}

const DELTAS: Readonly<Record<Output['kind'], (token: string) => Fields>> = {
  text: (text) => ({ type: 'text_delta', text }),
  thinking: (thinking) => ({ type: 'thinking_delta', thinking }),
  call: (json) => ({ type: 'input_json_delta', partial_json: json }),
};

function toEmptyBlock(output: Output): Fields {
  if (output.kind === 'call') return { ...toContentBlock(output), input: {} };
  return output.kind === 'text'
    ? { type: 'text', text: '' }
    : { type: 'thinking', thinking: '', signature: '' };
}

function toEvent(data: { readonly type: string; readonly [field: string]: unknown }): SseEvent {
  return { name: data.type, data, outputTokens: 0 };
}

function toEnvelope(generation: Generation): Readonly<Record<string, unknown>> {
  return {
    id: `msg_mock_${generation.number}`,
    type: 'message',
    role: 'assistant',
    model: generation.model,
    stop_sequence: null,
  };
}

function toStopReason(generation: Generation): string {
  if (generation.outputs.some(isCall)) return 'tool_use';
  return generation.capped ? 'max_tokens' : 'end_turn';
}

/**
 * Builds the `usage` field. Anthropic's `input_tokens` excludes cached tokens, and the usage of a compaction appears
 * only in `iterations`.
 */
function toUsageField(tokens: Tokens | undefined, compaction?: Tokens): Readonly<Record<string, unknown>> {
  if (tokens === undefined) return {};
  const iterations = compaction && [
    { type: 'compaction', ...toCounts(compaction) },
    { type: 'message', ...toCounts(tokens) },
  ];
  return { usage: { ...toCounts(tokens), service_tier: 'standard', ...(iterations && { iterations }) } };
}

function toCounts(tokens: Tokens): Readonly<Record<string, number>> {
  return {
    input_tokens: tokens.input,
    cache_creation_input_tokens: tokens.cacheWrite,
    cache_read_input_tokens: tokens.cacheRead,
    output_tokens: tokens.output,
  };
}
