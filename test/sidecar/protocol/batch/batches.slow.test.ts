// Tests batches through the official SDKs: each way that a batch can end, have its results read, or be denied.

import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { describe, expect, it } from 'vitest';
import { MAX_OPEN_JOBS } from '../../../../core/jobs/job.ts';
import { sendCall } from '../../../send-call.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { readRecord } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import { addJobs } from '../../jobs/jobs.ts';
import { BatchWorld, dollars, GPT, HAIKU, prompt, TOKENS, times, toLines } from './batch-world.ts';

useVirtualTime();

const STRICT = ', reserve: Strict';
const REQUESTS = '{name: requests, unit: Requests, budget: {limit: 1000, period: Month}}';
const OPUS = { ...HAIKU, model: 'claude-opus-5' };
const RESPONSE = { model: 'gpt-5', max_output_tokens: 4_000, input: 'Find the report.' };
const WEB_SEARCH = { type: 'web_search_20250305', name: 'web_search' } as const;

describe('an Anthropic batch', () => {
  it('is settled once, by a later process that reads compressed results', async () => {
    const world = await BatchWorld.start([dollars(100, STRICT)]);
    const id = await world.createMessages(times(20, HAIKU));
    await world.expectStillReserved(await world.used());
    world.provider.compresses = true;
    world.provider.finish(id);
    await Promise.all([world.readResults(id), world.readResults(id)]);
    await world.expectBill(20);
    const settled = await world.used();
    await world.readResults(id);
    await world.expectStillReserved(settled);
  });

  it("has its results_url rewritten to the caller's sidecar base URL", async () => {
    const world = await BatchWorld.start([dollars(100)]);
    const id = await world.createMessages([HAIKU]);
    world.provider.finish(id);
    const baseURL = `${world.governed.url}/run/next/@reader/anthropic`;
    const { batches } = new Anthropic({ baseURL, apiKey: 'key' }).beta.messages;
    const url = `${baseURL}/v1/messages/batches/${id}/results`;
    expect((await batches.retrieve(id)).results_url).toBe(url);
    expect((await batches.list()).data[0]?.results_url).toBe(url);
    await Array.fromAsync(await batches.results(id));
    await world.expectBill(1);
  });

  it('stays reserved until all of its results are read', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    const id = await world.createMessages(times(20, HAIKU));
    const reserved = await world.used();
    world.provider.finish(id);
    const url = `${world.governed.anthropicBaseUrl}/v1/messages/batches/${id}/results`;
    expect((await (await fetch(url, { headers: { range: 'bytes=700-' } })).text()).length).toBeGreaterThan(0);
    world.provider.maxResultLines = 19;
    expect(await world.readResults(id)).toBe(19);
    await world.expectStillReserved(reserved);
    world.provider.maxResultLines = undefined;
    await world.readResults(id);
    await world.expectBill(20);
  });

  it('is settled even if its client disconnected before the provider accepted it', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    const client = connect(world.governed.sidecar.port, '127.0.0.1').resume();
    world.provider.beforeResponse = () => once(client.end(), 'close');
    const body = JSON.stringify({ requests: [{ custom_id: 'a', params: HAIKU }] });
    const head = `POST /anthropic/v1/messages/batches HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}`;
    client.write(`${head}\r\n\r\n${body}`);
    await once(client, 'close');
    world.provider.beforeResponse = undefined;
    expect(await world.used()).toBeGreaterThan(10_000);
    world.provider.finish('batch_0');
    await world.readResults('batch_0');
    await world.expectBill(1);
  });

  it('stays charged under a strict limit if the connection to the provider breaks', async () => {
    const world = await BatchWorld.start([dollars(100, STRICT)]);
    world.provider.beforeResponse = (response) => response.destroy();
    await expect(world.createMessages([HAIKU])).rejects.toThrow(/^502/);
    expect(await world.used()).toBeGreaterThan(10_000);
  });

  it('costs nothing if it is canceled before any request succeeds', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    await world.anthropic.messages.batches.cancel(await world.createMessages([HAIKU, OPUS]));
    await world.expectBill(0);
  });

  it('is priced by the prompt length of each request, with no discount on search fees', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    const sonnet = (tokens: number) => ({ ...HAIKU, model: 'claude-sonnet-4-5', messages: prompt(tokens) });
    const id = await world.createMessages([
      sonnet(250_000),
      ...times(3, sonnet(90_000)),
      { ...sonnet(50), tools: [WEB_SEARCH] },
    ]);
    const reserved = await world.used();
    world.provider.finish(id, (at) => ({ written: 1, output: 4_000, searches: at === 4 ? 3 : 0 }));
    expect(reserved).toBeGreaterThan(world.provider.totalMicros);
    await world.readResults(id);
    await world.expectBill(5);
  });

  it('may contain more JSON values than the per-request limit', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    const id = await world.createMessages(times(40_000, { ...HAIKU, max_tokens: 10, messages: prompt(5) }));
    world.provider.finish(id);
    await world.readResults(id);
    await world.expectBill(40_000);
  });

  it('is read if it is compressed, and forwarded unchanged', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    const body = gzipSync(JSON.stringify({ requests: [{ custom_id: 'a', params: HAIKU }] }));
    const url = `${world.governed.anthropicBaseUrl}/v1/messages/batches`;
    const response = await sendCall(url, body, { 'content-encoding': 'gzip' });
    expect(world.provider.requests.map((request) => request.body)).toEqual([body]);
    // The mock rejects compressed requests, and a batch that is rejected costs nothing.
    expect(response.status).toBe(400);
    expect((await readRecord(world.governed, response)).decision.model).toBe(HAIKU.model);
    expect(await world.used()).toBe(0);
  });
});

