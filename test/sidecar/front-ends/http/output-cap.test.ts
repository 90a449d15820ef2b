// When a strict limit is nearly exhausted, the request's output cap is lowered. The provider's meter confirms that the
// limit holds.

import { afterEach, describe, expect, it } from 'vitest';
import { describeDecision } from '../../../../cli/explain/explain.ts';
import { sendCall } from '../../../send-call.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { readMetric, readRecord, readUsed, untilClear } from './books.ts';
import { askChat, chatBody } from './chat.ts';

const OUTPUT = '{name: output, unit: OutputTokens, reserve: Strict, budget: {limit: 1000, period: Total}}';

let governed: Governed;
afterEach(() => governed.close());

/** Uses a provider that always generates up to the cap. */
async function start(
  limit = OUTPUT,
  outputTokens = 5_000,
  rest: Partial<GovernedOptions> = {},
): Promise<void> {
  governed = await startGoverned({
    policies: policyOf([limit]),
    provider: { behaviour: { outputTokens } },
    ...rest,
  });
}

function post(path: string, body: object): Promise<Response> {
  const headers = { authorization: 'Bearer key', 'x-api-key': 'key' };
  return sendCall(governed.url + path, body, headers);
}

const messages = [{ role: 'user', content: 'hello' }];

describe('a call whose output cap does not fit', () => {
  it.each([
    ['/openai/v1/chat/completions', { model: 'gpt-5-mini', messages, max_completion_tokens: 4_000 }],
    ['/openai/v1/chat/completions', { model: 'gpt-5-mini', messages }],
    ['/openai/v1/chat/completions', { model: 'llama', messages, max_tokens: 4_000 }],
    [
      '/openai/v1/chat/completions',
      { model: 'gpt-5-mini', messages, max_tokens: 3_000, max_completion_tokens: 4_000 },
    ],
    ['/openai/v1/chat/completions', { model: 'gpt-5-mini', messages, stream: true }],
    ['/openai/v1/responses', { model: 'gpt-5-mini', input: 'hello', max_output_tokens: 4_000 }],
    ['/openai/v1/responses', { model: 'gpt-5-mini', input: 'hello' }],
    ['/anthropic/v1/messages', { model: 'claude-haiku-4-5', messages, max_tokens: 64_000 }],
  ])('is sent with the cap lowered to the available amount: %s %j', async (path, body) => {
    await start();
    const answer = await post(path, body);
    await answer.text();
    expect([answer.status, answer.headers.get('flyball-output-cap')]).toEqual([200, '1000']);
    await untilClear(governed);
    expect(governed.provider.meter.total().outputTokens).toBe(1_000);
    expect(await readUsed(governed)).toEqual({ output: 1_000 });
  });

  it('has the lowered cap divided among its completion choices', async () => {
    await start();
    const answer = await askChat(governed, chatBody({ n: 3, max_completion_tokens: 4_000 }));
    expect(answer.headers.get('flyball-output-cap')).toBe('333');
    expect(governed.provider.meter.total().outputTokens).toBe(999);
  });

  it('is counted, logged and explained as truncated if its response reaches the cap', async () => {
    await start();
    const entry = await readRecord(
      governed,
      await askChat(governed, chatBody({ max_completion_tokens: 4_000 })),
    );
    expect(entry).toMatchObject({ decision: { outputCap: 1_000 }, settle: { cut: true } });
    expect(await readMetric(governed, 'flyball_cut_answers_total')).toBe(1);
    expect(describeDecision(entry)).toMatch(/output was capped at 1000 tokens, .*truncated at that cap/s);
  });

  it('is not marked as truncated if the response is shorter than the cap, and the unused tokens are refunded', async () => {
    await start(OUTPUT, 24);
    for (const cap of ['1000', '976', '952']) {
      const answer = await askChat(governed, chatBody({ max_completion_tokens: 4_000 }));
      expect(answer.headers.get('flyball-output-cap')).toBe(cap);
      expect((await readRecord(governed, answer)).settle).toMatchObject({ cut: false, outputTokens: 24 });
    }
    expect(await readMetric(governed, 'flyball_cut_answers_total')).toBe(0);
  });

  it('is capped by the strict limit that has the least capacity remaining', async () => {
    const tokens = '{name: total, unit: TotalTokens, reserve: Strict, budget: {limit: 900, period: Total}}';
    governed = await startGoverned({
      policies: policyOf([OUTPUT, tokens]),
      provider: { behaviour: { outputTokens: 5_000 } },
    });
    await askChat(governed, chatBody({ max_completion_tokens: 4_000 }));
    await untilClear(governed);
    const { inputTokens, outputTokens } = governed.provider.meter.total();
    expect(outputTokens).toBeGreaterThan(400);
    expect(inputTokens + outputTokens).toBeLessThanOrEqual(900);
  });

  it('is denied as too large only when the minimum cap does not fit either', async () => {
    await start(OUTPUT.replace('1000', '300'));
    expect((await askChat(governed, chatBody({ max_completion_tokens: 4_000 }))).status).toBe(413);
    expect((await askChat(governed, chatBody({ max_completion_tokens: 300 }))).status).toBe(200);
  });

  it('is never capped below its thinking budget', async () => {
    await start();
    const thinking = (budget_tokens: number) => ({ type: 'enabled', budget_tokens });
    const body = { model: 'claude-haiku-4-5', messages, max_tokens: 64_000 };
    const large = await post('/anthropic/v1/messages', { ...body, thinking: thinking(1_024) });
    expect(large.status).toBe(413);
    await large.text();
    const small = await post('/anthropic/v1/messages', { ...body, thinking: thinking(900) });
    expect([small.status, small.headers.get('flyball-output-cap')]).toEqual([200, '1000']);
    await small.text();
  });
});

