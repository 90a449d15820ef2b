// What the sidecar does for the SDKs of Ollama, Mistral and OpenRouter, which it recognizes by their `User-Agent`.

import { Ollama } from 'ollama';
import { expect, it } from 'vitest';
import { untilHeld } from '../front-ends/http/books.ts';
import { policyOf } from '../governed.ts';
import { post, startWorld } from './world.ts';

const ASKED = { model: 'qwen3', messages: [] };

it('a throttled call from the Ollama or Mistral SDK is held beyond the usual 2 s, because these SDKs never retry', async () => {
  const world = await startWorld({
    policies: policyOf(['{name: x, per: [upstream], unit: Requests, rates: [{limit: 1, window: 15s}]}']),
  });
  const ollama = new Ollama({ host: world.env.OLLAMA_HOST ?? '' });
  const mistral = { 'user-agent': 'mistral-client-python/3.12.0' };
  const ask = () =>
    Promise.all([ollama.chat(ASKED), post(`${world.env.MISTRAL_BASE_URL}/chat/completions`, ASKED, mistral)]);
  await ask();
  const held = ask();
  await Promise.race([untilHeld(world, 2), held]);
  world.change(policyOf(['{name: y, unit: Concurrency, max: 9}']));
  expect(await held).toMatchObject([{ done: true }, { status: 200 }]);
});

it.each([
  ['speakeasy-sdk/python 1.3.277 2.950.13 1.0.0 openrouter', [403, 401]],
  ['speakeasy-sdk/typescript 1.3.19 2.914.0 1.0.0 @openrouter/sdk', [403, 401]],
  ['OpenAI/Python 3.57.0', ['permission_denied', 'identity_invalid']],
])("OpenRouter denials match the client's error schema (client: %s, codes: %j)", async (userAgent, codes) => {
  const { url } = await startWorld({
    policies: policyOf(['{name: x, unit: Requests, rates: [{limit: 0, window: 1h}]}']),
    workload: { agents: new Set(['known']) },
  });
  const answers = ['known', 'unlisted'].map(async (agent) =>
    (
      await post(`${url}/@${agent}/openrouter/v1/chat/completions`, ASKED, { 'user-agent': userAgent })
    ).json(),
  );
  expect(await Promise.all(answers)).toMatchObject(codes.map((code) => ({ error: { code } })));
});
