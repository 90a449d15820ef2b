import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { findStatedWaitMs } from '../../../../sidecar/steps/adaptive/stated-wait.ts';
import { sendCall } from '../../../send-call.ts';
import { policyOf, startGoverned } from '../../governed.ts';

const details = [{ '@type': 'type.googleapis.com/google.rpc.RetryInfo', retryDelay: '12s' }];
const GOOGLE = JSON.stringify({ error: { code: 429, status: 'RESOURCE_EXHAUSTED', details } }, null, 2);

it.each([
  [GOOGLE, 12_000],
  [`[${GOOGLE}]`, 12_000],
  [JSON.stringify({ error: { metadata: { raw: GOOGLE } } }), 12_000],
  ['{"metadata":{"quotaResetDelay":"1h2m0.5s"}}', 3_720_500],
  ['{"error":{"metadata":{"retry_after_seconds":7}}}', 7_000],
  ['{"detail":"Request was throttled.","retry_after":1.5}', 1_500],
  ['{"retryAfter":"500ms"}', 500],
  ['{"retry_after":"2m"}', 120_000],
  ['{"retry_after":"1m30s"}', 90_000],
  ['{"retry_after":"1.5 hours"}', 5_400_000],
  ['{"retry_after":"30"}', 30_000],
  ['{"retry_after":2.5000000000000000}', 2_500],
  ['{"retry_after":"2.5 weeks"}', 0],
  ['{"error":{"type":"usage_limit_reached","resets_in_seconds":600}}', 600_000],
  ['Limit 15000, Used 11972, Requested 4351. Please try again in 5.25s. Visit', 5_250],
  ['Please try again in 1m26.5s.', 86_500],
  ['Please try again in 250ms.', 250],
  ['Please retry after 45 seconds.', 45_000],
  ['Please wait 2 minutes before retrying.', 120_000],
  ['Please try again later.', 0],
  ['Retry in 3 steps, after 5 months.', 0],
  ['{"retry_after":"2027-01-08T10:00:00Z"}', 0],
  ['{"retry_after_ms":"soon","retryDelay":"-5s"}', 0],
  ['', 0],
])('%s asks for a wait of %i ms', (text, ms) => {
  expect(findStatedWaitMs(text)).toBe(ms);
});

it.each([
  ['pauses calls', 429, {}, 1],
  ['pauses calls if it is compressed', 429, { 'content-encoding': 'gzip' }, 1],
  ['pauses calls during an outage', 503, {}, 1],
  ['means nothing in the response to an invalid request', 400, {}, 2],
])('a wait in the body of a response %s', async (_, status, headers, expected) => {
  let calls = 0;
  const server = createServer((request, response) => {
    calls += 1;
    request.resume();
    response.writeHead(status, headers).end('content-encoding' in headers ? gzipSync(GOOGLE) : GOOGLE);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const limit =
    '{name: calls, match: {upstreams: [gemini]}, unit: Requests, rates: [{limit: 1000, window: 1m}], onLimit: {action: Deny}}';
  const governed = await startGoverned({
    policies: policyOf([limit], '  adaptive: {targets: [{upstreams: [gemini]}]}\n'),
    settings: {
      upstreams: new Map([['gemini', new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)]]),
    },
  });
  onTestFinished(() => governed.close());
  for (const text of ['One', 'Two']) {
    const url = `${governed.geminiBaseUrl}/v1beta/models/gemini-2.5-flash:generateContent`;
    await (await sendCall(url, { contents: [{ role: 'user', parts: [{ text }] }] })).text();
  }
  expect(calls).toBe(expected);
});
