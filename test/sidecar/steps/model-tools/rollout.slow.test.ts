// The official SDKs retry a request whose sidecar stops. The test takes real time, because the SDKs sleep before a retry.

import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { expect, it } from 'vitest';
import { call, inTurn } from '../../../../examples/provider/script/script.ts';
import { startAsking } from '../approvals/world.ts';

const messages = [{ role: 'user' as const, content: 'Pay.' }];

const SDKS = {
  openai: async (url: string, fetch: typeof globalThis.fetch) => {
    const client = new OpenAI({ baseURL: `${url}/openai/v1`, apiKey: 'key', fetch });
    return (await client.chat.completions.create({ model: 'gpt-4o-mini', messages })).choices[0]?.message;
  },
  anthropic: async (url: string, fetch: typeof globalThis.fetch) => {
    const client = new Anthropic({ baseURL: `${url}/anthropic`, apiKey: 'key', fetch });
    return (await client.messages.create({ model: 'claude-haiku-4-5', max_tokens: 900, messages })).content;
  },
};

it.each(Object.entries(SDKS))('the SDK of %s gets its tool call from the next sidecar', async (_, ask) => {
  const provider = { script: inTurn([call('make_payment', { amount: 500 })]) };
  const [old, next] = [await startAsking({ provider }), await startAsking({ provider })];
  let current = old;
  const reply = ask(old.url, (url, init) => fetch(String(url).replace(old.url, current.url), init));
  await old.person.next();
  current = next;
  await old.sidecar.close();
  const approved = next.person.answerNext(true);
  const text = JSON.stringify(await reply);
  expect(text).not.toContain('was not run');
  expect(text).toContain('make_payment');
  await approved;
});
