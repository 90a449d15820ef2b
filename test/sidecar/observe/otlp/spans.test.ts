// The spans exported for calls. `make otel-test` runs this file against the OpenTelemetry Collector itself.

import { Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import type { ReceivedRequest } from '../../../../examples/provider/provider.ts';
import { call, inTurn, say } from '../../../../examples/provider/script/script.ts';
import { LimitsService, Outcome } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { sendCall } from '../../../send-call.ts';
import { LimitsClient } from '../../front-ends/grpc/limits-client.ts';
import { CHAT } from '../../front-ends/grpc/world.ts';
import { untilHeld } from '../../front-ends/http/books.ts';
import { askChat, chatBody } from '../../front-ends/http/chat.ts';
import { policyOf } from '../../governed.ts';
import { rpc, rpcResult, toolCall } from '../../mcp/sdks/messages.ts';
import { ask, noDeletes, PLAIN, post, STREAMED } from '../../steps/model-tools/forms.ts';
import { until } from '../../until.ts';
import { serve } from './collectors.ts';
import { CALLER_ID, startTraced, TRACE_ID, TRACEPARENT } from './traced.ts';

const TRACED = { headers: { traceparent: TRACEPARENT } };

/** Options that make the provider record its requests. */
function recording() {
  const received: ReceivedRequest[] = [];
  const behaviour = (request: ReceivedRequest) => {
    received.push(request);
    return {};
  };
  return { received, behaviour };
}

/** An MCP server that responds to every message with an empty result. */
async function startMcpServer() {
  const parents: unknown[] = [];
  const url = await serve((request, response) => {
    parents.push(request.headers.traceparent);
    request
      .resume()
      .on('end', () =>
        response.setHeader('content-type', 'application/json').end(rpcResult({ content: [] })),
      );
  });
  return { parents, settings: { upstreams: new Map([['office', new URL('/mcp', url)]]) } };
}

async function send(url: string, body: string, headers: Record<string, string> = {}): Promise<string> {
  const usual = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };
  return (await sendCall(url, body, { ...usual, ...headers })).text();
}

it("a model call's span is a child of the caller's span and the parent of the upstream's, and records tokens and cost", async () => {
  const { received, behaviour } = recording();
  const policies = policyOf(['{name: spend, unit: USD, rates: [{limit: "2.50", window: 744h}]}']);
  const traced = await startTraced({ policies, provider: { behaviour } });
  const beforeMs = Date.now();
  const headers = {
    traceparent: TRACEPARENT,
    tracestate: 'rojo=1, congo=t61',
    'x-provider-cache-read-tokens': '20',
    'x-provider-cache-write-tokens': '3',
  };
  const answer = await askChat(traced, chatBody({}), headers);
  const { spans, resources } = await traced.finish();
  const books = traced.provider.meter.total();
  expect(books.cacheReadTokens).toBe(20);
  expect(spans).toMatchObject([
    {
      name: 'chat gpt-5-mini',
      kind: 'client',
      traceId: TRACE_ID,
      parentId: CALLER_ID,
      state: 'rojo=1,congo=t61',
      isError: false,
    },
  ]);
  expect(spans[0]?.attributes).toEqual({
    'gen_ai.operation.name': 'chat',
    'gen_ai.provider.name': 'openai',
    'gen_ai.request.model': 'gpt-5-mini',
    'gen_ai.request.max_tokens': 40,
    'gen_ai.response.model': 'gpt-5-mini',
    'gen_ai.usage.input_tokens': books.inputTokens + 20 + 3,
    'gen_ai.usage.cache_read.input_tokens': 20,
    'gen_ai.usage.cache_write.input_tokens': 3,
    'gen_ai.usage.output_tokens': books.outputTokens,
    'server.address': '127.0.0.1',
    'server.port': Number(new URL(traced.provider.url).port),
    'http.request.method': 'POST',
    'http.response.status_code': 200,
    'flyball.decision.id': answer.headers.get('flyball-decision'),
    'flyball.agent': 'agent',
    'flyball.upstream': 'openai',
    'flyball.outcome': 'allow',
    'flyball.held_ms': 0,
    'flyball.policy': 'default/test',
    'flyball.limit.name': 'spend',
    'flyball.limit.unit': 'USD',
    'flyball.limit.quota': 2.5,
    'flyball.limit.remaining': expect.closeTo(2.5, 2),
    'flyball.cost_usd': books.costMicros / 1e6,
  });
  expect(spans[0]?.startMs).toBeGreaterThan(beforeMs - 1);
  expect(spans[0]?.endMs).toBeLessThan(Date.now() + 2);
  expect(received[0]?.headers).toMatchObject({
    traceparent: `00-${TRACE_ID}-${spans[0]?.spanId}-01`,
    tracestate: headers.tracestate,
  });
  expect(resources[0]).toMatchObject({ 'service.name': 'flyball', 'flyball.namespace': 'default' });
});

