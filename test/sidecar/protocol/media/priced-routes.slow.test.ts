// Images, audio and video through the official SDKs. Results are checked against the provider's own meter.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { GoogleGenAI } from '@google/genai';
import Groq from 'groq-sdk';
import OpenAI, { AzureOpenAI } from 'openai';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { ABORTS } from '../../../storm.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import {
  readGauges,
  readMetric,
  readRecord,
  readUsed,
  untilNothingOpen,
} from '../../front-ends/http/books.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { FORM_TYPE, toFormBody } from './form-body.ts';
import { type MediaProvider, startMediaProvider } from './media-provider.ts';
import { mp3Of, wavOf } from './recordings.ts';

useVirtualTime();

const TOKENS = '{name: tokens, unit: TotalTokens, rates: [{limit: 1M, window: 744h}]}';
const dollars = (limit: string, more = ''): string =>
  `{name: dollars, unit: USD, budget: {limit: "${limit}", period: Month}${more}}`;
const STRICT = ', reserve: Strict';

const folder = mkdtempSync(join(tmpdir(), 'flyball-media-'));
const prices = join(folder, 'prices.json');
const OWN_PRICES = {
  'dall-e-2': { perImage: '0.02' },
  'imagen-*': { perImage: '0.04' },
  painter: 'gpt-image-2',
};
writeFileSync(prices, JSON.stringify({ extends: 'built-in', date: '2026-12-24', models: OWN_PRICES }));
afterAll(() => rmSync(folder, { recursive: true }));

let provider: MediaProvider;
let governed: Governed;
let openai: OpenAI;
let google: GoogleGenAI;

async function start(limits: readonly string[], rest = ''): Promise<void> {
  provider = await startMediaProvider();
  const upstreams = new Map(
    ['openai', 'anthropic', 'gemini', 'vertex', 'azure', 'groq', 'mistral'].map((name) => [
      name,
      new URL(provider.url),
    ]),
  );
  governed = await startGoverned({
    policies: policyOf(limits, rest),
    parts: { upstreams },
    settings: { prices },
  });
  openai = new OpenAI({ baseURL: governed.openaiBaseUrl, apiKey: 'key' });
  google = new GoogleGenAI({ apiKey: 'key', httpOptions: { baseUrl: governed.geminiBaseUrl } });
}

afterEach(async () => {
  await governed.close();
  await provider.close();
});

const png = (): File =>
  new File([Buffer.from('\x89PNG\r\n--\r\n\r\n', 'latin1')], 'a.png', { type: 'image/png' });
const wav = (): File => new File([wavOf(12.5)], '12.5s.wav');
const mp3 = (): File => new File([mp3Of(1_000)], '24s.mp3');
const webm = (): File => new File([Buffer.alloc(40_000, 0x1a)], '9s.webm');

async function drain(stream: Promise<AsyncIterable<unknown>>): Promise<void> {
  for await (const event of await stream) expect(event).toBeDefined();
}

function post(url: string, body: object | string, type = 'application/json'): Promise<Response> {
  return sendCall(url, body, { 'content-type': type });
}

const predict = (call: string, parameters: object): Promise<Response> =>
  post(`${governed.geminiBaseUrl}/v1beta/models/${call}`, { instances: [{ prompt: 'otter' }], parameters });

const vertex = (): GoogleGenAI =>
  new GoogleGenAI({ vertexai: true, apiKey: 'key', httpOptions: { baseUrl: `${governed.url}/vertex` } });
const azure = (deployment: string): OpenAI =>
  new AzureOpenAI({ endpoint: `${governed.url}/azure`, apiKey: 'key', apiVersion: '2025-04-01', deployment });

const OTTER = { model: 'gpt-image-2', prompt: 'An otter in a beret', size: '1024x1024' } as const;
const SPEECH = { input: 'Grüße, 世界 🦦', voice: 'ash' } as const;
const PAINTER = { model: 'gemini-3.1-flash-image', contents: 'An otter' };
const INTERACTION = { model: 'gemini-3-flash-preview', input: 'Hello' };

