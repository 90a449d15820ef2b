import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { restoreKey } from '../../../../sidecar/front-ends/http/client-limits.ts';
import { middayZone } from '../../../midday-zone.ts';
import { sendCall } from '../../../send-call.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';

const clock = useVirtualTime();

let seen: IncomingHttpHeaders = {};
let governed: Governed;
const upstream = createServer((request, response) => {
  seen = request.headers;
  response.writeHead(200, {
    'content-type': 'application/json',
    'anthropic-ratelimit-tokens-remaining': '5',
    'anthropic-ratelimit-unified-5h-utilization': '0.42',
  });
  response.end('{"usage":{"input_tokens":1,"output_tokens":1}}');
});

beforeAll(async () => {
  await new Promise<void>((resolve) => upstream.listen(0, '127.0.0.1', resolve));
  const { port } = upstream.address() as AddressInfo;
  governed = await startGoverned({
    policies: policyOf([
      `{name: day, unit: Requests, budget: {limit: 4, period: Day, timeZone: ${middayZone()}}}`,
    ]),
    settings: { upstreams: new Map([['anthropic', new URL(`http://127.0.0.1:${port}`)]]) },
  });
});
afterAll(async () => {
  await governed.close();
  upstream.close();
});

async function ask(headers: Record<string, string>): Promise<Headers> {
  const answer = await sendCall(
    `${governed.anthropicBaseUrl}/v1/messages`,
    { model: 'm', max_tokens: 5, messages: [{ role: 'user', content: 'hello' }] },
    { authorization: 'Bearer key', ...headers },
  );
  await answer.text();
  return answer.headers;
}

it('a client that displays limits receives the tightest limit, and the sidecar moves its API key to the header that the upstream expects', async () => {
  const plain = await ask({});
  expect(plain.get('anthropic-ratelimit-tokens-remaining')).toBe('5');
  expect(plain.has('anthropic-ratelimit-unified-status')).toBe(false);
  expect([seen.authorization, seen['x-api-key']]).toEqual(['Bearer key', undefined]);

  const half = await ask({ 'flyball-client-limits': 'x-api-key' });
  expect([seen.authorization, seen['x-api-key']]).toEqual([undefined, 'key']);
  expect(seen['flyball-client-limits']).toBeUndefined();
  expect(half.get('anthropic-ratelimit-unified-status')).toBe('allowed');
  expect(half.has('anthropic-ratelimit-unified-overage-surpassed-threshold')).toBe(false);
  expect(half.has('anthropic-ratelimit-tokens-remaining')).toBe(false);
  expect(half.get('anthropic-ratelimit-unified-5h-utilization')).toBe('0.42');

  const most = await ask({ 'flyball-client-limits': 'authorization' });
  expect(seen.authorization).toBe('Bearer key');
  expect(most.get('anthropic-ratelimit-unified-status')).toBe('allowed_warning');
  expect(most.get('anthropic-ratelimit-unified-overage-utilization')).toBe('0.75');
  expect(most.get('anthropic-ratelimit-unified-overage-surpassed-threshold')).toBe('0.75');
  const resetMs = Number(most.get('anthropic-ratelimit-unified-overage-reset')) * 1_000;
  expect(resetMs).toBeGreaterThan(clock.wallMs());
  expect(resetMs).toBeLessThanOrEqual(clock.wallMs() + 86_401_000);
});

it('an API key sent in both auth headers is forwarded once', () => {
  const headers = ['X-Api-Key', 'key', 'Authorization', 'Bearer key', 'accept', '*/*'];
  restoreKey(headers, 'x-api-key');
  expect(headers).toEqual(['X-Api-Key', 'key', 'accept', '*/*']);
});
