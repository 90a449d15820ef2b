// Tests OpenAI's Responses and Embeddings APIs with the official SDK through a real sidecar. Results are checked
// against the provider's own meter.

import OpenAI from 'openai';
import type { APIPromise } from 'openai/api-promise';
import type {
  Response as OpenAIResponse,
  ResponseCreateParamsNonStreaming,
  ResponseStreamEvent,
} from 'openai/resources/responses/responses';
import type { Stream } from 'openai/streaming';
import { afterEach, describe, expect, it } from 'vitest';
import type { LogEntry } from '../../../../sidecar/observe/records/decision-log.ts';
import { sendCall } from '../../../send-call.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readEntry, readGauges, readMetric, readUsed, untilClear } from './books.ts';

useVirtualTime();

// Windows long enough that nothing refills during a test.
const LIMITS = [
  '{name: requests, unit: Requests, rates: [{limit: 100, window: 744h}]}',
  '{name: input, unit: InputTokens, rates: [{limit: 100k, window: 744h}]}',
  '{name: output, unit: OutputTokens, rates: [{limit: 100k, window: 744h}]}',
  '{name: dollars, unit: USD, rates: [{limit: "0.10", window: 744h}]}',
  '{name: slots, unit: Concurrency, max: 2}',
];

let governed: Governed;
afterEach(async () => governed.close());

async function start(limits: readonly string[] = LIMITS): Promise<OpenAI> {
  governed = await startGoverned({
    policies: policyOf(limits),
    upstreams: { elsewhere: '' },
    settings: { grace: 0 },
  });
  return clientOf('openai/v1');
}

/** The default SDK client with retries disabled, so that a denial surfaces immediately. */
function clientOf(path: string): OpenAI {
  return new OpenAI({ apiKey: 'key', baseURL: `${governed.url}/${path}`, maxRetries: 0 });
}

const QUESTION = 'Tell me about governors of steam engines, in a few plain words. '.repeat(8);

/** Request parameters with a known cost. */
function asked(fields: Partial<ResponseCreateParamsNonStreaming> = {}): ResponseCreateParamsNonStreaming {
  return { model: 'gpt-5-mini', input: QUESTION, max_output_tokens: 40, ...fields };
}

/** What the provider billed, as the limits count it. */
function billed(): Readonly<Record<string, number>> {
  const { inputTokens, cacheWriteTokens, outputTokens, costMicros } = governed.provider.meter.total();
  return { input: inputTokens + cacheWriteTokens, output: outputTokens, dollars: costMicros };
}

/** The decision log entry for an SDK response. */
async function recordOf(response: Response): Promise<LogEntry> {
  return readEntry(governed, response.headers.get('flyball-decision') ?? '');
}

const provider = (settings: Readonly<Record<string, string>>): { headers: Record<string, string> } => ({
  headers: Object.fromEntries(Object.entries(settings).map(([name, value]) => [`x-provider-${name}`, value])),
});