/** Calls whose request bounds their cost. */
const BOUNDED: Record<string, () => Promise<unknown>> = {
  images: () => openai.images.generate({ ...OTTER, n: 3, quality: 'medium' }),
  'an image of a quality and size that the model chooses': () =>
    openai.images.generate({ ...OTTER, size: 'auto' }),
  'an image with text tokens in its output': () =>
    openai.images.generate({ ...OTTER, model: 'gpt-image-1.5' }),
  'a streamed image': () =>
    drain(openai.images.generate({ ...OTTER, model: 'gpt-image-1.5', stream: true, partial_images: 2 })),
  'an edit of two images': () => openai.images.edit({ ...OTTER, image: [png(), png()], quality: 'low' }),
  'a streamed edit': () =>
    drain(openai.images.edit({ ...OTTER, image: png(), stream: true, partial_images: 1 })),
  'variations, at a price from a file': () =>
    openai.images.createVariation({ model: 'dall-e-2', image: png(), n: 2 }),
  'speech by the character': async () =>
    (await openai.audio.speech.create({ ...SPEECH, model: 'tts-1' })).text(),
  'a transcription by the second': () =>
    openai.audio.transcriptions.create({ model: 'whisper-1', file: wav() }),
  'subtitles, which report no usage': () =>
    openai.audio.transcriptions.create({ model: 'whisper-1', file: mp3(), response_format: 'srt' }),
  'a translation': () => openai.audio.translations.create({ model: 'whisper-1', file: wav() }),
  'a video with the defaults': () => openai.videos.create({ prompt: 'otter' }),
  'a large video': () =>
    openai.videos.create({
      prompt: 'otter',
      model: 'sora-2-pro',
      seconds: '8',
      size: '1792x1024',
      input_reference: png(),
    }),
  'a video of Veo': () =>
    predict('veo-3.1-generate-001:predictLongRunning', {
      durationSeconds: 6,
      sampleCount: 2,
      resolution: '4k',
    }),
  'a video at Vertex AI': () =>
    vertex().models.generateVideos({
      model: 'veo-3.1-generate-001',
      source: { prompt: 'otter' },
      config: { durationSeconds: 4 },
    }),
  'images at Vertex AI': () =>
    vertex().models.generateImages({
      model: 'imagen-4.0-generate-001',
      prompt: 'otter',
      config: { numberOfImages: 2 },
    }),
  'a transcription at Groq': () =>
    new Groq({ baseURL: `${governed.url}/groq`, apiKey: 'key' }).audio.transcriptions.create({
      model: 'whisper-large-v3',
      file: mp3(),
    }),
  'images of Imagen': () => predict('imagen-4.0-generate-001:predict', {}),
  'a decision of Gemini': () =>
    google.decisions.create({ model: 'gemini-decision-1', input: 'Hello', questions: {} }),
  'an image of Gemini': () => google.models.generateContent(PAINTER),
  'a streamed image of Gemini': () => drain(google.models.generateContentStream(PAINTER)),
};

const UNBOUNDED: Record<string, () => Promise<unknown>> = {
  'an image from an Azure deployment': () => azure('painter').images.generate({ ...OTTER, model: 'painter' }),
  'an SVG, which a second model writes': () => openai.images.generate({ ...OTTER, output_format: 'svg' }),
  'speech billed by token': async () =>
    (await openai.audio.speech.create({ ...SPEECH, model: 'gpt-4o-mini-tts', stream_format: 'sse' })).text(),
  'a transcription of a file that cannot be measured': () =>
    openai.audio.transcriptions.create({ model: 'whisper-1', file: webm() }),
  'a transcription at Mistral': () =>
    openai
      .withOptions({ baseURL: `${governed.url}/mistral/v1` })
      .audio.transcriptions.create({ model: 'voxtral-mini-latest', file: webm() }),
  'a transcription billed by token': () =>
    openai.audio.transcriptions.create({ model: 'gpt-4o-transcribe', file: wav() }),
  'a streamed transcription': () =>
    drain(openai.audio.transcriptions.create({ model: 'gpt-4o-transcribe', file: wav(), stream: true })),
  'an interaction': () => google.interactions.create(INTERACTION),
  'a streamed interaction': () => drain(google.interactions.create({ ...INTERACTION, stream: true })),
};

const drawingResponse = (): Promise<unknown> =>
  openai.responses.create({
    model: 'gpt-5',
    input: 'An otter',
    tools: [{ type: 'web_search' }, { type: 'image_generation', model: 'gpt-image-2' }],
  });

const audioChat = (): Promise<unknown> =>
  openai.chat.completions.create({ model: 'gpt-audio', messages: [{ role: 'user', content: 'Sing' }] });