describe('a batch with several models', () => {
  const opusOnly = (limit: number): string => dollars(limit, ', match: {models: ["claude-opus-*"]}', 'opus');

  it('charges each limit for its own models, and takes one concurrency slot', async () => {
    const slot = '{name: slots, unit: Concurrency, max: 1}';
    const world = await BatchWorld.start([dollars(100), opusOnly(1), slot]);
    const id = await world.createMessages([...times(200, HAIKU), OPUS]);
    const next = await world.createMessages([HAIKU]);
    await world.anthropic.messages.batches.cancel(next);
    world.provider.finish(id);
    await world.readResults(id);
    await world.expectBill(201);
    await world.expectBill(1, 'opus', world.provider.billedMicros.get(OPUS.model));
  });

  it.each([
    ['in a request', OPUS],
    ['as a fallback', { ...HAIKU, fallbacks: [{ model: OPUS.model }] }],
    [
      'as an advisor',
      { ...HAIKU, tools: [{ type: 'advisor_20260301', name: 'advisor', model: OPUS.model } as const] },
    ],
  ])('is denied entirely if it uses a forbidden model %s', async (_, request) => {
    const world = await BatchWorld.start([dollars(100), opusOnly(0)]);
    await expect(world.createMessages([HAIKU, request])).rejects.toThrow(/not allowed by test\/opus/);
    expect([world.provider.batchCount, await world.used()]).toEqual([0, 0]);
  });

  it('is denied immediately if the cost of each model fits a budget but the total does not', async () => {
    const world = await BatchWorld.start([dollars(1)]);
    const both = (share: number) => [...times(60 * share, HAIKU), ...times(12 * share, OPUS)];
    await expect(world.createMessages(both(1))).rejects.toThrow(/too large.*requested 1\.2.*split it/);
    await world.createMessages(both(0.5));
    await expect(world.createMessages(both(0.5))).rejects.toThrow(/requested 0\.6.*split it/);
    expect(world.provider.batchCount).toBe(1);
  });
});

