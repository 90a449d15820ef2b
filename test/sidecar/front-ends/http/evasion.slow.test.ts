// Regression tests for limit bypasses found by experiment.

import { afterEach, describe, expect, it } from 'vitest';
import { readStatus, sendCall } from '../../../send-call.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { untilArrived, untilOpen } from './books.ts';
import { askChat, chatBody } from './chat.ts';
import { createRawClients, requestOf } from './raw-client.ts';

const TEN_REQUESTS = '{name: r, unit: Requests, rates: [{limit: 10, window: 1h}]}';

let governed: Governed | undefined;
afterEach(async () => {
  await governed?.close();
  governed = undefined;
});

const connect = createRawClients();

async function start(limit: string, options: Partial<GovernedOptions> = {}): Promise<Governed> {
  governed = await startGoverned({ policies: policyOf([limit]), ...options });
  return governed;
}

function post(url: string, body: object = {}, headers: Record<string, string> = {}): Promise<number> {
  return readStatus(sendCall(url, body, headers));
}

describe('a call to a paid route whose model cannot be determined', () => {
  it.each([
    [
      'the tokens of specific models',
      '{name: t, match: {models: ["gpt-5*"]}, unit: TotalTokens, rates: [{limit: 1k, window: 1h}]}',
    ],
    [
      'the cost of model calls',
      '{name: t, match: {kinds: [LLM]}, unit: USD, rates: [{limit: "1.00", window: 1h}]}',
    ],
    [
      'a forbidden model',
      '{name: t, match: {models: ["gpt-5*"]}, unit: Requests, rates: [{limit: 0, window: 1h}]}',
    ],
  ])('cannot bypass a limit on %s', async (_what, limit) => {
    const { openaiBaseUrl, provider } = await start(limit);
    expect(await post(`${openaiBaseUrl}/batches`, { model: 'gpt-image-2', prompt: 'x' })).toBe(403);
    expect(provider.meter.total().calls).toBe(0);
  });
});

describe('a caller that disconnects before usage is reported', () => {
  it.each([
    ['streamed', true, 'stall:1'],
    ['plain', false, 'stall:0'],
  ])('is charged its full input and the expected output (%s)', async (_how, stream, fault) => {
    const target = await start('{name: t, unit: TotalTokens, rates: [{limit: 100k, window: 744h}]}');
    const gone = new AbortController();
    const asked = sendCall(
      `${target.openaiBaseUrl}/chat/completions`,
      chatBody({ stream, max_completion_tokens: 500 }),
      { 'x-provider-fault': fault },
      gone.signal,
    );
    await untilArrived(target, 1);
    gone.abort();
    await asked.catch(() => undefined);
    await untilOpen(target, 0);
    const [row] = target.sidecar.usage();
    expect(row?.inputTokens).toBeGreaterThan(100);
    expect(row?.outputTokens).toBeGreaterThanOrEqual(stream ? 0 : 500);
  });

  it('frees all of its slots, including the slots of pipelined requests', async () => {
    const target = await start('{name: c, unit: Concurrency, max: 1, onLimit: {action: Deny}}');
    const body = JSON.stringify(chatBody({ stream: true }));
    const request = requestOf('POST /openai/v1/chat/completions', body, ['x-provider-fault: stall']);
    const client = connect(target.sidecar.port);
    await client.send(Buffer.concat(Array.from({ length: 10 }, () => request)));
    await untilArrived(target, 1);
    expect((await askChat(target, chatBody({}))).status).toBe(429);
    client.destroy();
    await untilOpen(target, 0);
    expect((await askChat(target, chatBody({}))).status).toBe(200);
  });
});

describe('a tool', () => {
  it('has one bucket however its name is spelled', async () => {
    const { url, provider } = await start(
      '{name: t, match: {tools: [Send_Email]}, per: [tool], unit: Requests, rates: [{limit: 1, window: 744h}], onLimit: {action: Deny}}',
      { upstreams: { mail: '/tools' } },
    );
    const statuses = [];
    for (const name of ['send_email', 'SEND_EMAIL', 'Send_email;x=1', 'send_email%20'])
      statuses.push(await post(`${url}/upstream/mail/${name}`));
    expect(statuses).toEqual([200, 429, 429, 429]);
    expect(provider.meter.total().calls).toBe(1);
  });
});

describe('a cross-site web page', () => {
  it('cannot make calls, even ones whose response it does not read', async () => {
    const { openaiBaseUrl, provider } = await start(TEN_REQUESTS);
    const statuses = [];
    for (const origin of ['https://evil.example', 'null', 'http://localhost:3000'])
      statuses.push(await post(`${openaiBaseUrl}/chat/completions`, chatBody({}), { origin }));
    expect(statuses).toEqual([400, 400, 200]);
    expect(provider.meter.total().calls).toBe(1);
  });
});

describe('dot segments with path parameters', () => {
  it('are rejected like plain dot segments, since some servers treat them alike', async () => {
    const { url, provider } = await start(TEN_REQUESTS, {
      upstreams: { mail: '/tools' },
    });
    expect(await post(`${url}/upstream/mail/search/..;/drop_db`)).toBe(400);
    expect(await post(`${url}/upstream/mail/.;x/drop_db`)).toBe(400);
    expect(provider.meter.total().calls).toBe(0);
  });
});

describe('a body with too many values', () => {
  it.each([
    ['empty lists', '[],'],
    ['escaped keys', '{"\\u0072ole":""},'],
    ['non-ASCII keys', '{"\u00e9":"b"},'],
  ])('is rejected before it is fully read: %s', async (_what, item) => {
    const { openaiBaseUrl, provider } = await start(TEN_REQUESTS);
    const body = `{"model":"gpt-5-mini","messages":[${item.repeat(400_000)}0]}`;
    const response = await sendCall(`${openaiBaseUrl}/chat/completions`, body);
    expect([response.status, (await response.text()).includes('250000 values')]).toEqual([400, true]);
    expect(provider.meter.total().calls).toBe(0);
  });
});