describe('metering of media routes', () => {
  it.each(
    Object.entries({
      ...BOUNDED,
      ...UNBOUNDED,
      'a chat with audio': audioChat,
      'a response with image generation': drawingResponse,
    }),
  )("limits, metrics and usage match the provider's bill: %s", async (_name, call) => {
    await start([TOKENS, dollars('100')]);
    await call();
    await untilNothingOpen(governed);
    const { micros, tokens } = provider.meter;
    expect(micros).toBeGreaterThan(0);
    expect(await readUsed(governed)).toEqual({ tokens, dollars: micros });
    expect(await readMetric(governed, 'flyball_spend_micros_total')).toBe(micros);
    const { usage } = (await (await fetch(`${governed.url}/v1/usage`)).json()) as {
      usage: { spendMicros: number }[];
    };
    expect(usage.reduce((sum, row) => sum + row.spendMicros, 0)).toBe(micros);
  });

  it('logs a per-request price as an exact cost, not an estimate', async () => {
    await start([dollars('100')]);
    const { response } = await openai.videos.create({ prompt: 'otter' }).withResponse();
    const { decision, settle } = await readRecord(governed, response);
    expect(decision).toMatchObject({ model: 'sora-2' });
    expect(settle).toMatchObject({ costMicros: 400_000, estimated: false });
  });

  it('charges nothing for a request that the provider rejects', async () => {
    await start([dollars('100')]);
    await expect(openai.images.generate({ ...OTTER, n: 11 })).rejects.toMatchObject({ status: 400 });
    await expect(openai.videos.create({ prompt: 'otter', seconds: '5' as '4' })).rejects.toMatchObject({
      status: 400,
    });
    await untilNothingOpen(governed);
    expect(await readUsed(governed)).toEqual({ dollars: 0 });
  });
});

describe('a strict budget', () => {
  it.each(Object.entries(BOUNDED).filter(([name]) => !name.includes('Gemini')))(
    'never forwards a call that costs more than the remaining budget: %s',
    async (_name, call) => {
      await start([dollars('100', STRICT)]);
      await call();
      await untilNothingOpen(governed);
      const { micros } = provider.meter;
      governed.change(
        policyOf([dollars(((micros - 1) / 1e6).toFixed(6), STRICT).replace('dollars', 'less')]),
      );
      await idle();
      expect(await readUsed(governed)).toEqual({ less: 0 });
      await call().catch(() => undefined);
      expect(provider.meter.bodies).toHaveLength(1);
    },
  );

  it.each(Object.entries(UNBOUNDED))('denies a call with an unbounded cost: %s', async (_name, call) => {
    await start([dollars('100', STRICT)]);
    await expect(call()).rejects.toThrow(/The limit is strict, but .*reserve: Learned/);
    expect(provider.meter.bodies).toEqual([]);
  });
});

it('a budget is enforced when many images are requested concurrently', async () => {
  await start([dollars('1', ', onLimit: {action: Deny}')]);
  const client = openai.withOptions({ maxRetries: 0 });
  const calls = await Promise.allSettled(
    Array.from({ length: 20 }, () => client.images.generate({ ...OTTER, quality: 'high' })),
  );
  expect(calls.filter(({ status }) => status === 'fulfilled').length).toBeGreaterThan(2);
  expect(provider.meter.micros).toBeLessThanOrEqual(1_000_000);
});

