// A sample request of about 1 KB for each API, with a non-streaming response and a stream of 50 text or audio chunks.

import { EventStreamCodec } from '@smithy/eventstream-codec';
import { chatRequest } from '../prompt.ts';

/** A sample request and response for one API. */
export type Sample = {
  /** The sample's name. It is also the name of its upstream, and its path prefix at the mock upstream. */
  readonly name: string;
  /** The API's provider, or '' for a service that is not a model provider. */
  readonly api: string;
  readonly path: string;
  /** The request body. An object is sent as JSON, and a string as a form with the content type `FORM_TYPE`. */
  readonly request: object | string;
  readonly isSigned?: boolean;
  /** The transport to the sidecar. Defaults to HTTP/1.1 to a base URL. */
  readonly way?: 'socket' | 'http2' | 'proxy' | 'tunnel';
  readonly contentType: string;
  /**
   * A single chunk is a non-streaming response; several form a stream. On a WebSocket, each chunk's data is one
   * message.
   */
  readonly pieces: readonly (string | Uint8Array)[];
};

const { messages } = JSON.parse(chatRequest(1_024, false)) as { messages: { content: string }[] };
const PROMPT = messages.at(-1)?.content;
const USER = [{ role: 'user', content: PROMPT }];
const WORD = ' engine';
const TEXT = WORD.repeat(50);
/** 50 ms of speech, as PCM in base64. */
const AUDIO = 'AAAA'.repeat(800);
const JSON_TYPE = 'application/json';
const SSE = 'text/event-stream';
export const FORM_TYPE = 'multipart/form-data; boundary=bench';

const fifty = <T>(event: T): T[] => Array.from({ length: 50 }, () => event);
const whole = (answer: object) => ({ contentType: JSON_TYPE, pieces: [JSON.stringify(answer)] });
const data = (events: readonly object[]) => ({
  contentType: SSE,
  pieces: events.map((event) => `data: ${JSON.stringify(event)}\n\n`),
});
const typed = (events: readonly { readonly type: string }[]) => ({
  contentType: SSE,
  pieces: events.map((event) => `event: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`),
});

function chat(name: string, api: string, path: string): Sample[] {
  const request = { model: 'gpt-4o-mini', max_tokens: 200, messages: USER };
  const head = { id: 'chatcmpl-bench', model: 'gpt-4o-mini' };
  const usage = { prompt_tokens: 260, completion_tokens: 50, total_tokens: 310 };
  const choice = { index: 0, message: { role: 'assistant', content: TEXT }, finish_reason: 'stop' };
  const delta = { ...head, choices: [{ index: 0, delta: { content: WORD }, finish_reason: null }] };
  const { pieces } = data([...fifty(delta), { ...head, choices: [], usage }]);
  return [
    { name, api, path, request, ...whole({ ...head, choices: [choice], usage }) },
    {
      name: `${name}-stream`,
      api,
      path,
      contentType: SSE,
      pieces: [...pieces, 'data: [DONE]\n\n'],
      request: { ...request, stream: true, stream_options: { include_usage: true } },
    },
  ];
}

const RESPONSE = {
  id: 'resp_bench',
  object: 'response',
  status: 'completed',
  model: 'gpt-4o-mini',
  output: [
    { type: 'message', id: 'msg_1', role: 'assistant', content: [{ type: 'output_text', text: TEXT }] },
  ],
  usage: { input_tokens: 260, output_tokens: 50, total_tokens: 310 },
};
const DELTA = { type: 'response.output_text.delta', item_id: 'msg_1', output_index: 0, delta: WORD };

/** The request and the events of a response, which are the same over HTTP and on a WebSocket. */
const RESPONSES = {
  request: { model: 'gpt-4o-mini', max_output_tokens: 200, input: USER },
  events: [
    { type: 'response.created', response: { ...RESPONSE, status: 'in_progress', output: [], usage: null } },
    ...fifty(DELTA),
    { type: 'response.completed', response: RESPONSE },
  ],
};

