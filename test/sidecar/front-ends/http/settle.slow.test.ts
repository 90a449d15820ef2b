// The final charge for each way that a call can end, checked against the provider's meter.

import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';
import { DEAD_UPSTREAM, type Governed, policyOf, startGoverned } from '../../governed.ts';
import {
  readGauges,
  readMetric,
  readRecord,
  readUsed,
  untilArrived,
  untilClear,
  untilHeld,
  untilOpen,
} from './books.ts';
import { chatBody, geminiBody } from './chat.ts';
import { chunk, createRawClients, headerOf, type RawClient, requestHead, requestOf } from './raw-client.ts';
import { createScriptedUpstream, everyUpstream, type ScriptedCall } from './scripted-upstream.ts';

useVirtualTime();

// Windows long enough that nothing refills during a test.
const LIMITS = [
  '{name: requests, unit: Requests, rates: [{limit: 100, window: 744h}]}',
  '{name: tokens, unit: TotalTokens, rates: [{limit: 100k, window: 744h}]}',
  '{name: input, unit: InputTokens, rates: [{limit: 100k, window: 744h}]}',
  '{name: output, unit: OutputTokens, rates: [{limit: 100k, window: 744h}]}',
  '{name: dollars, unit: USD, rates: [{limit: "0.10", window: 744h}]}',
  '{name: slots, unit: Concurrency, max: 2}',
];
const NOTHING = { requests: 0, tokens: 0, input: 0, output: 0, dollars: 0, slots: 0 };
const REQUEST_ALONE = { ...NOTHING, requests: 1 };
const UNMETERED = [LIMITS[0] ?? '', LIMITS[5] ?? ''];

let governed: Governed;
afterEach(async () => governed.close());

const connect = createRawClients();

function open(): RawClient {
  return connect(governed.sidecar.port);
}

async function start(limits: readonly string[] = LIMITS, settings = {}): Promise<void> {
  governed = await startGoverned({
    policies: policyOf(limits),
    upstreams: { tools: '/tools' },
    settings: { grace: 0, ...settings },
  });
}

type Api = 'openai' | 'anthropic' | 'gemini';

function bodyOf(api: Api, stream: boolean): string {
  if (api === 'gemini') return JSON.stringify(geminiBody());
  const model = api === 'openai' ? 'gpt-5-mini' : 'claude-haiku-4-5';
  return JSON.stringify(chatBody({ model, stream, ...(api === 'anthropic' ? { max_tokens: 40 } : {}) }));
}

/** The path relative to the sidecar's URL. */
function pathOf(api: Api, stream: boolean): string {
  switch (api) {
    case 'openai':
      return '/openai/v1/chat/completions';
    case 'anthropic':
      return '/anthropic/v1/messages';
    case 'gemini':
      return `/gemini/v1beta/models/gemini-4-hydrogen:${stream ? 'streamGenerateContent?alt=sse' : 'generateContent'}`;
  }
}

/** Starts a call that the provider handles according to `settings`. */
function send(
  api: Api,
  settings: Readonly<Record<string, string>>,
  { stream = false, signal }: { readonly stream?: boolean; readonly signal?: AbortSignal } = {},
): Promise<Response> {
  const provider = Object.entries(settings).map(([name, value]) => [`x-provider-${name}`, value]);
  return sendCall(
    governed.url + pathOf(api, stream),
    bodyOf(api, stream),
    { 'content-type': 'application/json', 'x-goog-api-key': 'key', ...Object.fromEntries(provider) },
    signal,
  );
}

/** Reads the response until it ends or breaks. */
async function readAll(response: Response): Promise<{ readonly text: string; readonly broke: boolean }> {
  const decoder = new TextDecoder();
  let text = '';
  try {
    for await (const bytes of response.body ?? []) text += decoder.decode(bytes, { stream: true });
    return { text, broke: false };
  } catch {
    return { text, broke: true };
  }
}

/** Reads until the response so far contains `text`. */
async function readUntil(response: Response, text: string): Promise<void> {
  const reader = response.body?.getReader();
  const decoder = new TextDecoder();
  let seen = '';
  while (!seen.includes(text)) {
    const { value, done } = (await reader?.read()) ?? { value: undefined, done: true };
    if (done) throw new Error(`the answer ended without ${text}`);
    seen += decoder.decode(value, { stream: true });
  }
}