describe('an OpenAI batch', () => {
  it('can be uploaded, created, polled and downloaded by four different processes', async () => {
    const world = await BatchWorld.start([dollars(100, STRICT)]);
    world.provider.reportsUsage = false;
    world.provider.compresses = true;
    const lines = `\ufeff${toLines(times(20, GPT)).replaceAll('\n', '\r\n')}\r\n`;
    const file = await world.upload(lines);
    expect(world.provider.requests[0]?.body.includes(lines)).toBe(true);
    await world.restart();
    const id = await world.createFrom(file);
    const reserved = await world.used();
    await world.restart();
    world.provider.finish(id, (at) => (at === 0 ? { failure: 'errored' } : { read: 0.3 }));
    const { output_file_id: output = '' } = await world.openai.batches.retrieve(id);
    await world.expectStillReserved(reserved);
    await (await world.openai.files.content(output)).text();
    await world.expectBill(19);
  });

  it.each([
    [
      'short prompts whose sum is long',
      times(4, { ...GPT, model: 'gpt-5.4', messages: prompt(90_000) }),
      undefined,
    ],
    [
      'short prompts for a model with a price for cache writes',
      times(4, { ...GPT, model: 'gpt-6.3-astra' }),
      undefined,
    ],
    [
      'embeddings',
      times(100, { model: 'text-embedding-3-small', input: times(40, 'A line of text.') }),
      '/v1/embeddings',
    ],
    ['responses', times(4, RESPONSE), '/v1/responses'],
  ] as const)('is settled from its reported usage if it has %s', async (_, bodies, endpoint) => {
    const world = await BatchWorld.start([dollars(100)]);
    const id = await world.createOpenAI(bodies, endpoint);
    world.provider.finish(id);
    await world.openai.batches.retrieve(id);
    await world.expectBill(1);
  });

  it.each([
    [
      'a long prompt',
      [100, 300_000].map((size) => ({ ...GPT, model: 'gpt-5.4', messages: prompt(size) })),
      {},
      undefined,
    ],
    [
      'cache writes',
      times(2, { ...GPT, model: 'gpt-6.3-astra', messages: prompt(5_000) }),
      { written: 0.9 },
      undefined,
    ],
    [
      'searches',
      times(2, { ...RESPONSE, tools: [{ type: 'web_search' }] }),
      { searches: 2 },
      '/v1/responses',
    ],
  ] as const)(
    'is settled from its output file when the reported usage does not account for %s',
    async (_, bodies, outcome, endpoint) => {
      const world = await BatchWorld.start([dollars(100)]);
      const id = await world.createOpenAI(bodies, endpoint);
      const reserved = await world.used();
      world.provider.finish(id, () => outcome);
      await world.openai.batches.retrieve(id);
      await world.expectStillReserved(reserved);
      await world.readOutput(id);
      await world.expectBill(2);
    },
  );

  it('is settled even if the agent only lists batches', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    world.provider.reportsUsage = false;
    world.provider.finish(await world.createOpenAI([GPT, GPT]));
    const [batch] = (await world.openai.batches.list()).data;
    await (await world.openai.files.content(batch?.output_file_id ?? '')).text();
    await world.expectBill(2);
  });

  it('costs nothing if it is cancelled before any request completes', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    await world.openai.batches.cancel(await world.createOpenAI([GPT]));
    await world.expectBill(0);
  });

  it("reserves the model's maximum output for each uncapped choice", async () => {
    const world = await BatchWorld.start([dollars(100, STRICT)]);
    const id = await world.createOpenAI(times(2, { model: 'gpt-5', n: 3, messages: prompt() }));
    const reserved = await world.used();
    world.provider.finish(id, () => ({ output: Number.POSITIVE_INFINITY }));
    expect(reserved - world.provider.totalMicros).toSatisfy(
      (micros: number) => micros >= 0 && micros < 1_000,
    );
  });

  it('is free if it contains only moderation requests', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    await world.createOpenAI([{ input: 'text' }], '/v1/moderations');
    expect([world.provider.batchCount, await world.used()]).toEqual([1, 0]);
  });

  it('is processed without storing any prompt text', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    await world.createOpenAI([GPT]);
    await world.restart();
    const files = readdirSync(world.state, { recursive: true, withFileTypes: true }).filter((each) =>
      each.isFile(),
    );
    const stored = files.map((file) => readFileSync(join(file.parentPath, file.name), 'latin1')).join();
    expect([stored.includes('longestPrompt'), stored.includes('quarterly')]).toEqual([true, false]);
  });
});

