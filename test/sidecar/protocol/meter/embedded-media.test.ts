// What audio, images and video cost in embeddings, at each route that embeds them.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { readRecord } from '../../front-ends/http/books.ts';
import { createScriptedUpstream, type ScriptedUpstream } from '../../front-ends/http/scripted-upstream.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';

let upstream: ScriptedUpstream;
let governed: Governed;
beforeAll(async () => {
  upstream = await createScriptedUpstream();
  const at = (api: string) => [api, Object.assign(new URL(upstream.url), { api })] as const;
  governed = await startGoverned({
    policies: policyOf([
      '{name: dollars, unit: USD, reserve: Strict, budget: {limit: "100.00", period: Total}}',
      '{name: tokens, unit: TotalTokens, budget: {limit: 1G, period: Total}}',
    ]),
    settings: { upstreams: new Map(['gemini', 'vertex', 'bedrock', 'azure'].map(at)), grace: 0 },
  });
});
afterAll(async () => {
  await governed.close();
  await upstream.close();
});

const post = (path: string, body: object): Promise<Response> =>
  sendCall(governed.url + path, body, { authorization: 'Bearer key' });

/** The cost of one call in micro-dollars. */
async function costOf(path: string, body: object, result: object, header = ''): Promise<number | undefined> {
  const response = post(path, body);
  const denied = response.then(async (early) => Promise.reject(new Error(await early.clone().text())));
  const call = await Promise.race([upstream.next(), denied]);
  await call.body;
  const text = JSON.stringify(result);
  await call.write(
    `HTTP/1.1 200 OK\r\n${header}content-type: application/json\r\ncontent-length: ${text.length}\r\n\r\n${text}`,
  );
  return (await readRecord(governed, await response)).settle?.costMicros;
}

const GEMINI = '/gemini/v1beta/models/gemini-embedding-2';
const VERTEX = '/vertex/v1/publishers/google/models';
const CONTENT = { content: { parts: [{ inlineData: { mimeType: 'audio/mpeg', data: 'AAAA' } }] } };

// A million tokens cost $0.20 as text, $6.50 as audio, $0.45 as images and $12 as video.
it.each([
  ['TEXT', 800],
  ['AUDIO', 26_000],
  ['IMAGE', 1_800],
  ['DOCUMENT', 1_800],
  ['VIDEO', 48_000],
])('4,000 tokens of %s cost %d micro-dollars on every Google route', async (modality, micros) => {
  const details = (tokenCount: number) => [{ modality, tokenCount }];
  const report = (key: string) => ({ usageMetadata: { promptTokenCount: 4_000, [key]: details(4_000) } });
  const prediction = { embeddings: { statistics: { token_count: 2_000, tokensDetails: details(2_000) } } };
  expect([
    await costOf(`${GEMINI}:embedContent`, CONTENT, report('promptTokenDetails')),
    await costOf(`${GEMINI}:batchEmbedContents`, { requests: [CONTENT] }, report('promptTokenDetails')),
    await costOf(`${VERTEX}/gemini-embedding-2:embedContent`, CONTENT, report('promptTokensDetails')),
    await costOf(
      `${VERTEX}/gemini-embedding-2:predict`,
      { instances: [CONTENT] },
      { predictions: [prediction, prediction] },
    ),
  ]).toEqual([micros, micros, micros, micros]);
});

it("images in OpenAI's format are charged at the image price", async () => {
  const usage = { prompt_tokens: 3_000, total_tokens: 3_000, prompt_tokens_details: { image_tokens: 2_000 } };
  const body = { model: 'embed-v-4-0', input: [{ image_url: { url: 'data:image/png;base64,AAAA' } }] };
  expect(await costOf('/azure/openai/v1/embeddings', body, { model: 'embed-v-4-0', usage })).toBe(120 + 940);
});

const NOVA = 'amazon.nova-2-multimodal-embeddings-v1:0';
const SOURCE = { source: { bytes: 'AAAA' } };
const ofNova = (input: object): object => ({ taskType: 'SINGLE_EMBEDDING', singleEmbeddingParams: input });

it.each([
  [NOVA, ofNova({ text: { value: 'hello' }, image: null }), 2_000, 270],
  [NOVA, ofNova({ image: SOURCE }), undefined, 60],
  [NOVA, ofNova({ image: { ...SOURCE, detailLevel: 'STANDARD_IMAGE' } }), 0, 60],
  [NOVA, ofNova({ image: { ...SOURCE, detailLevel: 'DOCUMENT_IMAGE' } }), 0, 600],
  [NOVA, ofNova({ audio: SOURCE }), 0, 30 * 140],
  [`us.${NOVA}`, ofNova({ video: SOURCE }), undefined, 30 * 700],
  ['cohere.embed-multilingual-v3', { images: ['data:,A', 'data:,B'] }, 0, 200],
  ['cohere.embed-english-v3', { texts: ['hello'], images: [] }, 2_000, 200],
  ['cohere.embed-v4:0', { images: ['data:,A'] }, 2_000, 240],
])(
  'prices embedded media at Bedrock (model: %s, body: %j, tokens: %s, micro-dollars: %d)',
  async (model, body, tokens, micros) => {
    const header = tokens === undefined ? '' : `x-amzn-bedrock-input-token-count: ${tokens}\r\n`;
    expect(await costOf(`/bedrock/model/${model}/invoke`, body, { embeddings: [] }, header)).toBe(micros);
  },
);

it.each([
  `${VERTEX}/multimodalembedding@001:predict`,
  '/bedrock/model/amazon.titan-embed-image-v1/invoke',
  '/bedrock/model/twelvelabs.marengo-embed-3-0-v1:0/invoke',
])('denies a call with unpriced media instead of charging it as text: %s', async (path) => {
  const response = await post(path, { instances: [{ image: { bytesBase64Encoded: 'AAAA' } }] });
  expect([response.status, response.headers.get('flyball-reason')]).toEqual([403, 'ROUTE_NOT_METERED']);
});