describe.each<Api>(['openai', 'anthropic', 'gemini'])('a call to %s', (api) => {
  it.each([
    ['plain', false, {}],
    ['streamed', true, {}],
    ['compressed', false, { encoding: 'gzip' }],
    ['streamed and compressed', true, { encoding: 'br' }],
    ['partly from the cache', true, { 'cache-read-tokens': '60', 'cache-write-tokens': '20' }],
  ])('is charged what the provider reports: %s', async (_name, stream, settings) => {
    // The sidecar cannot remove the usage event that it requested from a compressed stream.
    await start();
    const response = await send(api, settings, { stream });
    expect([response.status, (await readAll(response)).broke]).toEqual([200, false]);
    await untilClear(governed);
    const billed = governed.provider.meter.total();
    expect(billed.outputTokens).toBeGreaterThan(0);
    expect(await readUsed(governed)).toMatchObject({
      requests: 1,
      output: billed.outputTokens,
      dollars: billed.costMicros,
      slots: 0,
    });
    const { settle } = await readRecord(governed, response);
    expect(settle).toMatchObject({
      outcome: 'ok',
      status: 200,
      estimated: false,
      inputTokens: billed.inputTokens,
      cacheReadTokens: billed.cacheReadTokens,
      outputTokens: billed.outputTokens,
    });
  });

  it.each([400, 404, 429, 500, 503, 529])(
    'is charged only as a request if the upstream returns %s',
    async (status) => {
      await start();
      const headers = JSON.stringify({ 'retry-after': '7', 'x-ratelimit-reset-tokens': '6m0s' });
      const response = await send(api, { status: String(status), headers });
      expect(response.status).toBe(status);
      expect(response.headers.get('retry-after')).toBe('7');
      expect(response.headers.get('x-ratelimit-reset-tokens')).toBe('6m0s');
      expect(response.headers.get('flyball-origin')).toBe([429, 529].includes(status) ? 'upstream' : null);
      expect(await response.text()).toContain(`The mock was asked to answer ${status}.`);
      await untilClear(governed);
      expect(await readUsed(governed)).toEqual(REQUEST_ALONE);
      const { settle } = await readRecord(governed, response);
      expect(settle).toMatchObject({
        status,
        estimated: false,
        inputTokens: 0,
        outputTokens: 0,
        costMicros: 0,
      });
    },
  );

  it.each(['abort', 'reset'])(
    'is charged only as a request if the upstream disconnects before the headers (%s)',
    async (fault) => {
      await start();
      const response = await send(api, { fault });
      expect(response.status).toBe(502);
      expect(response.headers.get('flyball-reason')).toBe('UPSTREAM_BROKEN');
      await untilClear(governed);
      expect(await readUsed(governed)).toEqual(REQUEST_ALONE);
      const { settle } = await readRecord(governed, response);
      expect(settle).toMatchObject({ outcome: 'failed', estimated: false });
    },
  );

  it('is not charged if it never reached the upstream', async () => {
    await start(LIMITS, { upstreams: new Map([[api, DEAD_UPSTREAM]]) });
    const response = await send(api, {});
    expect(response.status).toBe(502);
    expect(response.headers.get('flyball-reason')).toBe('UPSTREAM_UNREACHABLE');
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual(NOTHING);
  });

  it('is charged only as a request if it reports zero usage', async () => {
    await start();
    const response = await send(api, { usage: 'zero' });
    await readAll(response);
    await untilClear(governed);
    expect(governed.provider.meter.total().outputTokens).toBeGreaterThan(0);
    expect(await readUsed(governed)).toEqual(REQUEST_ALONE);
    const { settle } = await readRecord(governed, response);
    expect(settle).toMatchObject({ estimated: false, inputTokens: 0, outputTokens: 0 });
  });

  it.each([
    ['plain', false, {}, 'ok'],
    ['streamed', true, {}, 'ok'],
    ['closed mid-stream', true, { fault: 'abort:9' }, 'failed'],
    ['reset mid-stream', true, { fault: 'reset:9' }, 'failed'],
    ['closed in the middle of its body', false, { fault: 'abort:1' }, 'failed'],
  ])(
    'is charged the estimate and marked as estimated if it reports no usage: %s',
    async (_name, stream, faults, outcome) => {
      await start();
      const response = await send(api, { usage: 'none', ...faults }, { stream });
      const { broke } = await readAll(response);
      expect([response.status, broke]).toEqual([200, outcome === 'failed']);
      await untilClear(governed);
      const { settle } = await readRecord(governed, response);
      expect(settle).toMatchObject({ outcome, estimated: true });
      const used = await readUsed(governed);
      const billed = governed.provider.meter.total();
      expect(used).toMatchObject({ requests: 1, slots: 0 });
      // A model's first estimates are rough, but never zero.
      expect(used.input).toBeGreaterThan(billed.inputTokens / 3);
      expect(used.input).toBeLessThan(billed.inputTokens * 3);
      expect(used.output).toBeGreaterThan(0);
      expect(used.output).toBeLessThan(100);
      expect(used.dollars).toBeGreaterThan(0);
      expect(used.tokens).toBe((used.input ?? 0) + (used.output ?? 0));
    },
  );

  it('is not counted if it is aborted during upload', async () => {
    await start();
    const client = open();
    const request = requestOf(`POST ${pathOf(api, false)}`, bodyOf(api, false));
    await client.send(request.subarray(0, request.length / 2));
    await untilOpen(governed, 1);
    client.destroy();
    await untilOpen(governed, 0);
    await untilClear(governed);
    expect(governed.provider.meter.total().calls).toBe(0);
    expect(await readUsed(governed)).toEqual(NOTHING);
  });
});

