// The chat completions routes of Anthropic, Google and Azure.

import OpenAI from 'openai';
import { describe, expect, it } from 'vitest';
import { readUsed, untilClear } from '../../front-ends/http/books.ts';
import { ask, noDeletes, PLAIN, startScripted } from './forms.ts';

const DELETE = { id: 'a', type: 'function', function: { name: 'delete_file', arguments: '{"path":"§"}' } };
const usage = { prompt_tokens: 30, completion_tokens: 4 };
const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 1M, period: Total}}';
const NO_LARGE = '{name: large, match: {models: [large]}, unit: Requests, rates: [{limit: 0, window: 1h}]}';

describe.each([
  ['/gemini/v1beta/openai', 'large'],
  ['/gemini/v1beta', 'models/large'],
  ['/anthropic/v1', 'large'],
  ['/openai/v1/deployments/large', 'small'],
  ['/upstream/openai/openai/deployments/large', 'small'],
])('a chat completion under the base path %s', (base, model) => {
  it('is metered and has its forbidden call withheld, even without a model in its body', async () => {
    const governed = await startScripted(noDeletes([TOKENS]));
    void governed.answer({ choices: [{ message: { tool_calls: [DELETE] }, finish_reason: 'stop' }], usage });
    void governed.answer({ choices: [{ message: { content: 'Done.' }, finish_reason: 'stop' }], usage });
    const answer = await ask(
      governed,
      { ...PLAIN.chat, path: `${base}/chat/completions` },
      { model: undefined },
    );
    expect(answer).toMatch(/delete_file was not run.*Done/);
    expect(answer).not.toContain('§');
    await untilClear(governed);
    expect(await readUsed(governed)).toMatchObject({ tokens: 68 });
  });

  it('is subject to the limits of the model that serves it, and is denied in a format that the OpenAI SDK displays', async () => {
    const { url } = await startScripted(noDeletes([NO_LARGE]));
    const { chat } = new OpenAI({ baseURL: url + base, apiKey: 'key' });
    await expect(chat.completions.create({ model, messages: [] })).rejects.toThrow(
      /^403 The call is not allowed by test\/large/,
    );
  });
});
