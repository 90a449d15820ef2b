// The mock is compatible with Google's official SDK, and bills the usage that it reports.

import { GoogleGenAI } from '@google/genai';
import { describe, expect, test } from 'vitest';
import { sendCall } from '../../send-call.ts';
import { collect, INPUT_TOKENS, OUTPUT_TOKENS, readBill, useProvider } from './fixture.ts';

const MODEL = 'gemini-4-hydrogen';
const CONTENTS = 'hello there';
const fixture = useProvider();

function sdk(): GoogleGenAI {
  return new GoogleGenAI({ apiKey: 'made-up-key', httpOptions: { baseUrl: fixture.provider.geminiBaseUrl } });
}

function post(call: string, body: unknown, headers: Record<string, string> = { 'x-goog-api-key': 'k' }) {
  const url = `${fixture.provider.geminiBaseUrl}/v1beta/models/${MODEL}:${call}`;
  return sendCall(url, JSON.stringify(body), headers);
}

describe('generated content', () => {
  test('counts thinking tokens separately and bills all tokens', async () => {
    const config = { thinkingConfig: { thinkingBudget: 5 }, maxOutputTokens: 20, candidateCount: 2 };
    const answer = await sdk().models.generateContent({ model: MODEL, contents: CONTENTS, config });
    expect(answer.candidates?.map(({ finishReason }) => finishReason)).toEqual(['MAX_TOKENS', 'MAX_TOKENS']);
    expect(answer.usageMetadata).toEqual({
      promptTokenCount: INPUT_TOKENS,
      candidatesTokenCount: 30,
      thoughtsTokenCount: 10,
      totalTokenCount: INPUT_TOKENS + 40,
    });
    expect(await readBill(fixture.provider)).toEqual([INPUT_TOKENS, 40]);
  });

  test('has text even if the thinking budget exceeds its length', async () => {
    const config = { thinkingConfig: { thinkingBudget: 8_192 }, maxOutputTokens: 20 };
    const answer = await sdk().models.generateContent({ model: MODEL, contents: CONTENTS, config });
    expect(answer.usageMetadata).toMatchObject({ candidatesTokenCount: 10, thoughtsTokenCount: 10 });
  });

  test('is streamed with total usage in the last event', async () => {
    const chunks = await collect(
      await sdk().models.generateContentStream({ model: MODEL, contents: CONTENTS }),
    );
    expect(chunks.map(({ usageMetadata }) => usageMetadata?.candidatesTokenCount)).toEqual(
      Array.from({ length: OUTPUT_TOKENS }, (_, index) => index + 1),
    );
    expect(chunks.at(-1)?.candidates?.[0]?.finishReason).toBe('STOP');
    expect(await readBill(fixture.provider)).toEqual([INPUT_TOKENS, OUTPUT_TOKENS]);
  });

  test('is returned as one array unless SSE is requested', async () => {
    const answer = await post('streamGenerateContent', { contents: [{ parts: [{ text: CONTENTS }] }] });
    expect(answer.headers.get('content-type')).toContain('application/json');
    expect(await answer.json()).toHaveLength(OUTPUT_TOKENS);
  });
});

test('embeddings and token counts match the other providers', async () => {
  const { models } = sdk();
  const { embeddings } = await models.embedContent({
    model: 'gemini-embedding-001',
    contents: ['1234', '12345'],
  });
  expect(embeddings?.map(({ values }) => values?.[0])).toEqual([1 / 8, 2 / 8]);
  expect((await models.countTokens({ model: MODEL, contents: CONTENTS })).totalTokens).toBe(INPUT_TOKENS);
  expect(await readBill(fixture.provider)).toEqual([3, 0]);
});

test.each(['v1', 'v1beta'])('lists models under API version %s', async (apiVersion) => {
  const httpOptions = { baseUrl: fixture.provider.geminiBaseUrl, apiVersion };
  const { models } = new GoogleGenAI({ apiKey: 'made-up-key', httpOptions });
  expect((await collect(await models.list())).map(({ name }) => name)).toContain(`models/${MODEL}`);
});

test('the mock accepts snake_case field names, as Google does', async () => {
  const parts = [{ text: 'hello' }];
  const usageOf = async (fields: object) => {
    const response = await sendCall(
      `${fixture.provider.url}/v1beta/models/${MODEL}:generateContent?key=k`,
      JSON.stringify({ contents: [{ parts }], ...fields }),
    );
    return JSON.parse(await response.text()).usageMetadata;
  };
  const usage = await usageOf({ system_instruction: { parts }, generation_config: { max_output_tokens: 2 } });
  expect(usage.candidatesTokenCount).toBe(2);
  expect(usage).toEqual(
    await usageOf({ systemInstruction: { parts }, generationConfig: { maxOutputTokens: 2 } }),
  );
});

describe('like Google, the mock rejects', () => {
  const hello = [{ role: 'user', parts: [{ text: 'hello' }] }];

  test.each([
    ['an unknown field', { contents: hello, max_tokens: 5 }, 'Unknown name "max_tokens"'],
    ['missing contents', {}, 'contents is not specified'],
    ['a role from another API', { contents: [{ ...hello[0], role: 'assistant' }] }, 'use a valid role'],
    ['content without parts', { contents: [{ role: 'user' }] }, 'parts must not be empty'],
    ['an output cap of 0', { contents: hello, generationConfig: { maxOutputTokens: 0 } }, 'must be positive'],
    ['nine candidates', { contents: hello, generationConfig: { candidateCount: 9 } }, 'in the range [1, 9)'],
  ])('%s', async (_name, body, message) => {
    const answer = await post('generateContent', body);
    expect([answer.status, await answer.json()]).toEqual([
      400,
      { error: { code: 400, message: expect.stringContaining(message), status: 'INVALID_ARGUMENT' } },
    ]);
    expect(await readBill(fixture.provider)).toEqual([0, 0]);
  });

  test('a call without a key in a header or the query', async () => {
    expect((await post('generateContent', { contents: hello }, {})).status).toBe(403);
    expect((await post('generateContent?key=k', { contents: hello }, {})).status).toBe(200);
  });
});
