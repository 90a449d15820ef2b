// Tests model hosts that the user has not configured as upstreams, such as per-region or per-customer hosts.

import { describe, expect, it } from 'vitest';
import { SILENT } from '../../../silent-log.ts';
import { policyOf } from '../../governed.ts';
import { startProxy } from './world.ts';

const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 1M, period: Total}}';
const BEDROCK = 'bedrock-runtime.eu-west-1.amazonaws.com';

/** Each host, with the provider and the path that the denial's hint should suggest. */
const HOSTS = [
  [BEDROCK, 'bedrock', ''],
  ['bedrock-runtime-fips.us-gov-west-1.api.aws', 'bedrock', ''],
  ['bedrock-runtime.cn-north-1.amazonaws.com.cn', 'bedrock', ''],
  ['vpce-0a1b2c3d4e5f67890-abcd1234.bedrock-runtime.ap-southeast-2.vpce.amazonaws.com', 'bedrock', ''],
  ['bedrock-mantle.us-east-1.api.aws', 'bedrock-openai', '/openai/v1'],
  ['acme.openai.azure.com', 'azure', ''],
  ['acme.openai.azure.us', 'azure', ''],
  ['acme.services.ai.azure.com', 'azure', ''],
  ['acme.cognitiveservices.azure.com', 'azure', ''],
  ['westeurope.api.cognitive.microsoft.com', 'azure', ''],
  ['123.europe-west4-456.prediction.vertexai.goog', 'vertex', ''],
  ['codestral.mistral.ai', 'mistral', '/v1'],
  ['eu.openrouter.ai', 'openrouter', '/api/v1'],
  ['eu-west-1.api.x.ai', 'xai', '/v1'],
  ['ollama.com', 'ollama', '/v1'],
] as const;

describe('a host that serves models', () => {
  it('is denied under a token limit, and the denial suggests the flag that adds the host as an upstream', async () => {
    const warned: string[] = [];
    const log = { ...SILENT, warn: (message: string) => void warned.push(message) };
    const world = await startProxy(policyOf([TOKENS]), { log });
    for (const [host, name, path] of HOSTS) {
      const answer = await world.ask(`https://${host}/model/m/converse`, { method: 'POST', body: '{}' });
      const fix = `--upstream ${name}=${name}+https://${host}${path},`;
      expect([answer.status, answer.body]).toEqual([403, expect.stringContaining(fix)]);
      for (let attempt = 0; attempt < 2; attempt++)
        expect((await world.tunnel(`${host}:443`)).head).toContain('flyball-reason: ROUTE_NOT_METERED');
      expect(warned.splice(0)).toEqual([expect.stringContaining(fix)]);
    }
    expect(world.seen).toEqual([]);
  });

  // An agent with a local Ollama may use ollama.com only to search the web.
  it("is denied with a warning that the suggested flag would send all of the provider's calls to this host", async () => {
    const { ask } = await startProxy(policyOf([TOKENS]));
    const { body } = await ask('https://ollama.com/api/web_search', { method: 'POST', body: '{}' });
    expect(body).toContain('That moves all ollama calls here.');
  });

  it.each([
    [403, '{name: x, unit: USD, budget: {limit: "5", period: Day}}'],
    [403, '{name: x, match: {kinds: [LLM]}, unit: OutputTokens, rates: [{limit: 1M, window: 1h}]}'],
    [403, '{name: x, match: {models: ["*opus*"]}, unit: USD, budget: {limit: "5", period: Day}}'],
    [200, '{name: x, match: {upstreams: [openai]}, unit: USD, budget: {limit: "5", period: Day}}'],
    [200, '{name: x, unit: Requests, rates: [{limit: 9, window: 1h}]}'],
  ])('gets status %d for CONNECT under the limit %s', async (status, limit) => {
    const { tunnel } = await startProxy(policyOf([limit]));
    expect((await tunnel(`${BEDROCK}:443`)).head).toContain(`HTTP/1.1 ${status} `);
  });

  it('is treated as a tool server if the user configured it as one', async () => {
    const upstreams = new Map([['raw', new URL(`https://${BEDROCK}`)]]);
    const { tunnel } = await startProxy(policyOf([TOKENS]), { settings: { upstreams } });
    expect((await tunnel(`${BEDROCK}:443`)).head).toContain('HTTP/1.1 200 ');
  });
});

it("allows a cloud provider's non-model services under a token limit", async () => {
  const { tunnel } = await startProxy(policyOf([TOKENS]));
  for (const host of [
    'bedrock.eu-west-1.amazonaws.com',
    'bedrock-runtime.s3.amazonaws.com',
    'bedrock-runtime.s3-us-west-2.amazonaws.com',
    'bedrock-runtime.s3.eu-west-1.amazonaws.com',
    'acme.blob.core.windows.net',
    'storage.googleapis.com',
    'acme.openai.azure.com.example.test',
  ])
    expect((await tunnel(`${host}:443`)).head, host).toContain('HTTP/1.1 200 ');
});