function anthropic(): Sample[] {
  const call = { api: 'anthropic', path: '/v1/messages' };
  const request = { model: 'claude-haiku-4-5', max_tokens: 200, messages: USER };
  const message = { id: 'msg_1', type: 'message', role: 'assistant', model: request.model };
  const usage = { input_tokens: 260, output_tokens: 50 };
  const events = [
    { type: 'message_start', message: { ...message, content: [], usage } },
    ...fifty({ type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text: WORD } }),
    { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage },
    { type: 'message_stop' },
  ];
  return [
    {
      name: 'messages',
      ...call,
      request,
      ...whole({ ...message, content: [{ type: 'text', text: TEXT }], usage }),
    },
    { name: 'messages-stream', ...call, request: { ...request, stream: true }, ...typed(events) },
  ];
}

function vertex(): Sample[] {
  const model = '/v1/projects/p/locations/global/publishers/google/models/gemini-2.5-flash';
  const call = { api: 'vertex', request: { contents: [{ role: 'user', parts: [{ text: PROMPT }] }] } };
  const piece = (text: string) => ({ candidates: [{ content: { role: 'model', parts: [{ text }] } }] });
  const usageMetadata = { promptTokenCount: 260, candidatesTokenCount: 50, totalTokenCount: 310 };
  const last = { candidates: [{ finishReason: 'STOP' }], usageMetadata };
  return [
    {
      name: 'vertex',
      ...call,
      path: `${model}:generateContent`,
      ...whole({ ...piece(TEXT), usageMetadata }),
    },
    {
      name: 'vertex-stream',
      ...call,
      path: `${model}:streamGenerateContent?alt=sse`,
      ...data([...fifty(piece(WORD)), last]),
    },
  ];
}

function bedrock(): Sample[] {
  const codec = new EventStreamCodec(
    (bytes) => Buffer.from(bytes).toString(),
    (text) => Buffer.from(text),
  );
  const frame = (type: string, event: object): Uint8Array => {
    const fields = { ':message-type': 'event', ':event-type': type, ':content-type': JSON_TYPE };
    const headers = Object.entries(fields).map(([name, value]) => [name, { type: 'string', value }]);
    return codec.encode({ headers: Object.fromEntries(headers), body: Buffer.from(JSON.stringify(event)) });
  };
  const path = '/model/amazon.nova-lite-v1%3A0/converse';
  const call = { api: 'bedrock', request: { messages: [{ role: 'user', content: [{ text: PROMPT }] }] } };
  const usage = { inputTokens: 260, outputTokens: 50, totalTokens: 310 };
  const answer = whole({ output: { message: { content: [{ text: TEXT }] } }, stopReason: 'end_turn', usage });
  const pieces = [
    ...fifty(frame('contentBlockDelta', { contentBlockIndex: 0, delta: { text: WORD } })),
    frame('messageStop', { stopReason: 'end_turn' }),
    frame('metadata', { usage }),
  ];
  const contentType = 'application/vnd.amazon.eventstream';
  return [
    { name: 'converse', ...call, path, ...answer },
    { name: 'converse-signed', ...call, path, ...answer, isSigned: true },
    { name: 'converse-http2', ...call, path, ...answer, isSigned: true, way: 'http2' },
    { name: 'converse-stream', ...call, path: `${path}-stream`, contentType, pieces },
  ];
}

function ollama(): Sample[] {
  const call = { api: 'ollama', path: '/api/chat' };
  const request = { model: 'llama3.2', messages: USER };
  const line = (content: string) => ({
    model: 'llama3.2',
    message: { role: 'assistant', content },
    done: false,
  });
  const end = { done: true, prompt_eval_count: 260, eval_count: 50 };
  const pieces = [...fifty(line(WORD)), { ...line(''), ...end }].map((each) => `${JSON.stringify(each)}\n`);
  return [
    { name: 'local', ...call, request: { ...request, stream: false }, ...whole({ ...line(TEXT), ...end }) },
    { name: 'local-stream', ...call, request, contentType: 'application/x-ndjson', pieces },
  ];
}