describe('an uncapped call to a model with an unknown maximum output', () => {
  it('is given an output cap, and the cap grows after responses reach it', async () => {
    await start(OUTPUT.replace('1000', '100k'));
    const ask = async (): Promise<number> => {
      const answer = await askChat(governed, chatBody({ model: 'llama', max_completion_tokens: undefined }));
      await readRecord(governed, answer);
      return Number(answer.headers.get('flyball-output-cap'));
    };
    expect(await ask()).toBe(4_096);
    expect(await ask()).toBeGreaterThan(5_000);
  });
});

describe('with --strict-caps keep', () => {
  it('a call is denied if its output cap does not fit, but not for using provider-side tools', async () => {
    await start(OUTPUT, 24, { settings: { strictCaps: 'keep' } });
    expect((await askChat(governed, chatBody({ max_completion_tokens: 4_000 }))).status).toBe(413);
    const tools = [{ type: 'web_search' }];
    const answer = await post('/openai/v1/responses', {
      model: 'gpt-5-mini',
      input: 'hello',
      max_output_tokens: 100,
      tools,
    });
    await answer.text();
    expect(answer.status).toBe(200);
  });
});

describe('a call under a strict limit', () => {
  it('is forwarded byte for byte if its cap fits', async () => {
    await start(OUTPUT, 24);
    const answer = await askChat(governed, chatBody({ max_completion_tokens: 40 }));
    expect(answer.headers.get('flyball-output-cap')).toBeNull();
    expect((await readRecord(governed, answer)).decision.outputCap).toBe(0);
  });

  it('is denied with a suggested fix if it uses provider-side tools', async () => {
    await start();
    const search = [{ type: 'web_search_20250305', name: 'web_search' }];
    for (const [path, body] of [
      ['/anthropic/v1/messages', { model: 'claude-haiku-4-5', messages, max_tokens: 100, tools: search }],
      ['/openai/v1/responses', { model: 'gpt-5-mini', input: 'hello', tools: [{ type: 'web_search' }] }],
      ['/openai/v1/chat/completions', { model: 'gpt-5-mini', messages, web_search_options: {} }],
    ] as const) {
      const answer = await post(path, body);
      expect([answer.status, answer.headers.get('flyball-reason')]).toEqual([403, 'COST_NOT_BOUNDED']);
      expect(await answer.text()).toContain('reserve: Learned');
    }
  });

  it('may use provider-side tools once the limit is changed to `reserve: Learned`', async () => {
    await start(OUTPUT.replace('Strict', 'Learned'), 24);
    const answer = await post('/openai/v1/responses', {
      model: 'gpt-5-mini',
      input: 'hello',
      tools: [{ type: 'web_search' }],
    });
    await answer.text();
    expect(answer.status).toBe(200);
  });
});
