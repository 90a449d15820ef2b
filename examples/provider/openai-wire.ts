// The wire format of the OpenAI API: chat completions, embeddings, models, errors.

import type { Fields } from './fields.ts';
import type { Generation } from './generation.ts';
import { type CallOutput, isCall, type Output, textOf, tokensOf } from './output.ts';
import type { EmbeddingPrompt, Prompt } from './prompt.ts';
import type { Reply, SseEvent, Tokens } from './reply.ts';

/** Every response has the same date, so that the same calls produce the same bytes. */
export const CREATED_S = 1_767_225_600;
const EMBEDDING_LENGTH = 8;

/** Builds a chat completion response, streamed if the request asks for it. */
export function toChatReply(prompt: Prompt, generation: Generation, isInterleaved: boolean): Reply {
  return {
    status: 200,
    headers: toRequestId(generation.number),
    charge: generation.charge,
    body: prompt.stream
      ? { kind: 'events', events: chatEvents(generation, prompt.includeUsage, isInterleaved) }
      : {
          kind: 'plain',
          json: toChatCompletion(generation),
          outputTokens: generation.choices * generation.tokensPerChoice,
        },
  };
}

/** Builds an embedding response. The vectors depend only on the token counts. */
export function toEmbeddingReply(prompt: EmbeddingPrompt, number: number): Reply {
  const inputTokens = prompt.tokensByInput.reduce((sum, tokens) => sum + tokens, 0);
  return {
    status: 200,
    headers: toRequestId(number),
    charge: { model: prompt.model, tokens: { input: inputTokens, cacheRead: 0, cacheWrite: 0, output: 0 } },
    body: {
      kind: 'plain',
      outputTokens: 0,
      json: {
        object: 'list',
        data: prompt.tokensByInput.map((tokens, index) => ({
          object: 'embedding',
          index,
          embedding: toVector(tokens, prompt.base64),
        })),
        model: prompt.model,
        usage: { prompt_tokens: inputTokens, total_tokens: inputTokens },
      },
    },
  };
}

export function toOpenAiModelList(models: readonly string[], number: number): Reply {
  const data = models.map((id) => ({ id, object: 'model', created: CREATED_S, owned_by: 'mock' }));
  return {
    status: 200,
    headers: toRequestId(number),
    charge: undefined,
    body: { kind: 'plain', json: { object: 'list', data }, outputTokens: 0 },
  };
}

/** Builds an error response with this status, in OpenAI's format. */
export function toOpenAiError(status: number, message: string, number: number): Reply {
  const { type, code } = ERRORS[status] ?? {
    type: status >= 500 ? 'server_error' : 'invalid_request_error',
    code: null,
  };
  return {
    status,
    headers: toRequestId(number),
    charge: undefined,
    body: { kind: 'plain', json: { error: { message, type, param: null, code } }, outputTokens: 0 },
  };
}

const ERRORS: Readonly<Record<number, { readonly type: string; readonly code: string }>> = {
  401: { type: 'invalid_request_error', code: 'invalid_api_key' },
  404: { type: 'invalid_request_error', code: 'unknown_url' },
  429: { type: 'requests', code: 'rate_limit_exceeded' },
};

/** Returns the request id and version headers that every response has. */
export function toRequestId(number: number): Readonly<Record<string, string>> {
  return { 'x-request-id': `req_mock_${number}`, 'openai-version': '2020-10-01' };
}

function toChatCompletion(generation: Generation): Readonly<Record<string, unknown>> {
  const texts = generation.outputs.filter((output) => !isCall(output)).map(textOf);
  const calls = generation.outputs.filter(isCall).map((call) => toToolCall(call, textOf(call)));
  const said = {
    content: texts.length > 0 ? texts.join('') : null,
    ...(calls.length > 0 && { tool_calls: calls }),
  };
  return {
    id: toChatId(generation),
    object: 'chat.completion',
    created: CREATED_S,
    model: generation.model,
    choices: Array.from({ length: generation.choices }, (_, index) => ({
      index,
      message: { role: 'assistant', ...said, refusal: null, annotations: [] },
      logprobs: null,
      finish_reason: toFinishReason(generation),
    })),
    ...(generation.reported === undefined ? {} : { usage: toUsage(generation.reported) }),
    service_tier: 'default',
    system_fingerprint: 'fp_mock',
  };
}

