// The responses of the mock in hosts.ts, in each format. Each has 100 input and 20 output tokens.

/** What the model does: says hello, or calls the tool `delete_file`. */
export type Turn = { readonly model: string; readonly callsTool: boolean };

/** `events` is the response as a stream. */
export type Answer = { readonly whole: object; readonly events: readonly string[] };

export const INPUT_TOKENS = 100;
export const OUTPUT_TOKENS = 20;

const TOOL = 'delete_file';
const ARGS = { path: '/etc/passwd' };
const WORDS = ['hel', 'lo'];

const data = (event: object): string => `data: ${JSON.stringify(event)}\n\n`;

/** Where a stream has its usage: in an extra chunk, in the last one, in its `x_groq`, or nowhere. */
export type ChatUsage = { readonly usage: object; readonly place: 'extra' | 'last' | 'x_groq' | 'none' };

export function chatAnswer({ model, callsTool }: Turn, { usage, place }: ChatUsage): Answer {
  const call = {
    id: 'call00001',
    type: 'function',
    function: { name: TOOL, arguments: JSON.stringify(ARGS) },
  };
  const finish_reason = callsTool ? 'tool_calls' : 'stop';
  const head = { id: 'chatcmpl-1', created: 1, model };
  const chunk = (delta: object, reason: string | null = null, rest: object = {}): string =>
    data({
      ...head,
      object: 'chat.completion.chunk',
      choices: [{ index: 0, delta, finish_reason: reason }],
      ...rest,
    });
  const message = callsTool ? { content: null, tool_calls: [call] } : { content: WORDS.join('') };
  const last = { last: { usage }, x_groq: { x_groq: { id: 'req_1', usage } }, extra: {}, none: {} }[place];
  return {
    whole: {
      ...head,
      object: 'chat.completion',
      usage,
      choices: [{ index: 0, finish_reason, message: { role: 'assistant', ...message } }],
    },
    events: [
      chunk({ role: 'assistant', content: '' }),
      ...(callsTool
        ? [chunk({ tool_calls: [{ index: 0, ...call }] })]
        : WORDS.map((content) => chunk({ content }))),
      chunk({}, finish_reason, last),
      ...(place === 'extra' ? [data({ ...head, object: 'chat.completion.chunk', choices: [], usage })] : []),
      'data: [DONE]\n\n',
    ],
  };
}

export function embeddingsAnswer(model: string, more: object = {}): Answer {
  const usage = { prompt_tokens: INPUT_TOKENS, total_tokens: INPUT_TOKENS, ...more };
  const vector = { object: 'embedding', index: 0, embedding: [0.5] };
  return { whole: { object: 'list', data: [vector], model, usage }, events: [] };
}

export function responsesAnswer(model: string): Answer {
  const content = [{ type: 'output_text', text: WORDS.join(''), annotations: [] }];
  const usage = { input_tokens: INPUT_TOKENS, output_tokens: OUTPUT_TOKENS, total_tokens: 120 };
  const output = [{ type: 'message', id: 'msg_1', role: 'assistant', status: 'completed', content }];
  const whole = {
    id: 'resp_1',
    object: 'response',
    created_at: 1,
    status: 'completed',
    model,
    output,
    usage,
  };
  return { whole, events: [] };
}

export function geminiAnswer({ model, callsTool }: Turn): Answer {
  const counts = { promptTokenCount: INPUT_TOKENS, candidatesTokenCount: 15, thoughtsTokenCount: 5 };
  const traffic = { trafficType: 'ON_DEMAND' };
  const chunk = (parts: readonly object[], isLast: boolean): object => ({
    candidates: [{ content: { role: 'model', parts }, ...(isLast && { finishReason: 'STOP' }) }],
    usageMetadata: isLast ? { ...counts, totalTokenCount: 120, ...traffic } : traffic,
    modelVersion: model,
    responseId: 'r1',
  });
  const call = chunk([{ functionCall: { name: TOOL, args: ARGS } }], true);
  const texts = WORDS.map((text, at) => chunk([{ text }], at === WORDS.length - 1));
  return {
    whole: callsTool ? call : chunk([{ text: WORDS.join('') }], true),
    events: (callsTool ? [call] : texts).map(data),
  };
}

export function predictAnswer(): Answer {
  const predictions = [60, 40].map((token_count) => ({
    embeddings: { statistics: { truncated: false, token_count }, values: [0.5] },
  }));
  return { whole: { predictions, metadata: { billableCharacterCount: 9 } }, events: [] };
}

export function claudeAnswer({ model, callsTool }: Turn): Answer {
  const event = (type: string, rest: object = {}): string => `event: ${type}\n${data({ type, ...rest })}`;
  const block = callsTool
    ? { type: 'tool_use', id: 'toolu_1', name: TOOL, input: {} }
    : { type: 'text', text: '' };
  const deltas = callsTool
    ? [{ type: 'input_json_delta', partial_json: JSON.stringify(ARGS) }]
    : WORDS.map((text) => ({ type: 'text_delta', text }));
  const stop_reason = callsTool ? 'tool_use' : 'end_turn';
  const head = { id: 'msg_vrtx_1', type: 'message', role: 'assistant', model: model.replace('@', '-') };
  const usage = { input_tokens: INPUT_TOKENS, output_tokens: OUTPUT_TOKENS };
  const content = [{ ...block, ...(callsTool ? { input: ARGS } : { text: WORDS.join('') }) }];
  return {
    whole: { ...head, content, stop_reason, usage },
    events: [
      event('message_start', { message: { ...head, content: [], usage: { ...usage, output_tokens: 1 } } }),
      event('content_block_start', { index: 0, content_block: block }),
      ...deltas.map((delta) => event('content_block_delta', { index: 0, delta })),
      event('content_block_stop', { index: 0 }),
      event('message_delta', { delta: { stop_reason }, usage: { output_tokens: OUTPUT_TOKENS } }),
      event('message_stop'),
    ],
  };
}

/** Builds an Ollama response. `isChat` is false for /api/generate. */
export function ollamaAnswer({ model, callsTool }: Turn, isChat: boolean): Answer {
  const line = (content: string, rest: object, more: object = {}): object => ({
    model,
    created_at: '2026-01-01T00:00:00Z',
    ...(isChat ? { message: { role: 'assistant', content, ...more } } : { response: content }),
    ...rest,
  });
  const calls = { tool_calls: [{ id: 'call_1', function: { index: 0, name: TOOL, arguments: ARGS } }] };
  const done = {
    done: true,
    done_reason: 'stop',
    ...(!isChat && { context: [1, 2, 3] }),
    total_duration: 5_000_000,
    prompt_eval_count: INPUT_TOKENS,
    prompt_eval_duration: 7,
    eval_count: OUTPUT_TOKENS,
    eval_duration: 9,
  };
  const first = callsTool
    ? [line('', { done: false }, calls)]
    : WORDS.map((word) => line(word, { done: false }));
  return {
    whole: callsTool ? line('', done, calls) : line(WORDS.join(''), done),
    events: [...first, line('', done)].map((each) => `${JSON.stringify(each)}\n`),
  };
}
