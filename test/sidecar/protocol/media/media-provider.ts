// A mock provider of images, audio and video, with its own meter and its own copy of the published prices. It parses
// forms with Node's parser, and rejects what the real APIs reject.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

// biome-ignore lint/suspicious/noExplicitAny: requests are checked where they are read
type Fields = Record<string, any>;

/** `events` are sent as a stream, `text` verbatim, and `json` as JSON. `micros` may be fractional. */
type Reply = {
  readonly micros: number;
  readonly tokens?: number;
  readonly json?: object;
  readonly text?: string;
  readonly events?: readonly object[];
};

export type MediaProvider = {
  readonly url: string;
  /** The billed totals, with each call rounded up, and the request bodies received. */
  readonly meter: { micros: number; tokens: number; bodies: Buffer[] };
  /** While set, streams stop after their first event. */
  isStalled: boolean;
  close(): Promise<void>;
};

/** Larger than the 64 KiB that a reader buffers for one event. */
const PICTURE = 'A'.repeat(100_000);

/** Dollars per million tokens: text and image input, text and image output. */
const IMAGE_PRICES: Record<string, readonly [number, number, number, number]> = {
  'gpt-image-1.5': [5, 8, 10, 32],
  'gpt-image-2': [5, 8, 30, 30],
};
/** The tokens of a square image in OpenAI's guide. */
const IMAGE_TOKENS: Record<string, Record<string, number>> = {
  'gpt-image-1.5': { low: 272, medium: 1_056, high: 4_160 },
  'gpt-image-2': { low: 196, medium: 1_756, high: 7_024 },
};

function need<T>(value: T | undefined | false, what: string): T {
  if (value === undefined || value === false) throw new Error(`Invalid value: ${what}`);
  return value;
}

function image(fields: Fields, kind: string): Reply {
  // At Azure, `painter` is a deployment.
  const model = fields.model === 'painter' ? 'gpt-image-2' : fields.model;
  const { prompt, n = 1, quality = 'high', partial_images: partials = 0, stream } = fields;
  const [text, picture, written, drawn] = need(IMAGE_PRICES[model], 'model');
  need(n >= 1 && n <= 10, 'n');
  const textTokens = Math.ceil(need(prompt, 'prompt').length / 4);
  const pictureTokens = 323 * [fields.image ?? fields['image[]'] ?? []].flat().length;
  const planTokens = model === 'gpt-image-1.5' && !stream ? 200 : 0;
  const drawnTokens = n * need(IMAGE_TOKENS[model]?.[quality], 'quality') + 100 * partials;
  const usage = {
    input_tokens: textTokens + pictureTokens,
    input_tokens_details: { text_tokens: textTokens, image_tokens: pictureTokens },
    output_tokens: planTokens + drawnTokens,
    ...(planTokens > 0 && { output_tokens_details: { text_tokens: planTokens, image_tokens: drawnTokens } }),
    total_tokens: textTokens + pictureTokens + planTokens + drawnTokens,
  };
  const micros = textTokens * text + pictureTokens * picture + planTokens * written + drawnTokens * drawn;
  const bill = { micros, tokens: usage.total_tokens };
  if (stream) {
    const partial = { type: `${kind}.partial_image`, b64_json: PICTURE };
    return {
      ...bill,
      events: [...Array(Number(partials)).fill(partial), { ...partial, type: `${kind}.completed`, usage }],
    };
  }
  const json = { created: 1, data: Array(Number(n)).fill({ b64_json: PICTURE }), usage };
  if (fields.output_format !== 'svg') return { ...bill, json };
  const svg = {
    model: 'gpt-5',
    input_tokens: 800,
    output_tokens: 900,
    reasoning_tokens: 500,
    total_tokens: 1_700,
  };
  return {
    micros: micros + 800 * 1.25 + 900 * 10,
    tokens: bill.tokens + 1_700,
    json: { ...json, svg_usage: svg },
  };
}

function speech({ model, input, stream_format: format }: Fields): Reply {
  const characters = [...need(input, 'input')].length;
  need(characters <= 4_096, 'input');
  if (model === 'tts-1') return { micros: 15 * characters, text: 'ID3 audio' };
  need(model === 'gpt-4o-mini-tts', 'model');
  const usage = { input_tokens: 10, output_tokens: characters, total_tokens: 10 + characters };
  const events = [
    { type: 'speech.audio.delta', audio: 'AAAA' },
    { type: 'speech.audio.done', usage },
  ];
  return {
    micros: 6 + 12 * characters,
    tokens: usage.total_tokens,
    ...(format === 'sse' ? { events } : { text: 'ID3' }),
  };
}