describe('a Responses API call', () => {
  it.each([
    ['plain', false, {}, 'completed'],
    ['streamed', true, {}, 'completed'],
    ['compressed', false, { encoding: 'gzip' }, 'completed'],
    ['streamed and compressed', true, { encoding: 'br' }, 'completed'],
    ['partly from the cache', false, { 'cache-read-tokens': '60', 'cache-write-tokens': '20' }, 'completed'],
    ['truncated by its cap', false, { 'output-tokens': '900' }, 'incomplete'],
    ['streamed and truncated by its cap', true, { 'output-tokens': '900' }, 'incomplete'],
  ])('is charged what the provider reports: %s', async (_name, stream, settings, status) => {
    const client = await start();
    const options = provider(settings);
    const { last, response } = stream
      ? await readStream(client.responses.create({ ...asked(), stream: true }, options))
      : await readPlain(client.responses.create(asked(), options));
    expect(last?.status).toBe(status);
    await untilClear(governed);
    expect(billed().output).toBeGreaterThan(0);
    expect(await readUsed(governed)).toEqual({ requests: 1, slots: 0, ...billed() });
    const { decision, settle } = await recordOf(response);
    expect(decision).toMatchObject({ kind: 'LLM', model: 'gpt-5-mini' });
    expect(settle).toMatchObject({ outcome: 'ok', estimated: false });
  });

  it('reaches the provider byte for byte', async () => {
    const bodies: string[] = [];
    governed = await startGoverned({
      policies: policyOf(LIMITS),
      provider: {
        behaviour: ({ body }) => {
          bodies.push(body.toString());
          return {};
        },
      },
    });
    const body =
      '{ "input":\t[{"content":"h\\u0069","role":"user"}] ,"stream":true, "model":"gpt-5-mini","metadata":{} }\n';
    const response = await sendCall(`${governed.openaiBaseUrl}/responses`, body);
    expect(await response.text()).toContain('event: response.completed');
    expect(bodies).toEqual([body]);
  });

  it('is estimated from the cost of the earlier turns if the provider stores its history', async () => {
    const client = await start([LIMITS[1] ?? '']);
    let previous: string | undefined;
    const shares: number[] = [];
    for (let turn = 0; turn < 12; turn += 1) {
      const history = previous === undefined ? {} : { previous_response_id: previous };
      const { data, response } = await client.responses.create(asked(history)).withResponse();
      previous = data.id;
      const { decision } = await recordOf(response);
      shares.push((decision.limits[0]?.requested ?? 0) / (data.usage?.input_tokens ?? 0));
    }
    // By the end, the request body is a tenth of the model's input.
    for (const share of shares.slice(2)) expect(share).toBeGreaterThan(0.9);
    for (const share of shares.slice(2)) expect(share).toBeLessThan(1.2);
    const errors = (text: string): Promise<number> =>
      readMetric(governed, 'flyball_estimate_error_ratio', { direction: 'input', text });
    expect(await errors('unseen')).toBeGreaterThan(0);
  });

  it('is denied in the Responses API error format, streamed or not, if it exceeds a limit', async () => {
    const client = await start(['{name: requests, unit: Requests, rates: [{limit: 1, window: 744h}]}']);
    await client.responses.create(asked());
    for (const call of [
      () => client.responses.create(asked()),
      () => client.responses.create({ ...asked(), stream: true }),
      () => client.responses.create(asked({ background: true })),
      () => client.embeddings.create({ model: 'text-embedding-3-small', input: 'a' }),
    ]) {
      const error: unknown = await call().catch((refused: unknown) => refused);
      expect(error).toBeInstanceOf(OpenAI.RateLimitError);
      expect(error).toMatchObject({
        status: 429,
        code: 'insufficient_quota',
        error: { flyball: { class: 'DEFERRED', reason: 'REQUEST_RATE_EXCEEDED', executed: false } },
      });
    }
    expect(governed.provider.meter.total().calls).toBe(1);
  });
});

/** The HTTP response and the SDK's parsed result. */
async function readPlain(call: APIPromise<OpenAIResponse>) {
  const { data, response } = await call.withResponse();
  return { last: data, response };
}

/** The response in the last event of a stream. */
async function readStream(call: APIPromise<Stream<ResponseStreamEvent>>) {
  const { data, response } = await call.withResponse();
  let last: OpenAIResponse | undefined;
  for await (const event of data) if ('response' in event) last = event.response;
  return { last, response };
}

