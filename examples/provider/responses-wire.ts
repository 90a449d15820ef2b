// The wire format of OpenAI's Responses API: plain, streamed, or fetched later.

import type { Fields } from './fields.ts';
import type { Generation } from './generation.ts';
import { CREATED_S, toRequestId } from './openai-wire.ts';
import { type CallOutput, type Output, signatureOf, textOf, tokensOf } from './output.ts';
import type { ResponsePrompt } from './prompt.ts';
import type { Reply, ReplyBody, SseEvent, Tokens } from './reply.ts';
import type { StoredResponse } from './response-store.ts';

type Status = 'queued' | 'in_progress' | 'completed' | 'incomplete' | 'cancelled';

/**
 * The reply to a request that creates a response. A background response is reported as queued, unless it is streamed.
 * All of its output is generated and billed, even if the client never fetches it.
 */
export function toResponseReply(prompt: ResponsePrompt, generation: Generation): Reply {
  const status = prompt.background ? 'queued' : finalStatusOf(generation);
  return {
    status: 200,
    headers: toRequestId(generation.number),
    charge: generation.charge,
    body: prompt.stream
      ? { kind: 'events', events: responseEvents(generation, 1) }
      : {
          kind: 'plain',
          json: toResponse(generation, status, prompt.background),
          outputTokens: generation.tokensPerChoice,
        },
  };
}

/** A stored response that a client fetches, plain or as a stream. It costs nothing. */
export function toStoredReply(stored: StoredResponse, stream: boolean, number: number): Reply {
  const { generation, isCancelled, pendingPolls } = stored;
  const pending: Status = pendingPolls > 0 ? 'in_progress' : finalStatusOf(generation);
  const body: ReplyBody = stream
    ? { kind: 'events', events: responseEvents(generation, 0) }
    : {
        kind: 'plain',
        json: toResponse(generation, isCancelled ? 'cancelled' : pending, true),
        outputTokens: 0,
      };
  return { status: 200, headers: toRequestId(number), charge: undefined, body };
}

/** Returns the id of the response to the call with this sequence number. */
export function toResponseId(number: number): string {
  return `resp_mock_${number}`;
}

function finalStatusOf(generation: Generation): Status {
  return generation.capped ? 'incomplete' : 'completed';
}

/** Builds a response object. Output and usage appear only with the final status. */
function toResponse(
  generation: Generation,
  status: Status,
  background: boolean,
): Readonly<Record<string, unknown>> {
  const isReady = status === 'completed' || status === 'incomplete';
  const { reported } = generation;
  return {
    id: toResponseId(generation.number),
    object: 'response',
    created_at: CREATED_S,
    status,
    background,
    error: null,
    incomplete_details: status === 'incomplete' ? { reason: 'max_output_tokens' } : null,
    model: generation.model,
    output: isReady ? generation.outputs.map((output) => toOutputItem(output, status)) : [],
    usage: isReady && reported !== undefined ? toUsage(reported) : null,
  };
}

/** An output item of a complete response. */
export function toOutputItem(output: Output, status: Status): Fields {
  const text = textOf(output);
  switch (output.kind) {
    case 'text':
      return { id: `msg_${output.id}`, type: 'message', status, role: 'assistant', content: [toPart(text)] };
    case 'thinking':
      return {
        id: `rs_${output.id}`,
        type: 'reasoning',
        summary: [toSummary(text)],
        encrypted_content: signatureOf(output),
      };
    case 'call':
      return toCallItem(output, status, text);
  }
}

function toCallItem({ id, name, namespace, args }: CallOutput, status: Status, input: string): Fields {
  const common = { status, call_id: `call_${id}`, name, namespace };
  return typeof args === 'string'
    ? { id: `ctc_${id}`, type: 'custom_tool_call', ...common, input }
    : { id: `fc_${id}`, type: 'function_call', ...common, arguments: input };
}

function toSummary(text: string): Fields {
  return { type: 'summary_text', text };
}

function toPart(text: string): Readonly<Record<string, unknown>> {
  return { type: 'output_text', text, annotations: [], logprobs: [] };
}