describe('a call whose cost cannot be determined', () => {
  const batch = { completion_window: '24h', endpoint: '/v1/responses', input_file_id: 'file-1' } as const;

  it.each<[string, () => Promise<unknown>, RegExp]>([
    ['an OpenAI batch', () => openai.batches.create(batch), /has not seen the batch's input file/],
    [
      'an Azure batch',
      () => azure('other').batches.create(batch),
      /Anthropic's and OpenAI's own.*one by one/,
    ],
    [
      'a Gemini batch',
      () => google.batches.create({ model: 'gemini-2.5-flash', src: 'files/a' }),
      /Anthropic's and OpenAI's own/,
    ],
    ['a Gemini cache', () => google.caches.create({ model: 'gemini-2.5-flash' }), /billed by time/],
    ['a deployment without a price', () => azure('other').images.generate(OTTER), /no price is known/],
    ['a remix', () => openai.videos.remix('video_1', { prompt: 'otter' }), /stored video/],
    [
      'speech without usage',
      () => openai.audio.speech.create({ ...SPEECH, model: 'gpt-4o-mini-tts' }),
      /stream_format/,
    ],
    [
      'subtitles of an unknown length',
      () => openai.audio.transcriptions.create({ model: 'whisper-1', file: webm(), response_format: 'srt' }),
      /WAV or MP3 to a model that is billed by the second/,
    ],
    [
      'a size without a price',
      () => openai.videos.create({ prompt: 'otter', size: '1792x1024' }),
      /No price is known/,
    ],
    [
      'a model without a price',
      () => openai.images.generate({ ...OTTER, model: 'flux' }),
      /No price is known for the model .{1,2}flux/,
    ],
    [
      'a background interaction',
      () => google.interactions.create({ ...INTERACTION, background: true }),
      /keeps running at the provider/,
    ],
  ])('is denied with a specific reason: %s', async (_name, call, reason) => {
    await start([dollars('100')]);
    await expect(call()).rejects.toThrow(reason);
    expect(provider.meter.bodies).toEqual([]);
    expect(await readMetric(governed, 'flyball_decisions_total')).toBe(1);
  });

  it('is denied if it generates a video and only tokens are limited', async () => {
    await start([TOKENS]);
    await expect(openai.videos.create({ prompt: 'otter' })).rejects.toThrow(/add a limit in USD/);
  });

  it('is denied under tool rules if it is an interaction request that includes tools', async () => {
    await start([dollars('100')], '  restrictedTools: [delete_*]\n');
    await expect(
      google.interactions.create({ ...INTERACTION, tools: [{ type: 'function', name: 'delete_all' }] }),
    ).rejects.toThrow(/cannot read the tools of an interaction/);
    await google.interactions.create(INTERACTION);
  });
});

describe('a media request body', () => {
  const formOf = (...seconds: string[]): string => toFormBody(seconds.map((value) => ['seconds', value]));

  it('arrives byte for byte', async () => {
    await start([dollars('100')]);
    expect((await post(`${governed.openaiBaseUrl}/videos`, formOf('8'), FORM_TYPE)).status).toBe(200);
    expect(provider.meter.bodies.map(String)).toEqual([formOf('8')]);
  });

  it.each([
    ['a duplicate field', formOf('4', '12'), FORM_TYPE],
    ['a boundary that differs from its header', formOf('4'), `${FORM_TYPE}x`],
    ['an invalid number', '{"seconds":"1e1"}', 'application/json'],
    ['invalid JSON', '{', 'application/json'],
  ])('is denied only under a USD limit if it has %s', async (_name, body, type) => {
    await start([dollars('100')]);
    expect(await (await post(`${governed.openaiBaseUrl}/videos`, body, type)).text()).toContain(
      'one valid value',
    );
    governed.change(policyOf(['{name: calls, unit: Requests, rates: [{limit: 9, window: 744h}]}']));
    await idle();
    expect(await readUsed(governed)).toEqual({ calls: 0 });
    await (await post(`${governed.openaiBaseUrl}/videos`, body, type)).text();
    expect(provider.meter.bodies.map(String)).toEqual([body]);
  });
});

it(`${ABORTS} aborted streams leave every gauge at zero, and are charged at least what the provider bills`, {
  timeout: 240_000,
}, async () => {
  await start([
    dollars('1000'),
    '{name: slots, unit: Concurrency, max: 20, onLimit: {action: Hold, maxWait: 30s}}',
  ]);
  provider.isStalled = true;
  const body = JSON.stringify({ ...SPEECH, model: 'gpt-4o-mini-tts', stream_format: 'sse' });
  const abort = (isAtOnce: boolean): Promise<void> =>
    new Promise((resolve) => {
      const call = request(`${governed.openaiBaseUrl}/audio/speech`, { method: 'POST', agent: false });
      call.on('error', () => undefined).on('close', resolve);
      call.on('response', (response) =>
        response.on('error', () => undefined).on('data', () => call.destroy()),
      );
      call.end(body, () => isAtOnce && call.destroy());
    });
  const work = async (): Promise<void> => {
    for (let count = 0; count < ABORTS / 25; count += 1) await abort(count % 2 === 0);
  };
  await Promise.all(Array.from({ length: 25 }, work));
  await untilNothingOpen(governed);
  expect(await readGauges(governed)).toEqual([0, 0, 0]);
  expect(provider.meter.bodies.length).toBeGreaterThanOrEqual(ABORTS / 2);
  expect((await readUsed(governed)).dollars).toBeGreaterThanOrEqual(provider.meter.micros);
});