describe('a background response', () => {
  it('stays charged at the reserved amount until a poll returns its usage', async () => {
    const client = await start();
    const { data: queued, response } = await client.responses
      .create(asked({ background: true }))
      .withResponse();
    expect([queued.status, queued.usage]).toEqual(['queued', null]);
    const reserved = await readUsed(governed);
    expect(reserved).toMatchObject({ requests: 1, output: 40, slots: 1 });
    expect((await client.responses.retrieve(queued.id)).status).toBe('in_progress');
    await expectCalls(2);
    expect(await readUsed(governed)).toEqual({ ...reserved, requests: 2 });
    const done = await client.responses.retrieve(queued.id);
    expect([done.status, done.usage?.output_tokens]).toEqual(['completed', 24]);
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual({ requests: 3, slots: 0, ...billed() });
    const { settle } = await recordOf(response);
    expect(settle).toMatchObject({ outcome: 'ok', status: 200, estimated: false, outputTokens: 24 });
    expect(settle?.durationMs).toBeGreaterThanOrEqual(0);
  });

  it('is settled once, however often its usage is reported', async () => {
    const client = await start();
    const { id } = await client.responses.create(
      asked({ background: true }),
      provider({ 'pending-polls': '0' }),
    );
    await Promise.all([client.responses.retrieve(id), client.responses.retrieve(id)]);
    await client.responses.retrieve(id);
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual({ requests: 4, slots: 0, ...billed() });
    expect(governed.sidecar.usage().find(({ subject }) => subject === 'gpt-5-mini')).toMatchObject({
      admitted: 1,
      outputTokens: 24,
    });
  });

  it.each<[string, (id: string) => Promise<unknown>]>([
    [
      'to another upstream',
      (id) => fetch(`${governed.url}/upstream/elsewhere/v1/responses/${id}`).then((answer) => answer.text()),
    ],
    [
      'to a different path',
      (id) =>
        clientOf('openai/v1')
          .responses.inputItems.list(id)
          .catch(() => ''),
    ],
  ])('is not settled by a request %s', async (_who, ask) => {
    const client = await start();
    const { id } = await client.responses.create(
      asked({ background: true }),
      provider({ 'pending-polls': '0' }),
    );
    const { input, output, dollars, slots } = await readUsed(governed);
    expect(output).toBe(40);
    await ask(id);
    await expectCalls(2);
    expect(await readGauges(governed)).toEqual([1, 0, 1]);
    expect(await readUsed(governed)).toMatchObject({ input, output, dollars, slots });
    await client.responses.retrieve(id);
    await untilClear(governed);
    expect(await readUsed(governed)).toMatchObject({ slots: 0, ...billed() });
  });

  it('is settled when another agent fetches it, and is charged to the agent that started it', async () => {
    const client = await start();
    const { id } = await client.responses.create(
      asked({ background: true }),
      provider({ 'pending-polls': '0' }),
    );
    await clientOf('@other/openai/v1').responses.retrieve(id);
    await untilClear(governed);
    expect(await readUsed(governed)).toMatchObject({ slots: 0, ...billed() });
    const spenders = governed.sidecar.usage().filter(({ spendMicros }) => spendMicros > 0);
    expect(spenders.map(({ agent, outputTokens }) => [agent === 'other', outputTokens])).toEqual([
      [false, 24],
    ]);
  });

  it('continues after its caller disconnects, and is settled by the resumed stream', async () => {
    const client = await start();
    const stream = await client.responses.create(
      { ...asked(), background: true, stream: true },
      provider({ 'event-delay-ms': '600000' }),
    );
    let id = '';
    for await (const event of stream) {
      if (event.type !== 'response.created') continue;
      id = event.response.id;
      break;
    }
    await expectCalls(1);
    expect(await readUsed(governed)).toMatchObject({ requests: 1, output: 40, slots: 1 });
    const { last } = await readStream(client.responses.retrieve(id, { stream: true }));
    expect(last?.usage?.output_tokens).toBe(24);
    await untilClear(governed);
    expect(await readUsed(governed)).toMatchObject({ requests: 2, output: 24, slots: 0 });
  });

  it('occupies a slot while it runs, but can be polled without a slot', async () => {
    const client = await start(['{name: slots, unit: Concurrency, max: 1, onLimit: {action: Deny}}']);
    const { id } = await client.responses.create(asked({ background: true }));
    await expect(client.responses.create(asked())).rejects.toBeInstanceOf(OpenAI.RateLimitError);
    expect((await client.responses.retrieve(id)).status).toBe('in_progress');
    expect((await client.responses.retrieve(id)).status).toBe('completed');
    await untilClear(governed);
    expect((await client.responses.create(asked())).status).toBe('completed');
  });

  it.each<[string, Record<string, string>, (client: OpenAI, id: string) => Promise<unknown>]>([
    ['is cancelled', {}, (client, id) => client.responses.cancel(id)],
    [
      'ends without usage',
      { usage: 'none', 'pending-polls': '0' },
      (client, id) => client.responses.retrieve(id),
    ],
  ])('stays charged at the reserved amount and releases its slot if it %s', async (_how, settings, end) => {
    const client = await start();
    const { data, response } = await client.responses
      .create(asked({ background: true }), provider(settings))
      .withResponse();
    const reserved = await readUsed(governed);
    await end(client, data.id);
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual({ ...reserved, requests: 2, slots: 0 });
    expect((await recordOf(response)).settle).toMatchObject({ outcome: 'ok', estimated: true });
  });

  it('is charged only as a request if the provider rejects it', async () => {
    const client = await start();
    await client.responses.create(asked({ background: true }), provider({ status: '400' })).catch(() => '');
    await untilClear(governed);
    expect(await readUsed(governed)).toMatchObject({ requests: 1, input: 0, output: 0, slots: 0 });
  });

  it('is charged the reserved amount at shutdown if it was never polled', async () => {
    const client = await start();
    await client.responses.create(asked({ background: true }));
    await governed.sidecar.close();
    const row = governed.sidecar.usage().find(({ subject }) => subject === 'gpt-5-mini');
    expect(row).toMatchObject({ admitted: 1, outputTokens: 40 });
    expect(row?.inputTokens).toBeGreaterThan(0);
  });
});