function a2a(): Sample[] {
  const message = { messageId: '1', contextId: 'c', role: 'ROLE_USER', parts: [{ text: PROMPT }] };
  const ask = (method: string) => ({
    api: '',
    path: '',
    request: { jsonrpc: '2.0', id: 1, method, params: { message } },
  });
  const reply = (result: object) => ({ jsonrpc: '2.0', id: 1, result });
  const artifact = { artifactId: 'a', parts: [{ text: WORD }] };
  const ids = { taskId: 't', contextId: 'c' };
  const done = { statusUpdate: { ...ids, status: { state: 'TASK_STATE_COMPLETED' } } };
  return [
    {
      name: 'a2a',
      ...ask('SendMessage'),
      ...whole(reply({ message: { messageId: '2', parts: [{ text: TEXT }] } })),
    },
    {
      name: 'a2a-stream',
      ...ask('SendStreamingMessage'),
      ...data([...fifty({ artifactUpdate: { ...ids, artifact, append: true } }), done].map(reply)),
    },
  ];
}

const IMAGE: Sample = {
  name: 'image',
  api: 'openai',
  path: '/images/generations',
  request: { model: 'gpt-image-1', size: '1024x1024', quality: 'low', prompt: PROMPT },
  ...whole({ data: [{ b64_json: 'AAAA'.repeat(100) }], usage: RESPONSE.usage }),
};

function audio(): Sample[] {
  const { usage } = RESPONSE;
  const part = (field: string, value: unknown): string =>
    `--bench\r\nContent-Disposition: form-data; ${field}\r\n\r\n${value}\r\n`;
  const form = part('name="model"', 'gpt-4o-transcribe') + part('name="file"; filename="a.ogg"', PROMPT);
  const response = { id: 'resp_bench', status: 'completed', output: [], usage };
  const spoken = [
    { type: 'response.created', response: { ...response, status: 'in_progress', usage: null } },
    ...fifty({ type: 'response.output_audio.delta', response_id: response.id, delta: AUDIO }),
    { type: 'response.done', response },
  ];
  return [
    {
      name: 'transcription',
      api: 'openai',
      path: '/audio/transcriptions',
      request: `${form}--bench--\r\n`,
      ...whole({ text: TEXT, usage: { type: 'tokens', ...usage } }),
    },
    {
      name: 'speech-stream',
      api: 'openai',
      path: '/audio/speech',
      request: { model: 'gpt-4o-mini-tts', voice: 'alloy', stream_format: 'sse', input: PROMPT },
      ...data([...fifty({ type: 'speech.audio.delta', audio: AUDIO }), { type: 'speech.audio.done', usage }]),
    },
    {
      name: 'realtime',
      api: 'openai',
      path: '/realtime?model=gpt-realtime',
      way: 'socket',
      request: { type: 'response.create', response: { instructions: PROMPT } },
      ...typed(spoken),
    },
  ];
}

const SEARCH = { api: '', path: '/search', request: { query: PROMPT }, ...whole({ results: [TEXT] }) };

export const SAMPLES: readonly Sample[] = [
  ...chat('chat', 'openai', '/chat/completions'),
  { name: 'responses', api: 'openai', path: '/responses', request: RESPONSES.request, ...whole(RESPONSE) },
  {
    name: 'responses-stream',
    api: 'openai',
    path: '/responses',
    ...typed(RESPONSES.events),
    request: { ...RESPONSES.request, stream: true },
  },
  {
    name: 'responses-socket',
    api: 'openai',
    path: '/responses',
    ...typed(RESPONSES.events),
    request: { type: 'response.create', ...RESPONSES.request },
    way: 'socket',
  },
  IMAGE,
  ...audio(),
  ...anthropic(),
  ...chat('deployment', 'azure', '/openai/deployments/mini/chat/completions'),
  ...vertex(),
  ...bedrock(),
  ...ollama(),
  ...a2a(),
  { name: 'forwarded', ...SEARCH, way: 'proxy' },
  { name: 'tunnelled', ...SEARCH, way: 'tunnel' },
];
