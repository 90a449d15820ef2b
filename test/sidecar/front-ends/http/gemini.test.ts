// Gemini API calls that have no equivalent at other providers, checked against the provider's meter.

import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readRecord, readUsed, untilClear } from './books.ts';
import { geminiBody } from './chat.ts';
import { createScriptedUpstream, everyUpstream } from './scripted-upstream.ts';

const LIMITS = policyOf([
  '{name: tokens, unit: TotalTokens, rates: [{limit: 100k, window: 744h}]}',
  '{name: dollars, unit: USD, rates: [{limit: "0.10", window: 744h}]}',
]);
const MODEL = '/v1beta/models/gemini-4-hydrogen';

let governed: Governed;
beforeEach(async () => {
  governed = await startGoverned({ policies: LIMITS });
});
afterEach(() => governed.close());

function post(path: string, body: object, headers: Record<string, string> = { 'x-goog-api-key': 'key' }) {
  return sendCall(governed.geminiBaseUrl + path, JSON.stringify(body), headers);
}

describe('a Gemini call', () => {
  it.each([
    ['streamed as a JSON array', `${MODEL}:streamGenerateContent`, geminiBody()],
    ['with the other API version', `${MODEL.replace('v1beta', 'v1')}:generateContent`, geminiBody()],
    [
      'with thinking and several candidates',
      `${MODEL}:generateContent`,
      { ...geminiBody(), generationConfig: { candidateCount: 3, thinkingConfig: { thinkingBudget: 9 } } },
    ],
    [
      'for embeddings',
      '/v1beta/models/gemini-embedding-2:batchEmbedContents',
      { requests: [{ content: { parts: [{ text: 'one' }] } }, { content: { parts: [{ text: 'two' }] } }] },
    ],
    ['for token counting', `${MODEL}:countTokens`, { contents: geminiBody().contents }],
  ])('is charged what the provider bills: %s', async (_name, path, body) => {
    const response = await post(path, body);
    expect(response.status).toBe(200);
    await response.text();
    await untilClear(governed);
    const { inputTokens, outputTokens, costMicros } = governed.provider.meter.total();
    expect(await readUsed(governed)).toEqual({ tokens: inputTokens + outputTokens, dollars: costMicros });
    expect((await readRecord(governed, response)).settle).toMatchObject({ estimated: false });
  });

  it("is priced by Google's rules for long contexts, cache reads, thinking, searches and service tiers", async () => {
    const upstream = await createScriptedUpstream();
    onTestFinished(upstream.close);
    await governed.close();
    governed = await startGoverned({ policies: LIMITS, settings: { upstreams: everyUpstream(upstream) } });
    const answered = post('/v1beta/models/gemini-3.1-pro-preview:generateContent', geminiBody());
    const answer = JSON.stringify({
      candidates: [
        { content: { parts: [{ text: 'Yes.' }] }, groundingMetadata: { webSearchQueries: ['a', 'b'] } },
      ],
      usageMetadata: {
        promptTokenCount: 300_000,
        cachedContentTokenCount: 100_000,
        candidatesTokenCount: 500,
        thoughtsTokenCount: 1_000,
        serviceTier: 'STANDARD',
      },
      modelVersion: 'gemini-3.1-pro-preview',
    });
    const call = await upstream.next();
    await call.write(
      `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: ${answer.length}\r\n\r\n${answer}`,
    );
    const response = await answered;
    await response.text();
    const { settle } = await readRecord(governed, response);
    // Above 200,000 tokens: $4 for input, $0.40 from the cache, $18 for output, all per million tokens; a search is
    // $0.014.
    expect(settle).toMatchObject({ costMicros: 200_000 * 4 + 100_000 * 0.4 + 1_500 * 18 + 2 * 14_000 });
  });

  it("is denied in Google's error format if its cost cannot be metered", async () => {
    const response = await post('/v1beta/models/veo-5:predictLongRunning', { instances: [] });
    expect([response.status, await response.json()]).toMatchObject([
      403,
      { error: { code: 403, status: 'PERMISSION_DENIED', flyball: { reason: 'ROUTE_NOT_METERED' } } },
    ]);
    expect(governed.provider.meter.total().calls).toBe(0);
  });

  it('sends an API key in its query string to the provider and nowhere else', async () => {
    const response = await post(`${MODEL}:generateContent?key=very-secret`, geminiBody(), {});
    expect(response.status).toBe(200);
    await response.text();
    expect(governed.provider.meter.total({ account: 'very-secret' }).calls).toBe(1);
    const seen = [
      await readRecord(governed, response),
      await (await fetch(`${governed.url}/v1/top`)).text(),
      await governed.metrics(),
    ];
    expect(JSON.stringify(seen)).not.toContain('very-secret');
  });
});