type ResponseEvent = readonly [type: string, fields: Fields];

/** The position of an event within a response. */
type Position = { readonly item_id: unknown; readonly output_index: number };

/** The events of the API in their order, numbered. Each delta bills `tokensPerDelta`. */
function* responseEvents(generation: Generation, tokensPerDelta: number): Generator<SseEvent> {
  let sequence = 0;
  for (const [type, fields] of unnumberedEvents(generation)) {
    const outputTokens = 'delta' in fields ? tokensPerDelta : 0;
    yield { name: type, data: { type, sequence_number: sequence, ...fields }, outputTokens };
    sequence += 1;
  }
}

/**
 * Yields the response so far, its items token by token, and the complete response. SDKs track open parts by these
 * events: some fail on text for a part that was not opened.
 */
function* unnumberedEvents(generation: Generation): Generator<ResponseEvent> {
  const pending = toResponse(generation, 'in_progress', false);
  const status = finalStatusOf(generation);
  yield ['response.created', { response: pending }];
  yield ['response.in_progress', { response: pending }];
  for (const [index, output] of generation.outputs.entries()) {
    const item = toOutputItem(output, status);
    const position = { item_id: item.id, output_index: index };
    yield ['response.output_item.added', { output_index: index, item: toEmptyItem(output, item) }];
    if (output.kind === 'call') yield* callEvents(output, position);
    else if (output.kind === 'text') yield* textEvents(output, position);
    else yield* reasoningEvents(output, position);
    yield ['response.output_item.done', { output_index: index, item }];
  }
  yield [`response.${status}`, { response: toResponse(generation, status, false) }];
}

function toEmptyItem(output: Output, whole: Fields): Fields {
  if (output.kind === 'call') return toCallItem(output, 'in_progress', '');
  return output.kind === 'text'
    ? { ...whole, status: 'in_progress', content: [] }
    : { ...whole, summary: [] };
}

function* textEvents(output: Output, position: Position): Generator<ResponseEvent> {
  const place = { ...position, content_index: 0 };
  const text = textOf(output);
  yield ['response.content_part.added', { ...place, part: toPart('') }];
  for (const delta of tokensOf(output))
    yield ['response.output_text.delta', { ...place, delta, logprobs: [] }];
  yield ['response.output_text.done', { ...place, text, logprobs: [] }];
  yield ['response.content_part.done', { ...place, part: toPart(text) }];
}

function* reasoningEvents(output: Output, position: Position): Generator<ResponseEvent> {
  const place = { ...position, summary_index: 0 };
  const text = textOf(output);
  yield ['response.reasoning_summary_part.added', { ...place, part: toSummary('') }];
  for (const delta of tokensOf(output)) yield ['response.reasoning_summary_text.delta', { ...place, delta }];
  yield ['response.reasoning_summary_text.done', { ...place, text }];
  yield ['response.reasoning_summary_part.done', { ...place, part: toSummary(text) }];
}

function* callEvents(call: CallOutput, position: Position): Generator<ResponseEvent> {
  const [type, whole] =
    typeof call.args === 'string'
      ? ['response.custom_tool_call_input', { input: call.args }]
      : ['response.function_call_arguments', { name: call.name, arguments: textOf(call) }];
  for (const delta of tokensOf(call)) yield [`${type}.delta`, { ...position, delta }];
  yield [`${type}.done`, { ...position, ...whole }];
}

/** Builds the usage field. OpenAI's `input_tokens` includes cached tokens. */
function toUsage(tokens: Tokens): Readonly<Record<string, unknown>> {
  const inputTokens = tokens.input + tokens.cacheRead + tokens.cacheWrite;
  return {
    input_tokens: inputTokens,
    input_tokens_details: { cached_tokens: tokens.cacheRead, cache_write_tokens: tokens.cacheWrite },
    output_tokens: tokens.output,
    output_tokens_details: { reasoning_tokens: 0 },
    total_tokens: inputTokens + tokens.output,
  };
}
