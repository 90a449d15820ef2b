import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { baseUrls } from '../../../lib/agent-env/base-urls.ts';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import { OTHER_SERVICE, PROVIDERS, type Provider } from '../../../sidecar/protocol/providers.ts';
import { injectionSettings } from '../../operator/inject/settings.ts';
import { sendCall } from '../../send-call.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../governed.ts';
import { parrot } from './parrot/protocol.ts';

useVirtualTime();

/** The provider's entire definition. */
const PARROT: Provider = {
  ...OTHER_SERVICE,
  name: 'parrot',
  url: new URL('https://api.parrot.example'),
  baseUrlVariables: ['PARROT_BASE_URL'],
  version: '/v1beta',
  keyVariable: 'PARROT_API_KEY',
  isVersionInBaseUrl: false,
  sessionNames: ['x-perch'],
  protocol: parrot,
};

const POLICIES = policyOf([
  '{name: macaws, match: {models: ["macaw-*"]}, unit: TotalTokens, rates: [{limit: 100, window: 744h}], onLimit: {action: Deny}}',
  '{name: seeds, match: {tools: [feed]}, per: [session], unit: ToolCalls, rates: [{limit: 3, window: 744h}], onLimit: {action: Deny}}',
  '{name: feasts, match: {when: "has(call.args.amount) && call.args.amount > 9"}, unit: ToolCalls, rates: [{limit: 0, window: 1h}]}',
]);

let upstream: Server;
let governed: Governed;
let asked: string[] = [];
beforeAll(async () => {
  upstream = createServer((request, response) => {
    asked.push(request.url ?? '');
    request.resume().on('end', () => response.end(Buffer.from([1, 0x41, 2, 30, 40])));
  });
  await new Promise<void>((resolve) => upstream.listen(0, '127.0.0.1', resolve));
  const url = new URL(`http://127.0.0.1:${(upstream.address() as AddressInfo).port}`);
  governed = await startGoverned({
    policies: POLICIES,
    providers: [...PROVIDERS, PARROT],
    settings: { upstreams: new Map([['parrot', url]]) },
  });
});
afterAll(async () => {
  await governed.close();
  upstream.close();
});

async function post(path: string, body: string, session = 'a') {
  const { PARROT_BASE_URL } = baseUrls([PARROT], `${governed.url}/@defaults`);
  const headers = { 'x-perch': session };
  const response = await sendCall(`${PARROT_BASE_URL}${path}`, body, headers);
  const text = await response.text();
  return response.ok ? response.status : [response.status, text];
}

describe('a provider added with one folder and one table entry', () => {
  it('is metered under the model named in the request path', async () => {
    expect([await post('/v1beta/models/macaw-2:squawk', 'hello'), asked]).toEqual([
      200,
      ['/v1beta/models/macaw-2:squawk'],
    ]);
    expect(governed.sidecar.usage()).toMatchObject([
      { upstream: 'parrot', inputTokens: 30, outputTokens: 40 },
    ]);
  });

  it('returns denials in its own error format', async () => {
    expect(await post('/v1beta/models/macaw-2:squawk', 'x'.repeat(400))).toEqual([
      418,
      'Squawk! TOKEN_RATE_EXCEEDED',
    ]);
  });

  it('supports atomic decisions on the tool calls in a request, by name, session and arguments', async () => {
    asked = [];
    expect(await post('/v1beta/tools', 'feed 1\nfeed 2')).toBe(200);
    expect(await post('/v1beta/tools', 'feed 1\nfeed 2')).toEqual([418, 'Squawk! TOOL_RATE_EXCEEDED']);
    expect(await post('/v1beta/tools', 'feed 1')).toBe(200);
    expect(await post('/v1beta/tools', 'feed 1', 'b')).toBe(200);
    expect(await post('/v1beta/tools', 'preen 10', 'b')).toEqual([418, 'Squawk! LIMIT_IS_ZERO']);
    expect(asked).toHaveLength(3);
  });

  it("has its SDKs configured to use the pod's sidecar", () => {
    const pod = {
      metadata: { labels: { 'flyball.dev/inject': 'enabled' } },
      spec: { containers: [{ name: 'a' }] },
    };
    const settings = { ...injectionSettings(), providers: [PARROT] };
    const injection = injectSidecar(pod, { namespace: 'agents', namespaceLabels: {} }, settings);
    expect(JSON.stringify(injection)).toContain(
      '{"name":"PARROT_BASE_URL","value":"http://127.0.0.1:15580/run/$(FLYBALL_RUN)/@',
    );
  });
});