/**
 * Yields the role, content and finish chunks of all choices, then `[DONE]`. If the request asks for usage, a chunk
 * without choices carries it before `[DONE]`, and all other chunks have `usage: null`.
 */
function* chatEvents(
  generation: Generation,
  includeUsage: boolean,
  isInterleaved: boolean,
): Generator<SseEvent> {
  const common = {
    id: toChatId(generation),
    object: 'chat.completion.chunk',
    created: CREATED_S,
    model: generation.model,
    service_tier: 'default',
    system_fingerprint: 'fp_mock',
  };
  const reported = includeUsage ? generation.reported : undefined;
  const usage = reported === undefined ? {} : { usage: null };
  const toChunk = (index: number, delta: object, finishReason: string | null): SseEvent['data'] => ({
    ...common,
    choices: [{ index, delta, logprobs: null, finish_reason: finishReason }],
    ...usage,
  });
  const choices = Array.from({ length: generation.choices }, (_, index) => index);
  for (const index of choices) {
    const delta = { role: 'assistant', content: generation.outputs.every(isCall) ? null : '', refusal: null };
    yield { name: undefined, data: toChunk(index, delta, null), outputTokens: 0 };
  }
  for (const { delta, outputTokens } of chatDeltas(generation.outputs, isInterleaved)) {
    for (const index of choices) yield { name: undefined, data: toChunk(index, delta, null), outputTokens };
  }
  for (const index of choices) {
    yield { name: undefined, data: toChunk(index, {}, toFinishReason(generation)), outputTokens: 0 };
  }
  if (reported !== undefined) {
    yield { name: undefined, data: { ...common, choices: [], usage: toUsage(reported) }, outputTokens: 0 };
  }
  yield { name: undefined, data: '[DONE]', outputTokens: 0 };
}

type Delta = { readonly delta: Fields; readonly outputTokens: number };

/** Yields the text, then the tool calls, either one after the other or interleaved. */
function* chatDeltas(outputs: readonly Output[], isInterleaved: boolean): Generator<Delta> {
  for (const text of outputs.filter((output) => !isCall(output))) {
    for (const content of tokensOf(text)) yield { delta: { content }, outputTokens: 1 };
  }
  const steps = outputs.filter(isCall).flatMap((call, index) =>
    [toToolCall(call, ''), ...Array.from(tokensOf(call), (token) => toInput(call, token))].map(
      (part, step) => ({
        step,
        delta: { tool_calls: [{ index, ...part }] },
        outputTokens: Math.min(step, 1),
      }),
    ),
  );
  yield* isInterleaved ? steps.toSorted((a, b) => a.step - b.step) : steps;
}

function toToolCall(call: CallOutput, input: string): Fields {
  const type = typeof call.args === 'string' ? 'custom' : 'function';
  return { id: `call_${call.id}`, type, ...toInput(call, input, { name: call.name }) };
}

function toInput({ args }: CallOutput, input: string, head: Fields = {}): Fields {
  return typeof args === 'string'
    ? { custom: { ...head, input } }
    : { function: { ...head, arguments: input } };
}

function toChatId(generation: Generation): string {
  return `chatcmpl-mock-${generation.number}`;
}

function toFinishReason(generation: Generation): string {
  if (generation.outputs.some(isCall)) return 'tool_calls';
  return generation.capped ? 'length' : 'stop';
}

/** Builds the usage field. OpenAI's `prompt_tokens` includes cached tokens. */
function toUsage(tokens: Tokens): Readonly<Record<string, unknown>> {
  const promptTokens = tokens.input + tokens.cacheRead + tokens.cacheWrite;
  return {
    prompt_tokens: promptTokens,
    completion_tokens: tokens.output,
    total_tokens: promptTokens + tokens.output,
    prompt_tokens_details: {
      cached_tokens: tokens.cacheRead,
      cache_write_tokens: tokens.cacheWrite,
      audio_tokens: 0,
    },
    completion_tokens_details: {
      reasoning_tokens: 0,
      audio_tokens: 0,
      accepted_prediction_tokens: 0,
      rejected_prediction_tokens: 0,
    },
  };
}

function toVector(tokens: number, base64: boolean): readonly number[] | string {
  const vector = Float32Array.from({ length: EMBEDDING_LENGTH }, (_, index) => ((tokens + index) % 8) / 8);
  return base64 ? Buffer.from(vector.buffer).toString('base64') : Array.from(vector);
}