it("spans record each API's operation and provider, and metrics also count unsampled calls", async () => {
  const traced = await startTraced({ settings: { traceRatio: 0 } });
  const embeddings = {
    ...PLAIN.chat,
    path: '/openai/v1/embeddings',
    body: { model: 'text-embedding-3-small', input: 'a' },
  };
  for (const form of [STREAMED.anthropic, STREAMED.responses, STREAMED.gemini, embeddings])
    await ask(traced, form, {}, TRACED);
  await ask(traced, PLAIN.chat);
  await ask(traced, PLAIN.chat, {}, { headers: { ...TRACED.headers, 'x-provider-status': '503' } });
  const scraped = await traced.metrics();
  const { spans, points } = await traced.finish();
  expect(
    spans.map(({ name, attributes }) => [name, attributes['gen_ai.provider.name'], attributes['error.type']]),
  ).toEqual([
    ['chat claude-haiku-4-5', 'anthropic', undefined],
    ['chat gpt-4o-mini', 'openai', undefined],
    ['generate_content gemini-2.5-flash', 'gcp.gemini', undefined],
    ['embeddings text-embedding-3-small', 'openai', undefined],
    ['chat gpt-4o-mini', 'openai', '503'],
  ]);
  const tokens = (type: string): number =>
    points('gen_ai.client.token.usage')
      .filter(({ attributes, unit }) => attributes['gen_ai.token.type'] === type && unit === '{token}')
      .reduce((sum, { value }) => sum + value, 0);
  const { inputTokens, outputTokens } = traced.provider.meter.total();
  expect([tokens('input'), tokens('output')]).toEqual([inputTokens, outputTokens]);
  const durations = points('gen_ai.client.operation.duration');
  expect(durations.map(({ unit, count, attributes }) => [unit, count, attributes['error.type']])).toEqual([
    ['s', 1, undefined],
    ['s', 2, undefined],
    ['s', 1, undefined],
    ['s', 1, undefined],
    ['s', 1, '503'],
  ]);
  expect(points('flyball_decisions_total')).toMatchObject([{ value: 6, attributes: { outcome: 'allow' } }]);
  expect(points('flyball_event_loop_delay_seconds')).toEqual([]);
  expect(scraped).not.toContain('gen_ai');
});

it('estimated tokens are marked in the span, and left out of the metric', async () => {
  const traced = await startTraced();
  await askChat(traced, chatBody({}), { 'x-provider-usage': 'none' });
  const { spans, points } = await traced.finish();
  expect(spans[0]?.attributes).toMatchObject({ 'flyball.usage_estimated': true });
  expect(points('gen_ai.client.token.usage')).toEqual([]);
});

it("a denied call's span has its limit, reason and wait, and a Shadow denial is not an error", async () => {
  const limit = ['{name: calls, unit: Requests, rates: [{limit: 1, window: 24h}]}'];
  const traced = await startTraced({ policies: policyOf(limit) });
  await askChat(traced, chatBody({}));
  const denied = await askChat(traced, chatBody({}));
  traced.change(
    policyOf(['{name: calls, unit: Requests, rates: [{limit: 0, window: 24h}]}'], '  mode: Shadow\n'),
  );
  await askChat(traced, chatBody({}));
  const [, span, shadowed] = (await traced.finish()).spans;
  expect(span).toMatchObject({
    name: 'chat gpt-5-mini',
    isError: true,
    parentId: undefined,
    attributes: {
      'flyball.decision.id': denied.headers.get('flyball-decision'),
      'flyball.outcome': 'deny',
      'flyball.reason': 'REQUEST_RATE_EXCEEDED',
      'error.type': 'REQUEST_RATE_EXCEEDED',
      'flyball.policy': 'default/test',
      'flyball.limit.name': 'calls',
      'flyball.limit.remaining': 0,
    },
  });
  expect(Math.ceil(Number(span?.attributes['flyball.retry_after_ms']) / 1_000)).toBe(
    Number(denied.headers.get('retry-after')),
  );
  expect(shadowed).toMatchObject({
    isError: false,
    attributes: { 'flyball.outcome': 'shadow', 'flyball.reason': 'LIMIT_IS_ZERO' },
  });
});

