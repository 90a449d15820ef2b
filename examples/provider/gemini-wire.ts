// The wire format of the Gemini API: generated content, embeddings, token counts, models, errors.

import type { Fields } from './fields.ts';
import type { GeminiPrompt } from './gemini-prompt.ts';
import type { Generation } from './generation.ts';
import { isCall, type Output, signatureOf, textOf, toFixedOutput, tokensOf } from './output.ts';
import type { Reply, SseEvent, Tokens } from './reply.ts';

const EMBEDDING_LENGTH = 8;
/** An older embedding model, which reports no usage. */
const OLD_EMBEDDINGS = 'gemini-embedding-001';

/**
 * Replaces the first tokens of the fixed text with thoughts, but at most half of them, because clients treat a response
 * without text as an error. Thoughts appear only in streams.
 */
export function withThoughts(generation: Generation, { thoughtTokens, stream }: GeminiPrompt): Generation {
  const { tokensPerChoice, number } = generation;
  const thoughts: Output = {
    ...toFixedOutput(Math.min(thoughtTokens, Math.floor(tokensPerChoice / 2)), number),
    kind: 'thinking',
  };
  const text = toFixedOutput(tokensPerChoice - thoughts.tokens, number);
  return { ...generation, outputs: stream ? [thoughts, text] : [text] };
}

/**
 * Builds a generateContent response. If the request asks for a stream, it is sent as server-sent events or as one JSON
 * list.
 */
export function toContentReply(prompt: GeminiPrompt, generation: Generation, asEvents: boolean): Reply {
  const { tokensPerChoice, choices, charge, outputs } = generation;
  const thoughts = outputs.reduce(
    (rest, { kind, tokens }) => (kind === 'thinking' ? rest : rest - tokens),
    tokensPerChoice,
  );
  return {
    status: 200,
    headers: {},
    charge,
    body: prompt.stream
      ? { kind: asEvents ? 'events' : 'list', events: contentEvents(generation) }
      : {
          kind: 'plain',
          json: toContent(
            generation,
            outputs.map((output) => toPart(output, textOf(output), outputs)),
            { thoughts, tokens: tokensPerChoice },
          ),
          outputTokens: choices * tokensPerChoice,
        },
  };
}

/** Builds an embedding response. The vectors depend only on the token counts. */
export function toGeminiEmbeddingReply(
  model: string,
  tokensByText: readonly number[],
  isBatch: boolean,
): Reply {
  const input = tokensByText.reduce((sum, tokens) => sum + tokens, 0);
  const embeddings = tokensByText.map((tokens) => ({
    values: Array.from({ length: EMBEDDING_LENGTH }, (_, index) => ((tokens + index) % 8) / 8),
  }));
  const usage = model === OLD_EMBEDDINGS ? {} : { usageMetadata: { promptTokenCount: input } };
  return {
    ...toPlainReply(200, { ...(isBatch ? { embeddings } : { embedding: embeddings[0] }), ...usage }),
    charge: { model, tokens: { input, cacheRead: 0, cacheWrite: 0, output: 0 } },
  };
}

/** The response of countTokens. It costs nothing. */
export function toGeminiCountReply(prompt: GeminiPrompt): Reply {
  return toPlainReply(200, { totalTokens: prompt.inputTokens });
}

export function toGeminiModelList(models: readonly string[]): Reply {
  const supportedGenerationMethods = ['generateContent', 'countTokens'];
  return toPlainReply(200, {
    models: models.map((id) => ({ name: `models/${id}`, displayName: id, supportedGenerationMethods })),
  });
}

/** Builds an error response with this status, in Gemini's format. */
export function toGeminiError(code: number, message: string): Reply {
  const status = ERROR_STATUSES[code] ?? (code >= 500 ? 'INTERNAL' : 'INVALID_ARGUMENT');
  return toPlainReply(code, { error: { code, message, status } });
}

const ERROR_STATUSES: Readonly<Record<number, string>> = {
  401: 'UNAUTHENTICATED',
  403: 'PERMISSION_DENIED',
  404: 'NOT_FOUND',
  429: 'RESOURCE_EXHAUSTED',
  503: 'UNAVAILABLE',
  504: 'DEADLINE_EXCEEDED',
};

function toPlainReply(status: number, json: unknown): Reply {
  return { status, headers: {}, charge: undefined, body: { kind: 'plain', json, outputTokens: 0 } };
}

/** How many tokens each candidate has so far, and how many of them are thoughts. */
type Made = { readonly tokens: number; readonly thoughts: number };

/**
 * Each event carries one token or one whole call, and the cumulative usage. The last event of a candidate has the
 * finish reason.
 */
function* contentEvents(generation: Generation): Generator<SseEvent> {
  const { outputs, tokensPerChoice, choices } = generation;
  const made = { tokens: 0, thoughts: 0 };
  const toEvent = (part: Fields, tokens: number): SseEvent => {
    made.tokens += tokens;
    if (part.thought === true) made.thoughts += tokens;
    return { name: undefined, data: toContent(generation, [part], made), outputTokens: tokens * choices };
  };
  if (tokensPerChoice === 0) yield toEvent({ text: '' }, 0);
  for (const output of outputs) {
    if (isCall(output)) yield toEvent(toPart(output, '', outputs), output.tokens);
    else for (const token of tokensOf(output)) yield toEvent(toPart(output, token, outputs), 1);
  }
}

/** Converts an output block to a content part. Only the first tool call in a response has a thought signature. */
function toPart(output: Output, text: string, answer: readonly Output[]): Fields {
  if (!isCall(output)) return output.kind === 'thinking' ? { text, thought: true } : { text };
  const functionCall = { name: output.name, args: output.args };
  return output === answer.find(isCall)
    ? { functionCall, thoughtSignature: signatureOf(output) }
    : { functionCall };
}

function toContent(generation: Generation, parts: readonly Fields[], made: Made): Fields {
  const isLast = made.tokens === generation.tokensPerChoice;
  const finishReason = generation.capped ? 'MAX_TOKENS' : 'STOP';
  return {
    candidates: Array.from({ length: generation.choices }, (_, index) => ({
      content: { parts, role: 'model' },
      ...(isLast ? { finishReason } : {}),
      index,
    })),
    ...toUsageField(generation, made),
    modelVersion: generation.model,
    responseId: `mock-${generation.number}`,
  };
}

/** Builds the usage field. Google's `promptTokenCount` includes cached tokens, and zero counts are omitted. */
function toUsageField({ reported, choices }: Generation, made: Made): Readonly<Record<string, unknown>> {
  if (reported === undefined) return {};
  const counts = reported.output === 0 ? { tokens: 0, thoughts: 0 } : made;
  const input = inputOf(reported);
  const usage = {
    promptTokenCount: input,
    cachedContentTokenCount: reported.cacheRead,
    candidatesTokenCount: (counts.tokens - counts.thoughts) * choices,
    thoughtsTokenCount: counts.thoughts * choices,
  };
  const reportedCounts = Object.entries(usage).filter(([, count]) => count > 0);
  return {
    usageMetadata: {
      ...Object.fromEntries(reportedCounts),
      totalTokenCount: input + counts.tokens * choices,
    },
  };
}

function inputOf({ input, cacheRead, cacheWrite }: Tokens): number {
  return input + cacheRead + cacheWrite;
}
