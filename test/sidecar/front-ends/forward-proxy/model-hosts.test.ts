// Tests model hosts that the user has not configured as upstreams, such as per-region or per-customer hosts.

import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { describe, expect, it } from 'vitest';
import { createCertificates } from '../../../../sidecar/front-ends/capture/certificates.ts';
import { SILENT } from '../../../silent-log.ts';
import { policyOf } from '../../governed.ts';
import { send, startProxy } from './world.ts';

const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 1M, period: Total}}';
const BEDROCK = 'bedrock-runtime.eu-west-1.amazonaws.com';

const HOSTS = [
  BEDROCK,
  'bedrock-runtime-fips.us-gov-west-1.api.aws',
  'bedrock-runtime.cn-north-1.amazonaws.com.cn',
  'vpce-0a1b2c3d4e5f67890-abcd1234.bedrock-runtime.ap-southeast-2.vpce.amazonaws.com',
  'bedrock-mantle.us-east-1.api.aws',
  'acme.openai.azure.com',
  'acme.openai.azure.us',
  'acme.services.ai.azure.com',
  'acme.cognitiveservices.azure.com',
  'westeurope.api.cognitive.microsoft.com',
  '123.europe-west4-456.prediction.vertexai.goog',
  'codestral.mistral.ai',
  'eu.openrouter.ai',
  'eu-west-1.api.x.ai',
  'ollama.com',
  'aiplatform.mtls.googleapis.com',
  'api.deepseek.com',
  'api.githubcopilot.com',
  'api.cloudflare.com',
];

describe('a host that serves models', () => {
  it('gets no tunnel under any policy, and the log gives the fix once', async () => {
    const warned: string[] = [];
    const log = { ...SILENT, warn: (message: string) => void warned.push(message) };
    const world = await startProxy(policyOf(['{name: x, unit: Concurrency, max: 9}']), { log });
    for (const host of HOSTS) {
      for (let attempt = 0; attempt < 2; attempt++)
        expect((await world.tunnel(`${host}:443`)).head).toContain('flyball-reason: ROUTE_NOT_METERED');
      expect(warned.splice(0)).toEqual([expect.stringContaining(`--upstream NAME=https://${host}`)]);
    }
    expect(world.seen).toEqual([]);
  });

  it('is logged for at most 100 of 150 hosts, because the client chooses them', async () => {
    const warned: string[] = [];
    const log = { ...SILENT, warn: (message: string) => void warned.push(message) };
    const { tunnel } = await startProxy(policyOf([TOKENS]), { log });
    for (let host = 0; host < 150; host++) await tunnel(`h${host}.openai.azure.com:443`);
    expect(warned).toHaveLength(100);
  });

  it('gets no tunnel if only one of its paths is a tool server', async () => {
    const upstreams = new Map([['search', new URL('https://api.z.ai/api/mcp')]]);
    const { tunnel } = await startProxy(policyOf([TOKENS]), { settings: { upstreams } });
    expect((await tunnel('api.z.ai:443')).head).toContain('flyball-reason: ROUTE_NOT_METERED');
  });

  it('is treated as a tool server if the user configured it as one', async () => {
    const upstreams = new Map([['raw', new URL(`https://${BEDROCK}`)]]);
    const { tunnel } = await startProxy(policyOf([TOKENS]), { settings: { upstreams } });
    expect((await tunnel(`${BEDROCK}:443`)).head).toContain('HTTP/1.1 200 ');
  });
});

describe.each([
  ['vllm.models.svc', 'vllm.models.svc.cluster.local'],
  ['vllm.models.svc.cluster.local', 'vllm.models.svc'],
])('a Service that is declared as %s', (declared, other) => {
  const start = () =>
    startProxy(policyOf([TOKENS]), {
      settings: { upstreams: new Map([['own', new URL(`http://${declared}/v1`)]]) },
    });

  it.each([other, `${other}.`, `10-1-2-3.${other}:8000`])('cannot be called as %s', async (host) => {
    const { ask, tunnel, seen } = await start();
    const { status, body } = await ask(`http://${host}/v1/chat/completions`, { method: 'POST', body: '{}' });
    expect([status, body]).toEqual([403, expect.stringContaining(`call it as ${declared}`)]);
    expect((await tunnel(`${host.replace(/:.*/, '')}:443`)).head).toContain('ROUTE_NOT_METERED');
    expect(seen).toEqual([]);
  });

  it('leaves other Services open', async () => {
    const { ask } = await start();
    for (const host of ['my-vllm.models.svc', 'vllm.models.svc.example.com'])
      expect((await ask(`http://${host}/`)).status).toBe(200);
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
    'acme.snowflakecomputing.com',
    'acme.openai.azure.com.example.test',
  ])
    expect((await tunnel(`${host}:443`)).head, host).toContain('HTTP/1.1 200 ');
});

it.each([
  [[], []],
  [['https://us-east-1.api.x.ai'], ['CONNECT us-east-1.api.x.ai:443']],
])('decides captured gRPC like any tunnel (tool servers: %j)', async (urls, expected) => {
  const capture = {
    mode: 'all',
    certify: async () => createCertificates(['*.api.x.ai'], Date.now()),
  } as const;
  const settings = { upstreams: new Map(urls.map((url) => ['raw', new URL(url)])) };
  const { sidecar, seen } = await startProxy(policyOf([TOKENS]), { settings, parts: { capture } });
  const socket = connect(sidecar.captured?.port ?? 0, '127.0.0.1');
  await send(socket, 'CONNECT us-east-1.api.x.ai:443 HTTP/1.1\r\n\r\n', '\r\n\r\n');
  // The next hop only echoes, so the handshake fails in both cases.
  await once(connectTls({ socket, ALPNProtocols: ['h2'] }), 'error');
  expect(seen.map(({ line }) => line)).toEqual(expected);
});