it("a held call's span includes the hold, and is exported even if the caller disconnects", async () => {
  const policies = policyOf([
    '{name: slots, unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 60s}}',
  ]);
  const traced = await startTraced({ policies });
  const leaving = new AbortController();
  // Keep a reference, because fetch aborts a garbage-collected response, which would free the slot.
  const first = await post(traced, STREAMED.chat, {}, { headers: { 'x-provider-event-delay-ms': '60000' } });
  const left = ask(traced, PLAIN.chat, {}, { signal: leaving.signal }).catch(() => undefined);
  await untilHeld(traced, 1);
  leaving.abort();
  await Promise.all([left, untilHeld(traced, 0)]);
  const held = ask(traced, PLAIN.chat);
  await untilHeld(traced, 1);
  const heldAtMs = performance.now();
  await until(
    () => performance.now(),
    (nowMs) => nowMs > heldAtMs + 5,
  );
  await first.body?.cancel();
  await held;
  const { spans } = await traced.finish();
  const spanOf = (outcome: string) =>
    spans.find(({ attributes }) => attributes['flyball.outcome'] === outcome);
  expect(spans).toHaveLength(3);
  expect(spanOf('aborted')?.attributes).toMatchObject({
    'flyball.limit.name': 'slots',
    'error.type': 'aborted',
  });
  expect(spanOf('allow')?.attributes).toMatchObject({ 'error.type': 'aborted' });
  const { startMs = 0, endMs = 0, attributes } = spanOf('hold') ?? {};
  expect(attributes).toMatchObject({ 'flyball.limit.name': 'slots' });
  expect(attributes?.['flyball.held_ms']).toBeGreaterThanOrEqual(4);
  expect(attributes?.['flyball.held_ms']).toBeLessThan(endMs - startMs + 1);
});

it("a tool call's span is a child of the model call's span, and a follow-up request gets its own span", async () => {
  const { received, behaviour } = recording();
  const script = inTurn([call('delete_file', { path: 'a' })], [call('read_file', { path: 'a' })]);
  const traced = await startTraced({ policies: noDeletes(), provider: { script, behaviour } });
  await ask(traced, STREAMED.anthropic, {}, TRACED);
  const { spans } = await traced.finish();
  const models = spans.filter(({ kind }) => kind === 'client');
  expect(models.map(({ parentId }) => parentId)).toEqual([CALLER_ID, CALLER_ID]);
  expect(received.map(({ headers }) => headers.traceparent)).toEqual(
    models.map(({ spanId }) => `00-${TRACE_ID}-${spanId}-01`),
  );
  expect(models[1]?.startMs).toBeGreaterThanOrEqual(models[0]?.endMs ?? Number.NaN);
  expect(spans.filter(({ kind }) => kind === 'internal')).toMatchObject([
    {
      name: 'execute_tool delete_file',
      parentId: models[0]?.spanId,
      attributes: { 'flyball.reason': 'TOOL_RESTRICTED' },
    },
    {
      name: 'execute_tool read_file',
      parentId: models[1]?.spanId,
      attributes: { 'flyball.outcome': 'allow' },
    },
  ]);
});