/** The file name encodes the duration, so that the mock needs no decoder: `12.5s.wav`. */
function transcript(
  { model, file, response_format: format = 'json', stream }: Fields,
  hasUsage: boolean,
): Reply {
  const seconds = Math.ceil(Number.parseFloat(need(file, 'file').name));
  // Groq reports no usage, and bills $0.111 an hour.
  if (model === 'whisper-large-v3') return { micros: (111_000 * seconds) / 3_600, json: { text: 'Hello.' } };
  if (model === 'voxtral-mini-latest') {
    const usage = { prompt_audio_seconds: seconds, prompt_tokens: 4, completion_tokens: 3, total_tokens: 7 };
    return { micros: 50 * seconds, tokens: 7, json: { text: 'Hello.', usage } };
  }
  if (model === 'whisper-1') {
    const json = { text: 'Hello.', ...(hasUsage && { usage: { type: 'duration', seconds } }) };
    return { micros: 100 * seconds, ...(format.endsWith('json') ? { json } : { text: 'Hello.' }) };
  }
  need(model === 'gpt-4o-transcribe' && format === 'json' && hasUsage, 'model');
  const details = { audio_tokens: 16 * seconds, text_tokens: 4 };
  const tokens = 16 * seconds + 7;
  const usage = {
    type: 'tokens',
    input_tokens: tokens - 3,
    input_token_details: details,
    output_tokens: 3,
    total_tokens: tokens,
  };
  const events = [
    { type: 'transcript.text.delta', delta: 'Hello.' },
    { type: 'transcript.text.done', text: 'Hello.', usage },
  ];
  return {
    micros: 96 * seconds + 10 + 30,
    tokens,
    ...(stream ? { events } : { json: { text: 'Hello.', usage } }),
  };
}

function video({ model = 'sora-2', seconds = '4', size = '720x1280' }: Fields): Reply {
  need(['4', '8', '12'].includes(seconds), 'seconds');
  const perSecond = model === 'sora-2' ? 100_000 : size.includes('1792') ? 500_000 : 300_000;
  return {
    micros: seconds * perSecond,
    json: { id: 'video_1', object: 'video', status: 'queued', seconds, size },
  };
}

function audioChat(): Reply {
  const usage = {
    prompt_tokens: 120,
    prompt_tokens_details: { audio_tokens: 100, cached_tokens: 0 },
    completion_tokens: 230,
    completion_tokens_details: { audio_tokens: 200, reasoning_tokens: 0 },
  };
  const choices = [
    { index: 0, message: { role: 'assistant', audio: { data: 'AAAA' } }, finish_reason: 'stop' },
  ];
  return {
    micros: 20 * 2.5 + 100 * 32 + 30 * 10 + 200 * 64,
    tokens: 350,
    json: { model: 'gpt-audio', choices, usage },
  };
}

/** The tool's tokens are billed, but not included in the response's usage. */
function drawingResponse({ tools }: Fields): Reply {
  const drawn = {
    input_tokens: 40,
    input_tokens_details: { image_tokens: 0, text_tokens: 40 },
    output_tokens: 1_756,
  };
  const json = {
    id: 'resp_1',
    status: 'completed',
    model: 'gpt-5',
    output: [{ type: 'image_generation_call', result: PICTURE }],
    usage: { input_tokens: 80, output_tokens: 20 },
    tool_usage: { image_gen: drawn, web_search: { num_requests: 0 } },
  };
  const [text, , , image] = need(IMAGE_PRICES[tools.at(-1).model], 'model');
  return { micros: 80 * 1.25 + 20 * 10 + 40 * text + 1_756 * image, tokens: 100, json };
}

function geminiImage(isStream: boolean): Reply {
  const json = {
    candidates: [
      {
        content: { parts: [{ inlineData: { mimeType: 'image/png', data: PICTURE } }] },
        finishReason: 'STOP',
      },
    ],
    usageMetadata: {
      promptTokenCount: 10,
      promptTokensDetails: [{ modality: 'TEXT', tokenCount: 10 }],
      candidatesTokenCount: 1_220,
      candidatesTokensDetails: [{ modality: 'IMAGE', tokenCount: 1_120 }],
      totalTokenCount: 1_230,
    },
  };
  return {
    micros: 10 * 0.5 + 100 * 3 + 1_120 * 60,
    tokens: 1_230,
    ...(isStream ? { events: [json] } : { json }),
  };
}

