// Parses request bodies. OpenAI and Anthropic both send `messages`, `tools` and a cap, so one parser serves both.

import { isFields } from './fields.ts';
import { countTokens } from './text.ts';

/** A request to generate text. */
export type Prompt = {
  readonly model: string;
  readonly stream: boolean;
  /** OpenAI's `stream_options.include_usage`. */
  readonly includeUsage: boolean;
  /**
   * The cap on output tokens per choice, or undefined if none was sent. If both OpenAI fields are present, the newer
   * `max_completion_tokens` takes precedence.
   */
  readonly maxOutputTokens: number | undefined;
  /** OpenAI's `n`. */
  readonly choices: number;
  /**
   * 3 tokens per request, plus 4 per message and the tokens of its content. Anthropic's `system` counts as a message.
   * Non-text parts, `tool_calls` and `tools` are counted as JSON.
   */
  readonly inputTokens: number;
};

/** A Responses API request. */
export type ResponsePrompt = Prompt & {
  readonly background: boolean;
  /** The previous response, if any. Its input and output count as input again. */
  readonly previousId: string | undefined;
};

/** A request for embeddings. */
export type EmbeddingPrompt = {
  readonly model: string;
  /** The token count of each input, in order. An input given as token ids has one token per id. */
  readonly tokensByInput: readonly number[];
  readonly base64: boolean;
};

/** The result of parsing a request. `problem` is a sentence that names the invalid field. */
export type Parsed<T> =
  { readonly kind: 'parsed'; readonly value: T } | { readonly kind: 'invalid'; readonly problem: string };

const TOKENS_PER_REQUEST = 3;
const TOKENS_PER_MESSAGE = 4;

/** Reads a chat completion (OpenAI) or a message (Anthropic). */
export function parsePrompt(body: Buffer): Parsed<Prompt> {
  const parsed = parseObject(body);
  if (parsed.kind === 'invalid') return parsed;
  const { model, messages, system, tools, stream, n, stream_options: streamOptions } = parsed.value;
  if (typeof model !== 'string' || model === '') return invalid('model: a non-empty string is required');
  if (!Array.isArray(messages) || messages.length === 0) {
    return invalid('messages: a non-empty array is required');
  }
  const cap = parsed.value.max_completion_tokens ?? parsed.value.max_tokens ?? undefined;
  if (cap !== undefined && !isPositiveInteger(cap)) {
    return invalid('max_tokens: a whole number of at least 1 is required');
  }
  return {
    kind: 'parsed',
    value: {
      model,
      stream: stream === true,
      includeUsage: isFields(streamOptions) && streamOptions.include_usage === true,
      maxOutputTokens: cap,
      choices: isPositiveInteger(n) ? n : 1,
      inputTokens: countInput(system === undefined ? messages : [{ content: system }, ...messages], tools),
    },
  };
}

/** Parses a request of OpenAI's Responses API. `inputTokens` excludes the tokens of the previous response. */
export function parseResponsePrompt(body: Buffer): Parsed<ResponsePrompt> {
  const parsed = parseObject(body);
  if (parsed.kind === 'invalid') return parsed;
  const { model, input, instructions, tools, stream, background, max_output_tokens: cap } = parsed.value;
  const previousId = parsed.value.previous_response_id;
  if (typeof model !== 'string' || model === '') return invalid('model: a non-empty string is required');
  const items: readonly unknown[] = typeof input === 'string' ? [{ content: input }] : toItems(input);
  const mayBeEmpty = parsed.value.generate === false || typeof previousId === 'string';
  if (items.length === 0 && !mayBeEmpty) return invalid('input: a string or a non-empty array is required');
  if (cap !== undefined && cap !== null && !isPositiveInteger(cap)) {
    return invalid('max_output_tokens: a whole number of at least 1 is required');
  }
  return {
    kind: 'parsed',
    value: {
      model,
      stream: stream === true,
      includeUsage: true,
      maxOutputTokens: cap ?? undefined,
      choices: 1,
      inputTokens: countInput(
        typeof instructions === 'string' ? [{ content: instructions }, ...items] : items,
        tools,
      ),
      background: background === true,
      previousId: typeof previousId === 'string' ? previousId : undefined,
    },
  };
}

/** Normalizes input items for token counting. Messages are unchanged, and any other item is counted as its JSON. */
function toItems(input: unknown): readonly unknown[] {
  if (!Array.isArray(input)) return [];
  const items: readonly unknown[] = input;
  return items.map((item) =>
    isFields(item) && item.content === undefined ? { content: JSON.stringify(item) } : item,
  );
}

/** Reads OpenAI's request for embeddings. */
export function parseEmbeddingPrompt(body: Buffer): Parsed<EmbeddingPrompt> {
  const parsed = parseObject(body);
  if (parsed.kind === 'invalid') return parsed;
  const { model, input, encoding_format: encodingFormat } = parsed.value;
  if (typeof model !== 'string' || model === '') return invalid('model: a non-empty string is required');
  const tokensByInput = toInputs(input).map((one) =>
    typeof one === 'string' ? countTokens(one) : one.length,
  );
  if (tokensByInput.length === 0) return invalid('input: a string or a non-empty array is required');
  return { kind: 'parsed', value: { model, tokensByInput, base64: encodingFormat === 'base64' } };
}

function toInputs(input: unknown): readonly (string | readonly unknown[])[] {
  if (typeof input === 'string') return [input];
  if (!Array.isArray(input)) return [];
  const list: readonly unknown[] = input;
  if (list.length > 0 && list.every((one) => typeof one === 'number')) return [list];
  return list.filter((one) => typeof one === 'string' || Array.isArray(one));
}

function countInput(messages: readonly unknown[], tools: unknown): number {
  const toolTokens = tools === undefined ? 0 : countTokens(JSON.stringify(tools));
  return messages.reduce<number>(
    (sum, message) => sum + countMessage(message),
    TOKENS_PER_REQUEST + toolTokens,
  );
}

function countMessage(message: unknown): number {
  if (!isFields(message)) return TOKENS_PER_MESSAGE;
  const toolCalls = message.tool_calls === undefined ? '' : JSON.stringify(message.tool_calls);
  return TOKENS_PER_MESSAGE + countTokens(toText(message.content) + toolCalls);
}

function toText(content: unknown): string {
  if (typeof content === 'string') return content;
  if (!Array.isArray(content)) return '';
  const parts: readonly unknown[] = content;
  return parts
    .map((part) => (isFields(part) && typeof part.text === 'string' ? part.text : JSON.stringify(part)))
    .join('');
}

function parseObject(body: Buffer): Parsed<Readonly<Record<string, unknown>>> {
  try {
    const value: unknown = JSON.parse(body.toString('utf8'));
    return isFields(value) ? { kind: 'parsed', value } : invalid('body: a JSON object is required');
  } catch {
    return invalid('body: it is not valid JSON');
  }
}

function isPositiveInteger(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 1;
}

function invalid(problem: string): { readonly kind: 'invalid'; readonly problem: string } {
  return { kind: 'invalid', problem };
}