it("an MCP call's span prefers the message's traceparent to the header's, and unmetered messages have no span", async () => {
  const { parents, settings } = await startMcpServer();
  const traced = await startTraced({ policies: noDeletes(), settings });
  const url = `${traced.url}/upstream/office`;
  const _meta = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` };
  await send(url, toolCall('send_email'), TRACED.headers);
  await send(url, rpc('tools/call', { name: 'send_email', _meta }), TRACED.headers);
  await send(url, rpc('ping'), TRACED.headers);
  await send(url, rpc('resources/read', { uri: 'file:///a' }), TRACED.headers);
  await send(`${traced.url}/v1/mcp/files/request`, rpc('tools/call', { name: 'delete_file', _meta }));
  const { spans } = await traced.finish();
  const tool = {
    'mcp.method.name': 'tools/call',
    'gen_ai.operation.name': 'execute_tool',
    'gen_ai.tool.name': 'send_email',
  };
  expect(spans).toMatchObject([
    { name: 'tools/call send_email', traceId: TRACE_ID, parentId: CALLER_ID, attributes: tool },
    { name: 'tools/call send_email', traceId: 'a'.repeat(32), parentId: 'b'.repeat(16) },
    { name: 'resources/read', parentId: CALLER_ID },
    {
      name: 'tools/call delete_file',
      parentId: 'b'.repeat(16),
      isError: true,
      attributes: { 'network.transport': 'pipe' },
    },
  ]);
  const [first, second, third] = spans.map(({ traceId, spanId }) => `00-${traceId}-${spanId}-01`);
  expect(parents).toEqual([first, second, TRACEPARENT, third]);
});

it("a reservation's span lasts from Reserve to Settle, and takes its parent from the gRPC metadata", async () => {
  const traced = await startTraced({ settings: { grpcPort: 0 } });
  const client = new LimitsClient(traced.sidecar.grpcTarget ?? '');
  onTestFinished(() => client.close());
  const metadata = new Metadata();
  metadata.set('traceparent', TRACEPARENT);
  const sent = client.send(
    LimitsService.method.reserve,
    { call: { ...CHAT, upstream: 'openai' } },
    { metadata },
  );
  const { reservationId, decisionId } = await sent.response;
  await client.settle({
    reservationId,
    outcome: Outcome.COMPLETE,
    usage: { inputTokens: 90n, outputTokens: 7n },
  });
  client.close();
  expect((await traced.finish()).spans).toMatchObject([
    {
      name: 'chat gpt-5-mini',
      kind: 'internal',
      traceId: TRACE_ID,
      parentId: CALLER_ID,
      isError: false,
      attributes: {
        'flyball.decision.id': decisionId,
        'gen_ai.usage.input_tokens': 90,
        'gen_ai.usage.output_tokens': 7,
      },
    },
  ]);
});

it('exports contain no prompts, responses, arguments, keys, paths, users or sessions', async () => {
  const { settings } = await startMcpServer();
  const script = inTurn([
    say('CANARY answer'),
    call('delete_file', { path: 'CANARY' }),
    call('read_file', { path: 'CANARY' }),
  ]);
  const options = { policies: noDeletes(), provider: { script }, settings, upstreams: { tools: '/tools' } };
  const traced = await startTraced(options, { OTEL_EXPORTER_OTLP_HEADERS: 'x-key=CANARY' });
  const headers = {
    authorization: 'Bearer CANARY',
    'flyball-user': 'CANARY',
    'flyball-session': 'CANARY',
    baggage: 'a=CANARY',
  };
  const form = { ...PLAIN.chat, path: `${PLAIN.chat.path}?key=CANARY` };
  expect(await ask(traced, form, { messages: [{ role: 'user', content: 'CANARY' }] }, { headers })).toContain(
    'CANARY',
  );
  await send(traced.url + form.path, '{"model": CANARY', headers);
  for (const path of ['search/CANARY?key=CANARY', 'bot123456:CANARY/send'])
    await send(`${traced.url}/upstream/tools/${path}`, '{"query": "CANARY"}', headers);
  const messages = [
    toolCall('send_email', { to: 'CANARY' }, 'CANARY'),
    toolCall('delete_file', { path: 'CANARY' }),
  ];
  for (const message of [...messages, rpc('resources/read', { uri: 'CANARY' }), rpc('CANARY')])
    await send(`${traced.url}/upstream/office`, message, headers);
  const { text, spans } = await traced.finish();
  expect(spans.map(({ name }) => name).sort()).toEqual([
    ...[
      'POST',
      'POST',
      '_OTHER',
      'chat gpt-4o-mini',
      'execute_tool delete_file',
      'execute_tool read_file',
      'execute_tool search',
    ],
    ...['resources/read', 'tools/call delete_file', 'tools/call send_email'],
  ]);
  expect(text).toContain('flyball_tokens_total');
  expect(text).not.toMatch(/canary/i);
});

it('a span records that its cost is based on a guessed price', async () => {
  const traced = await startTraced({ policies: policyOf(['{name: slots, unit: Concurrency, max: 5}']) });
  await askChat(traced, chatBody({ model: 'gpt-99' }), TRACED.headers);
  expect((await traced.finish()).spans[0]?.attributes).toMatchObject({ 'flyball.price_guessed': true });
});