describe.each<Api>(['openai', 'anthropic'])(
  'a call to a provider that is not known to keep generating (%s)',
  (api) => {
    it('is aborted upstream and charged the observed usage if the caller disconnects mid-stream', async () => {
      await start();
      const leave = new AbortController();
      const response = await send(
        api,
        { 'event-delay-ms': '600000' },
        { stream: true, signal: leave.signal },
      );
      await readUntil(response, api === 'anthropic' ? 'message_start' : 'data: ');
      expect(await readGauges(governed)).toEqual([1, 0, 1]);
      leave.abort();
      await untilClear(governed);
      expect(governed.provider.meter.total()).toMatchObject({ calls: 1, cut: 1, completed: 0 });
      const { settle } = await readRecord(governed, response);
      expect(settle).toMatchObject({ outcome: 'aborted' });
      const used = await readUsed(governed);
      expect(used).toMatchObject({ requests: 1, slots: 0 });
      expect(used.input).toBeGreaterThan(0);
      // Anthropic's message_start reports one token.
      expect(used.output).toBeLessThanOrEqual(2);
    });

    it('is aborted upstream and charged its input plus the expected output if the caller disconnects before the headers', async () => {
      await start();
      const leave = new AbortController();
      const left = send(api, { 'think-ms': '600000' }, { signal: leave.signal }).catch(() => 'left');
      await untilArrived(governed, 1);
      expect(await readGauges(governed)).toEqual([1, 0, 1]);
      leave.abort();
      expect(await left).toBe('left');
      await untilClear(governed);
      expect(governed.provider.meter.total()).toMatchObject({ calls: 1, cut: 1 });
      const used = await readUsed(governed);
      expect(used).toMatchObject({ requests: 1, slots: 0 });
      expect(used.input).toBeGreaterThan(0);
      // A non-streaming response shows no progress, so output may already have been generated.
      expect(used.output).toBeGreaterThan(0);
    });
  },
);

it.each([
  [true, { 'event-delay-ms': '20' }],
  [false, { 'think-ms': '200' }],
])('an abandoned Gemini call is charged in full (stream: %s)', async (stream, settings) => {
  await start();
  const leave = new AbortController();
  const left = send('gemini', settings, { stream, signal: leave.signal }).catch(() => undefined);
  await untilArrived(governed, 1);
  leave.abort();
  await left;
  await untilClear(governed);
  const billed = governed.provider.meter.total();
  expect(billed).toMatchObject({ calls: 1, cut: 0, completed: 1 });
  expect(await readUsed(governed)).toMatchObject({ output: billed.outputTokens, dollars: billed.costMicros });
});

describe('a call that is counted but not metered', () => {
  const post = (path: string, init: RequestInit): Promise<Response> =>
    fetch(`${governed.url}/upstream/tools${path}`, { method: 'POST', ...init });

  it.each([
    ['a successful response', {}, 200],
    ['an error', { 'x-provider-status': '500' }, 500],
    ['a broken connection', { 'x-provider-fault': 'reset' }, 502],
  ])('is charged one request and releases its slot: %s', async (_name, headers, status) => {
    await start(UNMETERED);
    const response = await post('/search', { headers, body: 'x'.repeat(100_000) });
    expect(response.status).toBe(status);
    await response.text();
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual({ requests: 1, slots: 0 });
  });

  it.each([
    ['a complete body', `${chunk('body')}0\r\n\r\n`],
    ['a body that is still uploading', chunk('body')],
  ])('gets an error response and is not charged if its upstream is down: %s', async (_name, body) => {
    await start(UNMETERED, { upstreams: new Map([['tools', DEAD_UPSTREAM]]) });
    const client = open();
    await client.send(requestHead('POST /upstream/tools/search', ['Transfer-Encoding: chunked']) + body);
    const answer = await client.answer();
    expect(answer.status).toBe(502);
    expect(headerOf(answer, 'flyball-reason')).toBe('UPSTREAM_UNREACHABLE');
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual({ requests: 0, slots: 0 });
  });

  it.each<[string, (call: ScriptedCall) => void, number]>([
    ['answers', (call) => void call.write('HTTP/1.1 201 Created\r\ncontent-length: 2\r\n\r\nok'), 201],
    ['disconnects', (call) => call.socket.resetAndDestroy(), 502],
  ])(
    'is charged one request if its upstream %s before receiving the full body',
    async (_how, act, status) => {
      const upstream = await createScriptedUpstream();
      onTestFinished(upstream.close);
      await start(UNMETERED, { upstreams: everyUpstream(upstream) });
      const client = open();
      await client.send(requestHead('POST /upstream/raw/x', ['Transfer-Encoding: chunked']) + chunk('first'));
      act(await upstream.next());
      expect((await client.answer()).status).toBe(status);
      await untilClear(governed);
      expect(await readUsed(governed)).toEqual({ requests: 1, slots: 0 });
    },
  );

  it('is aborted upstream and charged one request if its caller disconnects during upload', async () => {
    await start(UNMETERED);
    const client = open();
    await client.send(`${requestHead('POST /upstream/tools/search', ['Content-Length: 100'])}half`);
    await untilArrived(governed, 1);
    client.destroy();
    await untilClear(governed);
    expect(governed.provider.meter.total()).toMatchObject({ calls: 1, cut: 1 });
    expect(await readUsed(governed)).toEqual({ requests: 1, slots: 0 });
  });
});

