// One call that runs on after its budget is spent, under the budgets of a single process.

import Anthropic from '@anthropic-ai/sdk';
import { ApiError, GoogleGenAI } from '@google/genai';
import { Ollama } from 'ollama';
import OpenAI from 'openai';
import { describe, expect, it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../../core/common/time-units.ts';
import { sendCall } from '../../../send-call.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';
import { readMetric, readRecord, readUsed, untilNothingOpen } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import { chat, EVENT_TOKENS, endOf, MESSAGES as messages, startWorld, type World } from './world.ts';

useVirtualTime();

const tokens = (limit: number, more = '', inBudget = ''): string =>
  `{name: daily, unit: TotalTokens, budget: {limit: ${limit}, period: Day${inBudget}}${more}}`;
const seconds = (limit: number, more = ''): string =>
  `{name: time, unit: ComputeSeconds, budget: {limit: ${limit}, period: Day}${more}}`;
const start = (limit: string, rest = ''): Promise<World> => startWorld({ policies: policyOf([limit], rest) });

/** A stream is ended by the event after the one that passes the budget. */
const LAG_TOKENS = 2 * EVENT_TOKENS;

/** The most that a stream is charged if it is ended at `amount`: a quarter more, and its prompt. */
const mostChargeAt = (amount: number): number => 1.25 * (amount + LAG_TOKENS) + 100;

/** Returns how long the first call ran at the server. */
const ranMs = ({ generations }: World) => generations[0]?.closed;

describe('a stream without an output cap', () => {
  it('is ended when it has used a whole budget, and the call is charged and explained', async () => {
    const world = await start(tokens(20_000));
    const response = await chat(world);
    const text = await response.text();
    await ranMs(world);
    expect(world.generations[0]?.tokens).toBeLessThanOrEqual(20_000 + LAG_TOKENS);
    expect(text).toContain('the budget test/daily is used up');
    const { settle } = await readRecord(world, response);
    expect(settle).toMatchObject({ outcome: 'aborted', reason: 'BUDGET_OVERRUN', estimated: true });
    const { daily } = await readUsed(world);
    expect(daily).toBeGreaterThanOrEqual(20_000);
    expect(daily).toBeLessThan(mostChargeAt(20_000));
    expect(await readMetric(world, 'flyball_budget_overruns_total', { upstream: 'gpu' })).toBe(1);
    const next = await chat(world);
    expect(next.headers.get('flyball-reason')).toBe('BUDGET_EXHAUSTED');
    expect(Number(next.headers.get('retry-after'))).toBeLessThanOrEqual(25 * 3_600);
  });

  it.each([
    ['at any speed', tokens(20_000), '', { 'x-event-ms': '1' }],
    ['under a tool rule', tokens(20_000), '  restrictedTools: [delete_file]\n', {}],
    ['although the budget assumes no maximum cost', tokens(20_000, '', ', assumeMaxCost: Never'), '', {}],
    ['under a paced budget', tokens(20_000, '', ', pace: {headStartPercent: 90}'), '', {}],
    ['under a budget of output tokens', tokens(20_000).replace('Total', 'Output'), '', {}],
  ])('is ended %s', async (_how, limit, rest, headers) => {
    const world = await start(limit, rest);
    expect(await endOf(chat(world, { headers }))).toBe('BUDGET_OVERRUN');
    expect(world.generations[0]?.tokens).toBeLessThanOrEqual(20_000 + LAG_TOKENS);
  });

  it('is ended under a budget in dollars', async () => {
    const world = await start('{name: dollars, unit: USD, budget: {limit: "0.10", period: Day}}');
    const call = { path: '/openai/v1/chat/completions', body: { model: 'gpt-5' } };
    expect(await endOf(chat(world, call))).toBe('BUDGET_OVERRUN');
    expect((await readUsed(world)).dollars).toBeLessThan(10 * mostChargeAt(10_000));
  });

  it("is ended in Bedrock's binary format", async () => {
    const call = { path: '/upstream/aws/model/local/converse-stream', body: { messages: [] } };
    expect(await endOf(chat(await start(tokens(20_000)), call))).toBe('BUDGET_OVERRUN');
  });

  it('is charged for what it has sent, unless its provider is known to continue', async () => {
    const charged = async (path: string) => {
      const world = await start(tokens(20_000));
      await endOf(chat(world, { path }));
      return (await readUsed(world)).daily;
    };
    expect(await charged('/upstream/proxy/chat/completions')).toBeLessThan(mostChargeAt(20_000));
    expect(await charged('/upstream/fast/openai/v1/chat/completions')).toBeGreaterThan(mostChargeAt(20_000));
  });

  it('is ended beside another, when the two have spent the budget', async () => {
    const world = await start(tokens(400_000));
    const endings = await Promise.all([endOf(chat(world)), endOf(chat(world))]);
    expect(endings).toEqual(['BUDGET_OVERRUN', 'BUDGET_OVERRUN']);
    const { daily } = await readUsed(world);
    expect(daily).toBeGreaterThanOrEqual(400_000);
    expect(daily).toBeLessThan(2 * mostChargeAt(200_000));
  });

  it('runs past its maximum for as long as its budget has tokens left', async () => {
    const world = await start(tokens(200_000));
    expect(await endOf(chat(world))).toBe('BUDGET_OVERRUN');
    const { daily } = await readUsed(world);
    expect(daily).toBeGreaterThanOrEqual(200_000);
    expect(daily).toBeLessThan(mostChargeAt(200_000));
  });

  it('may exceed a large budget by its maximum, and by no more', async () => {
    const world = await start(tokens(200_000));
    await endOf(chat(world, { body: { model: 'other' }, headers: { 'x-tokens': '140000' } }));
    expect(await endOf(chat(world))).toBe('BUDGET_OVERRUN');
    const used = ((await readUsed(world)).daily ?? 0) - 140_000;
    expect(used).toBeGreaterThan(131_072);
    expect(used).toBeLessThan(mostChargeAt(131_072));
  });

  it.each([
    ['a Shadow budget', tokens(20_000, ', mode: Shadow')],
    ['a rate', '{name: rate, unit: TotalTokens, rates: [{limit: 20000, window: 24h}]}'],
    ['a budget of input tokens', '{name: in, unit: InputTokens, budget: {limit: 100, period: Day}}'],
  ])('is not ended by %s', async (_what, limit) => {
    expect(await endOf(chat(await start(limit), { headers: { 'x-tokens': '30000' } }))).toBe('complete');
  });

  it.each([
    ['raised', tokens(100_000)],
    ['raised for a longer period', tokens(100_000).replace('Day', 'Month')],
    ['removed', seconds(1_000)],
    ['switched to Shadow', tokens(20_000, ', mode: Shadow')],
  ])('is not ended by a budget that was %s while it ran', async (_how, limit) => {
    const world = await start(tokens(20_000));
    const response = await chat(world, { headers: { 'x-tokens': '30000' } });
    world.change(policyOf([limit]));
    expect(await endOf(response)).toBe('complete');
  });

  it('is ended although the period of its budget was edited while it ran', async () => {
    const world = await start(tokens(20_000));
    const response = await chat(world);
    world.change(policyOf([tokens(20_000).replace('Day', 'Month')]));
    expect(await endOf(response)).toBe('BUDGET_OVERRUN');
    expect(world.generations[0]?.tokens).toBeLessThanOrEqual(20_000 + LAG_TOKENS);
  });

  it('is not ended for the size of its audio', async () => {
    const world = await start(tokens(20_000));
    const headers = {
      'x-tokens': '20000',
      'x-event': JSON.stringify({ choices: [{ delta: { audio: { data: 'A'.repeat(6_400) } } }] }),
    };
    expect(await endOf(chat(world, { headers }))).toBe('complete');
  });

  it('is no longer read for its usage after its client has left', async () => {
    const world = await start(tokens(20_000));
    const response = await chat(world, { path: '/upstream/fast/openai/v1/chat/completions' });
    await response.body?.cancel();
    await ranMs(world);
    expect(world.generations[0]?.tokens).toBeGreaterThan(10_000);
    expect(world.generations[0]?.tokens).toBeLessThanOrEqual(20_000 + LAG_TOKENS);
    expect((await readRecord(world, response)).settle).toMatchObject({ reason: 'BUDGET_OVERRUN' });
  });
});

describe('a stream with an output cap', () => {
  it.each([
    ['max_tokens', 19_000],
    ['max_completion_tokens', 19_000],
    ['max_tokens', 64_000],
  ])('is not ended because its length is overestimated: %s %i', async (field, cap) => {
    const call = { body: { [field]: cap }, headers: { 'x-tokens': '19000' } };
    expect(await endOf(chat(await start(tokens(20_000)), call))).toBe('complete');
  });

  it("is not ended within the model's own maximum", async () => {
    const world = await start(tokens(50_000));
    await endOf(chat(world, { headers: { 'x-tokens': '35000' } }));
    const call = { path: '/openai/v1/chat/completions', body: { model: 'gpt-4o' } };
    expect(await endOf(chat(world, { ...call, headers: { 'x-tokens': '16000' } }))).toBe('complete');
  });

  it.each([
    ['that its server ignores', tokens(20_000), { max_tokens: 1_000 }],
    ['from a strict budget that its server ignores', tokens(20_000, ', reserve: Strict'), {}],
    ['that is too large to bound anything', tokens(20_000), { max_tokens: 1_000_000 }],
  ])('is ended despite a cap %s', async (_which, limit, body) => {
    const world = await start(limit);
    expect(await endOf(chat(world, { body }))).toBe('BUDGET_OVERRUN');
    expect(world.generations[0]?.tokens).toBeLessThanOrEqual(20_000 + LAG_TOKENS);
  });
});

describe('the error', () => {
  const openai = ({ openaiBaseUrl: baseURL }: World) => new OpenAI({ baseURL, apiKey: 'key' });
  type Open = (world: World) => Promise<AsyncIterable<unknown>>;

  it.each<[string, Open, abstract new (...args: never[]) => Error]>([
    [
      'OpenAI chat',
      (world) => openai(world).chat.completions.create({ model: 'gpt-5', messages, stream: true }),
      OpenAI.APIError,
    ],
    [
      'OpenAI responses',
      (world) => openai(world).responses.create({ model: 'gpt-5', input: 'Go on.', stream: true }),
      OpenAI.APIError,
    ],
    [
      'Anthropic, whose server compresses streams',
      ({ anthropicBaseUrl: baseURL }) =>
        new Anthropic({ baseURL, apiKey: 'key', defaultHeaders: { 'x-compresses': 'true' } }).messages.create(
          {
            model: 'claude-haiku-4-5',
            max_tokens: 1_000,
            messages,
            stream: true,
          },
        ),
      Anthropic.APIError,
    ],
    [
      'Gemini',
      ({ geminiBaseUrl: baseUrl }) =>
        new GoogleGenAI({ apiKey: 'key', httpOptions: { baseUrl } }).models.generateContentStream({
          model: 'gemini-2.5-flash',
          contents: 'Go on.',
        }),
      ApiError,
    ],
    [
      'Ollama',
      ({ url }) =>
        new Ollama({ host: `${url}/upstream/llama` }).chat({ model: 'local', messages, stream: true }),
      Error,
    ],
  ])('is raised by the SDK: %s', async (_api, open, type) => {
    const world = await start(tokens(5_000));
    const error = await Array.fromAsync(await open(world)).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(type);
    expect(String(error)).toContain('the budget test/daily is used up');
    await untilNothingOpen(world);
    expect(world.generations).toHaveLength(1);
  });
});

describe('under a budget of compute time', () => {
  const silent = (ms: number) => ({ 'x-silent-ms': String(ms) });
  const callTool = ({ url }: World, ms: number) => sendCall(`${url}/upstream/tools/build`, {}, silent(ms));

  it.each(['', ', reserve: Strict'])(
    'a stream is ended when it has used the whole budget%s',
    async (more) => {
      const world = await start(seconds(2, more));
      expect(await endOf(chat(world, { headers: { 'x-event-ms': '500', 'x-tokens': '8000' } }))).toBe(
        'BUDGET_OVERRUN',
      );
      expect(await ranMs(world)).toBeLessThanOrEqual(3_000);
      expect((await readUsed(world)).time).toBeLessThanOrEqual(3);
    },
  );

  it('a call that does not stream gets an error that the SDK does not retry', async () => {
    const world = await start(seconds(2));
    const client = new OpenAI({ baseURL: `${world.url}/upstream/gpu`, apiKey: 'key' });
    await expect(
      client.chat.completions.create({ model: 'local', messages }, { headers: silent(8_000) }),
    ).rejects.toBeInstanceOf(OpenAI.PermissionDeniedError);
    expect(await ranMs(world)).toBeLessThanOrEqual(3_000);
  });

  it.each([
    ['finishes within ten minutes', '', 9 * MINUTE_MS, 9 * MINUTE_MS],
    ['is ended after ten minutes', '', HOUR_MS, 10 * MINUTE_MS],
    ['is ended at once if the budget is strict', ', reserve: Strict', HOUR_MS, MINUTE_MS],
  ])('a tool call that spends the rest %s', async (_what, more, ms, afterMs) => {
    const world = await startWorld({
      policies: policyOf([seconds(3_600, more)]),
      settings: { upstreamTimeout: 2 * HOUR_MS },
    });
    const { headers } = await sendCall(`${world.url}/v1/reservations?tool=earlier`);
    const report = { outcome: 'complete', computeMs: 59 * MINUTE_MS };
    await sendCall(`${world.url}/v1/reservations/${headers.get('reservation-id')}`, report);
    expect(await endOf(callTool(world, ms))).toBe(afterMs < ms ? 'BUDGET_OVERRUN' : 'complete');
    expect(await ranMs(world)).toBeGreaterThanOrEqual(afterMs);
    expect(await ranMs(world)).toBeLessThanOrEqual(afterMs + 1_000);
  });

  it('a function that its client runs keeps its reservation', async () => {
    const world = await start(seconds(2));
    const { headers } = await sendCall(`${world.url}/v1/reservations?tool=work`);
    await advance(8_000);
    const settle = `${world.url}/v1/reservations/${headers.get('reservation-id')}`;
    expect((await sendCall(settle, { outcome: 'complete' })).status).toBe(200);
  });
});