/** Checks that this many requests have been charged and all non-background requests are settled. */
async function expectCalls(requests: number): Promise<void> {
  await governed.provider.meter.idle();
  await idle();
  expect([governed.provider.meter.total().calls, governed.sidecar.openCalls]).toEqual([requests, 0]);
}

describe('embeddings', () => {
  it.each([
    ['a string', QUESTION],
    ['texts', [QUESTION, 'and brakes']],
    ['tokens', [1, 2, 3, 4]],
    ['lists of tokens', [[1, 2, 3], [4]]],
  ])('are charged the reported input tokens and no output (input: %s)', async (_what, input) => {
    const client = await start();
    const { data, response } = await client.embeddings
      .create({ model: 'text-embedding-3-small', input })
      .withResponse();
    expect(data.data.length).toBeGreaterThan(0);
    await untilClear(governed);
    expect(billed().input).toBeGreaterThan(0);
    expect(await readUsed(governed)).toEqual({ requests: 1, slots: 0, ...billed() });
    expect((await recordOf(response)).settle).toMatchObject({ estimated: false, outputTokens: 0 });
  });
});

describe('a paid but unmetered route', () => {
  const store = (client: OpenAI) => client.vectorStores.create({ name: 'notes' });

  it('is denied with an explanation under a limit that cannot be enforced', async () => {
    const client = await start();
    const error: unknown = await store(client).catch((refused: unknown) => refused);
    expect(error).toBeInstanceOf(OpenAI.PermissionDeniedError);
    expect(error).toMatchObject({
      error: {
        flyball: { reason: 'ROUTE_NOT_METERED' },
        message: expect.stringMatching(/The limit counts \w+\. .*stor/i),
      },
    });
    expect(governed.provider.meter.total().calls).toBe(0);
  });

  it('is forwarded and counted if only requests are limited', async () => {
    const client = await start([LIMITS[0] ?? '']);
    await expect(store(client)).rejects.toBeInstanceOf(OpenAI.NotFoundError);
    expect((await client.models.list()).data.length).toBeGreaterThan(0);
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual({ requests: 2 });
  });
});