describe('slots', () => {
  const ONE_SLOT = [
    LIMITS[0] ?? '',
    '{name: slots, unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 30s}}',
  ];

  it('are handed to a held call when the previous call ends', async () => {
    // This must happen immediately, not at the next periodic check.
    await start(ONE_SLOT);
    const first = send(
      'openai',
      { 'event-delay-ms': '600000' },
      { stream: true, signal: AbortSignal.timeout(50_000) },
    );
    const leave = await first;
    const second = send('openai', {});
    await advance(100);
    expect(await readMetric(governed, 'flyball_held_calls')).toBe(1);
    expect(governed.provider.meter.total().calls).toBe(1);
    await leave.body?.cancel();
    const response = await second;
    expect(response.status).toBe(200);
    await response.text();
    const { decision } = await readRecord(governed, response);
    expect(decision.outcome).toBe('hold');
    expect(decision.heldMs).toBe(100);
    await untilClear(governed);
    expect(governed.provider.meter.report().peakOpenCalls).toBe(1);
    expect(await readUsed(governed)).toEqual({ requests: 2, slots: 0 });
  });

  it("are not leaked when a held call's caller disconnects", async () => {
    await start(ONE_SLOT);
    const first = await send('openai', { 'event-delay-ms': '600000' }, { stream: true });
    const leave = new AbortController();
    const gone = send('openai', {}, { signal: leave.signal }).catch(() => 'left');
    await untilHeld(governed, 1);
    const last = send('openai', {});
    await untilHeld(governed, 2);
    leave.abort();
    expect(await gone).toBe('left');
    await untilHeld(governed, 1);
    await first.body?.cancel();
    const response = await last;
    expect(response.status).toBe(200);
    await response.text();
    await untilClear(governed);
    expect(governed.provider.meter.total().calls).toBe(2);
    expect(await readUsed(governed)).toEqual({ requests: 2, slots: 0 });
  });

  it('are released for all pipelined calls when their connection breaks', async () => {
    await start([LIMITS[0] ?? '', '{name: slots, unit: Concurrency, max: 10}']);
    const client = open();
    const one = requestOf('POST /openai/v1/chat/completions', bodyOf('openai', true), [
      'x-provider-event-delay-ms: 600000',
    ]);
    await client.send(Buffer.concat([one, one, one]));
    await untilArrived(governed, 1);
    expect(await readGauges(governed)).toEqual([1, 0, 1]);
    client.destroy();
    await untilClear(governed);
    await untilOpen(governed, 0);
  });
});

describe('a successful response', () => {
  it('reports the status of its limits and warns when they are nearly exhausted', async () => {
    await start(['{name: r, unit: Requests, rates: [{limit: 5, window: 744h}], warnAt: [80]}']);
    for (const used of [20, 40, 60, 80, 100]) {
      const response = await send('openai', {});
      await response.text();
      expect(response.headers.get('ratelimit-policy')).toBe('"test/r";q=5;qu="requests";w=2678400');
      expect(response.headers.get('ratelimit')).toMatch(new RegExp(`^"test/r";r=${5 - used / 20};t=\\d+$`));
      expect(response.headers.get('flyball-warning')).toBe(used < 80 ? null : `"test/r";used=${used}`);
    }
    expect((await send('openai', {})).status).toBe(429);
  });
});
