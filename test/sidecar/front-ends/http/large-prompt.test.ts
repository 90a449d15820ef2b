// A single prompt that exceeds an entire budget.

import { describe, expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../../operator/control-world.ts';
import { sendCall } from '../../../send-call.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { startControlled } from '../../control/controlled.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';

useVirtualTime();

const TOKENS = 'unit: TotalTokens, budget: {limit: 10k, period: Total}';
const DOLLARS = 'unit: USD, budget: {limit: "0.02", period: Total}';

async function start(limit: string): Promise<Governed> {
  const governed = await startGoverned({ policies: policyOf([`{name: all, ${limit}}`]) });
  onTestFinished(() => governed.close());
  return governed;
}

const messagesOf = (content: string) => ({ max_tokens: 10, messages: [{ role: 'user', content }] });
const APIS = {
  chat: (text: string) => ['/openai/v1/chat/completions', { model: 'gpt-5', ...messagesOf(text) }],
  responses: (input: string) => ['/openai/v1/responses', { model: 'gpt-5', input }],
  messages: (text: string) => ['/anthropic/v1/messages', { model: 'claude-haiku-4-5', ...messagesOf(text) }],
  gemini: (text: string) => [
    '/gemini/v1beta/models/gemini-2.5-pro:generateContent',
    { contents: [{ role: 'user', parts: [{ text }] }] },
  ],
} satisfies Record<string, (text: string) => [string, object]>;

/** Returns the denial reason, or null if the call is allowed. */
async function reasonOf({ url }: Governed, [path, body]: [string, object]): Promise<string | null> {
  const headers = { authorization: 'Bearer key', 'x-api-key': 'key' };
  const response = await sendCall(url + path, body, headers);
  await response.text();
  return response.headers.get('flyball-reason');
}

const words = (count: number): string => 'word '.repeat(count);

describe('a prompt that clearly exceeds the entire budget', () => {
  it.each([TOKENS, DOLLARS, `${TOKENS}, reserve: Strict`])(
    'is denied as too large in every API, whether or not part of the budget has been spent: %s',
    async (limit) => {
      const governed = await start(limit);
      for (const api of Object.values(APIS)) {
        expect(await reasonOf(governed, api(words(40_000)))).toBe('REQUEST_EXCEEDS_LIMIT');
        expect(await reasonOf(governed, APIS.chat('hello'))).toBeNull();
      }
    },
  );

  it('is denied as too large by the owner of a shared budget', async () => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const replica = await world.start(policyOf([`{name: all, ${TOKENS}}`]));
    const sidecar = await startControlled([replica.address], { workload: { tenant: 'default' } });
    expect(await reasonOf(sidecar, APIS.chat(words(40_000)))).toBe('REQUEST_EXCEEDS_LIMIT');
    expect(await reasonOf(sidecar, APIS.chat(words(4_000)))).toBeNull();
  });
});

it('a prompt that might fit the budget is allowed', async () => {
  expect(await reasonOf(await start(TOKENS), APIS.chat(words(9_900)))).toBeNull();
});

it("a prompt larger than a rate's burst is allowed once, and puts the bucket into debt", async () => {
  const governed = await start('unit: TotalTokens, rates: [{limit: 10k, window: 1h}]');
  expect(await reasonOf(governed, APIS.chat(words(40_000)))).toBeNull();
  expect(await reasonOf(governed, APIS.chat('hello'))).toBe('TOKEN_RATE_EXCEEDED');
});