function interaction({ model, stream }: Fields): Reply {
  need(model === 'gemini-3-flash-preview', 'model');
  const usage = {
    total_input_tokens: 1_000,
    input_tokens_by_modality: [
      { modality: 'text', tokens: 600 },
      { modality: 'audio', tokens: 400 },
    ],
    total_cached_tokens: 300,
    cached_tokens_by_modality: [
      { modality: 'text', tokens: 200 },
      { modality: 'audio', tokens: 100 },
    ],
    total_output_tokens: 50,
    total_thought_tokens: 20,
    total_tool_use_tokens: 30,
    grounding_tool_count: [{ type: 'google_search', count: 2 }],
    total_tokens: 1_100,
  };
  const done = { id: 'v1_a', model, status: 'completed', usage };
  const text = { type: 'text', text: 'Hello.' };
  const events = [
    { event_type: 'interaction.created', interaction: { id: 'v1_a', model, status: 'in_progress' } },
    { event_type: 'step.delta', index: 0, delta: text },
    { event_type: 'interaction.completed', interaction: done },
  ];
  // Tokens retrieved by searches are free.
  const micros = 400 * 0.5 + 300 * 1 + 200 * 0.05 + 100 * 0.1 + 70 * 3 + 2 * 14_000;
  return {
    micros,
    tokens: 800,
    ...(stream ? { events } : { json: { ...done, steps: [{ type: 'model_output', content: [text] }] } }),
  };
}

function veo({
  instances,
  parameters: { durationSeconds = 8, sampleCount = 1, resolution } = {},
}: Fields): Reply {
  need(instances?.[0]?.prompt, 'instances');
  const micros = durationSeconds * sampleCount * (resolution === '4k' ? 600_000 : 400_000);
  return { micros, json: { name: 'models/veo-3.1-generate-001/operations/1' } };
}

const ROUTES: readonly (readonly [end: string, answer: (fields: Fields) => Reply])[] = [
  ['/images/generations', (fields) => image(fields, 'image_generation')],
  ['/images/edits', (fields) => image(fields, 'image_edit')],
  [
    '/images/variations',
    ({ n = 1 }) => ({ micros: 20_000 * n, json: { data: Array(Number(n)).fill({ url: 'x' }) } }),
  ],
  ['/audio/speech', speech],
  ['/audio/transcriptions', (fields) => transcript(fields, true)],
  ['/audio/translations', (fields) => transcript(fields, false)],
  ['/videos', video],
  ['/chat/completions', audioChat],
  ['flash-image:generateContent', () => geminiImage(false)],
  ['flash-image:streamGenerateContent', () => geminiImage(true)],
  ['/interactions', interaction],
  [
    '/decisions',
    () => ({ micros: 50, tokens: 500, json: { answers: {}, usage: { total_input_tokens: 500 } } }),
  ],
  ['/responses', drawingResponse],
  [':predictLongRunning', veo],
  [
    ':predict',
    ({ parameters }) => ({ micros: 40_000 * (parameters?.sampleCount ?? 4), json: { predictions: [] } }),
  ],
];

async function readFields(body: Buffer<ArrayBuffer>, type: string): Promise<Fields> {
  if (!type.startsWith('multipart/')) return JSON.parse(body.toString());
  const form = await new Response(body, { headers: { 'content-type': type } }).formData();
  return Object.fromEntries(
    [...form.keys()].map((name) => [name, name.endsWith('[]') ? form.getAll(name) : form.get(name)]),
  );
}

export async function startMediaProvider(): Promise<MediaProvider> {
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = Buffer.from(await buffer(request));
    provider.meter.bodies.push(body);
    const path = request.url?.split('?')[0] ?? '';
    const [, answer] = need(
      ROUTES.find(([end]) => path.endsWith(end)),
      'path',
    );
    const {
      micros,
      tokens = 0,
      json,
      text,
      events,
    } = answer(await readFields(body, request.headers['content-type'] ?? ''));
    provider.meter.micros += Math.ceil(micros);
    provider.meter.tokens += tokens;
    const frames = events?.map((event) => `data: ${JSON.stringify(event)}\n\n`);
    const type = frames ? 'text/event-stream' : json ? 'application/json' : 'text/plain';
    response.writeHead(200, { 'content-type': type });
    if (frames && provider.isStalled) response.write(frames[0]);
    else response.end(frames?.join('') ?? text ?? JSON.stringify(json));
  };
  const server = createServer((request, response) => {
    serve(request, response).catch((error: Error) => {
      response.writeHead(400, { 'content-type': 'application/json' });
      response.end(JSON.stringify({ error: { message: error.message, type: 'invalid_request_error' } }));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const provider: MediaProvider = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    meter: { micros: 0, tokens: 0, bodies: [] },
    isStalled: false,
    close: async () => {
      server.close();
      server.closeAllConnections();
      await once(server, 'close');
    },
  };
  return provider;
}