describe('a batch whose cost is unknown', () => {
  it('is denied with the underlying error if the job store is unavailable', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    writeFileSync(join(world.state, 'late.db'), 'x'.repeat(4_096));
    await expect(world.createFrom('file-9')).rejects.toThrow('its store of open jobs is unavailable');
  });

  const direct = ({ provider }: BatchWorld): OpenAI =>
    new OpenAI({ baseURL: `${provider.url}/v1`, apiKey: 'key' });
  const fromLines = (lines: string) => async (world: BatchWorld) =>
    world.createFrom(await world.upload(lines));
  const CASES: readonly [string, (world: BatchWorld) => Promise<string>, RegExp][] = [
    [
      'was uploaded without going through Flyball',
      async (world) => world.createFrom(await world.upload(toLines([GPT]), direct(world))),
      /has not seen the batch's input file.*: upload it again through Flyball/,
    ],
    [
      'is an oversized upload',
      fromLines(toLines(times(200, GPT))),
      /larger than 65536 bytes: split it, or raise --max-body/,
    ],
    [
      'is an oversized request',
      (world) => world.createMessages(times(200, HAIKU)),
      /larger than 65536 bytes/,
    ],
    [
      'has an invalid line',
      fromLines(toLines([GPT, { ...GPT, model: 5 }])),
      /Line 2 of the input file is invalid \(model/,
    ],
    [
      'has an invalid request',
      (world) => world.createMessages([HAIKU, { ...HAIKU, model: 'a\nb' }]),
      /requests\[1\] of the batch is invalid \(model/,
    ],
    ['has two endpoints', fromLines(toLines([{}], '/v1/moderations') + toLines([GPT])), /its url differs/],
    [
      'asks for images',
      fromLines(toLines([{ prompt: 'otter' }], '/v1/images/generations')),
      /send other requests one by one/,
    ],
    [
      'has too many models',
      (world) =>
        world.createMessages(times(17, HAIKU).map((each, at) => ({ ...each, model: `claude-${at}` }))),
      /more than 16 models: split it/,
    ],
  ];

  it.each(CASES)('is denied only by cost-based limits when its input %s', async (_, create, reason) => {
    const otherAgent = dollars(100, ', match: {agents: [other]}');
    const world = await BatchWorld.start([TOKENS], '', { maxBody: 65_536 });
    await expect(create(world)).rejects.toThrow(reason);
    expect(world.provider.batchCount).toBe(0);
    world.governed.change(policyOf([otherAgent]));
    // The new budget is active only after it has read the history.
    await expect.poll(() => world.governed.metrics()).toMatch(/^flyball_policy_revision\S* 2$/m);
    await create(world);
    expect(world.provider.batchCount).toBe(1);
  });

  it('is denied at the open job limit until another job is settled', async () => {
    const world = await BatchWorld.start([dollars(100)]);
    const id = await world.createMessages([HAIKU]);
    await world.restart();
    addJobs(world.state, MAX_OPEN_JOBS - 1);
    await expect(world.createMessages([HAIKU])).rejects.toThrow(/Too many background responses and batches/);
    await world.anthropic.messages.batches.cancel(id);
    await world.expectBill(0);
    await world.createMessages([HAIKU]);
  });

  it('is denied by a strict limit if it uses provider-side tools', async () => {
    const world = await BatchWorld.start([dollars(100, STRICT)]);
    await expect(world.createMessages([HAIKU, { ...HAIKU, tools: [WEB_SEARCH] }])).rejects.toThrow(
      /COST_NOT_BOUNDED|does not bound the cost/,
    );
  });

  it('is forwarded unchanged and unparsed if no rule needs its content', async () => {
    const world = await BatchWorld.start([REQUESTS]);
    const id = await world.createMessages([HAIKU, OPUS]);
    expect(await world.used('requests')).toBe(1);
    world.provider.finish(id);
    expect((await world.anthropic.messages.batches.retrieve(id)).results_url).toContain(world.provider.url);
    await world.createMessages([HAIKU]);
    expect(world.warnings).toEqual([expect.stringContaining('batch costs are recorded only under a limit')]);
  });
});

describe('under tool rules', () => {
  const RULE = '  restrictedTools: [delete_file]\n';
  const tool = { name: 'delete_file', input_schema: { type: 'object' } } as const;

  it.each<[string, (world: BatchWorld) => Promise<string>]>([
    ['tools', (world) => world.createMessages([HAIKU, { ...HAIKU, tools: [tool] }])],
    ['legacy functions', (world) => world.createOpenAI([{ ...GPT, functions: [{ name: 'delete_file' }] }])],
    [
      'a stored prompt',
      (world) => world.createOpenAI([{ ...RESPONSE, prompt: { id: 'pmpt_1' } }], '/v1/responses'),
    ],
    [
      'tools in its conversation',
      (world) => {
        const input = [{ type: 'additional_tools', tools: [{ type: 'function', name: 'delete_file' }] }];
        return world.createOpenAI([{ ...RESPONSE, input }], '/v1/responses');
      },
    ],
  ])('a batch with %s is denied', async (_, create) => {
    const world = await BatchWorld.start([REQUESTS], RULE);
    await expect(create(world)).rejects.toThrow(/offers tools, and its results cannot be checked/);
    expect(world.provider.batchCount).toBe(0);
  });

  it('a batch without tools is allowed, unless the sidecar has not seen its input file', async () => {
    const world = await BatchWorld.start([REQUESTS], RULE);
    await world.createMessages([HAIKU]);
    await world.createOpenAI([GPT]);
    await expect(world.createFrom('file-9')).rejects.toThrow(
      /needs the tool calls in the response. Flyball has not seen.*use the new id.*the owner of policy test/,
    );
  });

  it("another provider's batch is denied", async () => {
    const { governed } = await BatchWorld.start([REQUESTS], RULE);
    const url = `${governed.geminiBaseUrl}/v1beta/models/gemini-2.5-flash:batchGenerateContent`;
    const response = await sendCall(url, '{}');
    expect([response.status, await response.text()]).toEqual([
      403,
      expect.stringContaining("does not read this provider's batches"),
    ]);
  });

  it('a Shadow policy only records the denial', async () => {
    const world = await BatchWorld.start([REQUESTS], `${RULE}  mode: Shadow\n`);
    const requests = [{ custom_id: 'a', params: { ...HAIKU, tools: [tool] } }];
    const { data, response } = await world.anthropic.messages.batches.create({ requests }).withResponse();
    await world.anthropic.messages.batches.cancel(data.id);
    expect(JSON.stringify(await readRecord(world.governed, response))).toContain('CALL_NOT_READABLE');
  });
});
