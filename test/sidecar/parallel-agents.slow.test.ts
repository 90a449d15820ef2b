// Concurrent agents whose total work fits within the limit, using official SDKs with default settings.

import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { afterEach, describe, expect, it } from 'vitest';
import { middayZone } from '../midday-zone.ts';
import { type Governed, policyOf, startGoverned } from './governed.ts';

let governed: Governed;
afterEach(() => governed.close());

/** About 6,100 tokens. */
const LONG_CONTEXT = 'The agent reads one more file of the project. '.repeat(540);

describe('four agents with large output caps', () => {
  it('run concurrently without denials and are held no longer than the limit requires', async () => {
    const overlapping = Promise.withResolvers<void>();
    // The agents' 16 calls of 6,500 tokens need twice the burst. Four calls waiting on an empty bucket are served in
    // 1.3 s, within `maxWait`.
    governed = await startGoverned({
      policies: policyOf(['{name: tokens, per: [], unit: TotalTokens, rates: [{limit: 50000, window: 2s}]}']),
      provider: {
        behaviour: ({ arrival }) => {
          if (arrival.number === 3) overlapping.resolve();
          return { outputTokens: 300, thinkMs: 200, heldUntil: overlapping.promise };
        },
      },
    });
    const turn = async (client: Anthropic): Promise<void> => {
      const messages = [{ role: 'user' as const, content: LONG_CONTEXT }];
      const answer = await client.messages
        .stream({ model: 'claude-haiku-4-5', max_tokens: 128_000, messages })
        .finalMessage();
      expect(answer.usage.input_tokens).toBeGreaterThan(6_000);
    };
    const work = async (apiKey: string): Promise<void> => {
      const client = new Anthropic({ baseURL: governed.anthropicBaseUrl, apiKey });
      for (let i = 0; i < 4; i++) await turn(client);
    };
    await Promise.all(['a', 'b', 'c', 'd'].map(work));
    expect(governed.sidecar.usage()).toMatchObject([{ admitted: 16, refused: 0 }]);
    // A call that reserved its full cap would occupy the entire limit.
    expect(governed.provider.meter.report().peakOpenCalls).toBeGreaterThan(2);
  });
});

describe('eight uncapped streams under a budget', () => {
  it('are all allowed, one at a time if necessary, when little of the budget has been spent', async () => {
    governed = await startGoverned({
      policies: policyOf([
        `{name: spend, per: [agent], unit: USD, budget: {limit: "5.00", period: Day, timeZone: ${middayZone()}}}`,
      ]),
      // Longer than the maximum hold time for a client that announces no timeout.
      provider: { behaviour: { thinkMs: 2_500 } },
    });
    const client = new OpenAI({ baseURL: governed.openaiBaseUrl, apiKey: 'a' });
    const call = async (): Promise<number> => {
      const stream = await client.chat.completions.create({
        model: 'gpt-5',
        messages: [{ role: 'user', content: 'hello' }],
        stream: true,
      });
      let events = 0;
      for await (const _ of stream) events += 1;
      return events;
    };
    const calls = await Promise.allSettled(Array.from({ length: 8 }, call));
    expect(calls.map(({ status }) => status)).toEqual(calls.map(() => 'fulfilled'));
  });
});

describe('an agent under a small limit', () => {
  it('is allowed while its typical recent call size fits the limit, regardless of earlier reservations', async () => {
    governed = await startGoverned({
      policies: policyOf([
        '{name: tokens, per: [agent], unit: TotalTokens, rates: [{limit: 2k, window: 1h}]}',
      ]),
    });
    const client = new OpenAI({ baseURL: governed.openaiBaseUrl, apiKey: 'a', maxRetries: 0 });
    const messages = [{ role: 'user' as const, content: 'hello' }];
    for (let i = 0; i < 12; i++) await client.chat.completions.create({ model: 'gpt-5-mini', messages });
    expect(governed.provider.meter.total().calls).toBe(12);
  });
});
