// Unsupported upgrades are denied in the intended API's error format, with a suggested alternative.

import OpenAI from 'openai';
import { OpenAIRealtimeWebSocket } from 'openai/realtime/websocket';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readMetric } from './books.ts';
import { createRawClients, headerOf, type RawAnswer, requestHead } from './raw-client.ts';

useVirtualTime();

let governed: Governed;
beforeAll(async () => {
  governed = await startGoverned({
    policies: policyOf(['{name: calls, unit: Requests, rates: [{limit: 1000, window: 1m}]}']),
    upstreams: { tools: '/tools' },
    settings: { websockets: 'off' },
  });
});
afterAll(() => governed.close());

const connect = createRawClients();

/** Sends a WebSocket opening handshake (RFC 6455, 4.1). */
async function upgrade(path: string, protocol = 'websocket'): Promise<RawAnswer> {
  const client = connect(governed.sidecar.port);
  const lines = [
    'Connection: Upgrade',
    `Upgrade: ${protocol}`,
    'Sec-WebSocket-Version: 13',
    'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==',
    'Authorization: Bearer key',
  ];
  await client.send(requestHead(`GET ${path}`, lines));
  return client.answer();
}

describe('an unsupported WebSocket upgrade', () => {
  it.each(['/openai/v1/realtime?model=gpt-realtime', '/openai/v1/responses', '/@crew/openai/v1/responses'])(
    "is denied in OpenAI's error format, with an alternative: %s",
    async (path) => {
      const answer = await upgrade(path);
      expect([answer.status, headerOf(answer, 'upgrade')]).toEqual([426, 'HTTP/1.1']);
      expect(headerOf(answer, 'flyball-reason')).toBe('UPGRADE_NOT_FORWARDED');
      expect(headerOf(answer, 'x-should-retry')).toBe('false');
      const { error } = JSON.parse(answer.body.toString());
      expect(error).toMatchObject({ type: 'invalid_request_error', code: 'invalid_request' });
      // The advice fits in the error without truncation.
      expect(error.message).toContain('POST /v1/responses or /v1/chat/completions, with "stream": true');
      expect(error.message).toContain('The call was not executed.');
    },
  );

  it('is denied with problem details for any other upstream', async () => {
    const answer = await upgrade('/upstream/tools/live');
    expect(headerOf(answer, 'content-type')).toBe('application/problem+json');
    expect(JSON.parse(answer.body.toString())).toMatchObject({
      status: 426,
      title: 'Upgrade Required',
      flyball: { class: 'INVALID', reason: 'UPGRADE_NOT_FORWARDED', executed: false, retryable: false },
    });
  });

  it('never reaches the upstream, and is counted as bad input', async () => {
    const count = (): Promise<number> =>
      readMetric(governed, 'flyball_bad_input_total', { reason: 'UPGRADE_NOT_FORWARDED' });
    const before = await count();
    await upgrade('/openai/v1/realtime');
    await idle();
    expect(await count()).toBeGreaterThan(before);
    expect(governed.provider.meter.total().calls).toBe(0);
  });

  it('fails immediately in the official SDK', async () => {
    const client = new OpenAI({ apiKey: 'key', baseURL: governed.openaiBaseUrl });
    const socket = new OpenAIRealtimeWebSocket({ model: 'gpt-realtime' }, client);
    const ended = await new Promise((resolve) => {
      socket.on('error', () => resolve('error'));
      socket.socket.addEventListener('close', () => resolve('closed'));
      socket.socket.addEventListener('open', () => resolve('open'));
    });
    expect(ended).not.toBe('open');
  });
});

describe('any other upgrade', () => {
  it('is rejected with a hint to send a regular request', async () => {
    const answer = await upgrade('/openai/v1/chat/completions', 'TLS/1.2');
    const { error } = JSON.parse(answer.body.toString());
    expect(error.message).toContain('over HTTP/1.1 to a base URL of this sidecar');
  });
});
