import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CLEAN_ID } from '../../../core/call/call.ts';
import { routeCard } from '../../../sidecar/a2a/card.ts';
import { parseDelegation } from '../../../sidecar/a2a/delegations.ts';
import { readRestRequest, readRpcRequest, toA2aDenialResponse } from '../../../sidecar/a2a/request.ts';
import { type A2aUpdate, readUpdate, UpdateReader } from '../../../sidecar/a2a/response.ts';
import { malformed } from '../../../sidecar/call/denials.ts';
import { readJson } from '../../../sidecar/protocol/http/json-body.ts';

const anyText = fc.string({
  unit: fc.constantFrom('a', '"', '\n', '\ud800', 'é', '/', '%'),
  maxLength: 300,
  size: 'max',
});
const toBytes = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

/** Usually generates the given value, and otherwise an arbitrary one. */
const or = <T>(usual: fc.Arbitrary<T>) =>
  fc.oneof({ arbitrary: usual, weight: 4 }, fc.jsonValue({ maxDepth: 2 }));
const some = (fields: Record<string, fc.Arbitrary<unknown>>) => or(fc.record(fields, { requiredKeys: [] }));

test('the denial of any A2A JSON-RPC request is valid JSON of at most 2 KiB', async () => {
  const body = some({
    id: or(anyText),
    method: or(fc.constantFrom('SendMessage', 'tasks/get', 'constructor')),
    params: some({ tenant: or(anyText), message: some({ contextId: or(anyText) }) }),
  });
  await fc.assert(
    fc.property(body, (value) => {
      const head = { method: 'POST', path: '/', query: '', version: undefined };
      const json = readJson(Buffer.from(JSON.stringify(value)));
      const request = json && readRpcRequest(head, json);
      if (request === undefined) return;
      const context = { decisionId: 'd', wallClockMs: 0, attempt: 1 };
      const { body: text } = toA2aDenialResponse(request, malformed('No.'), context);
      expect(JSON.parse(text).id).toEqual(JSON.parse(JSON.stringify(request.id)));
      expect(text.length).toBeLessThanOrEqual(2_048);
    }),
  );
});

test('a path that ends in a message method is never treated as a read request', async () => {
  const path = fc.string({
    unit: fc.constantFrom('/tasks', '/a', ':cancel', '/message:send', '/MESSAGE%3Astream', '/'),
  });
  await fc.assert(
    fc.property(path, (text) => {
      const request = readRestRequest({ method: 'POST', path: text, query: '', version: '1.0' });
      expect(request?.operation === 'send').toBe(/(send|stream)\/?$/.test(text));
      expect(text.startsWith(request?.base ?? '')).toBe(true);
    }),
  );
});

test('a stream yields the same task updates however it is chunked, and the ids are URL-safe', async () => {
  const task = some({
    id: or(anyText),
    status: some({ state: or(fc.constantFrom('working', 'TASK_STATE_CANCELLED')) }),
  });
  const event = fc.oneof(
    task,
    some({ task }),
    some({ result: some({ statusUpdate: task }), error: some({}) }),
  );
  await fc.assert(
    fc.property(fc.array(event), fc.integer({ min: 1, max: 50 }), (events, size) => {
      const seen: A2aUpdate[] = [];
      const head = { status: 200, reason: '', fields: ['content-type', 'text/event-stream'] };
      const reader = new UpdateReader(head, (news) => seen.push(news));
      const bytes = Buffer.from(events.map((each) => `data: ${JSON.stringify(each)}\r\n\r\n`).join(''));
      for (let at = 0; at < bytes.length; at += size) reader.push(bytes.subarray(at, at + size));
      reader.end(Buffer.alloc(0));
      expect(seen).toEqual(events.flatMap((each) => readUpdate(toBytes(each)) ?? []));
      for (const news of seen) if (news.kind === 'task') expect(encodeURIComponent(news.id)).not.toBe('');
    }),
  );
});

test('no interface in a rewritten agent card bypasses the sidecar', async () => {
  const url = or(fc.constantFrom('http://near', 'http://far'));
  const binding = or(fc.constantFrom('JSONRPC', 'HTTP+JSON', 'GRPC'));
  const list = or(fc.array(some({ url, protocolBinding: binding, transport: binding, tenant: or(anyText) })));
  const card = fc.record(
    {
      capabilities: some({}),
      url,
      preferredTransport: binding,
      supportedInterfaces: list,
      additionalInterfaces: list,
    },
    { requiredKeys: ['capabilities'] },
  );
  await fc.assert(
    fc.property(card, (value) => {
      const routed = routeCard(toBytes(value), (text) =>
        text === 'http://near' ? 'http://sidecar' : undefined,
      );
      if (routed.kind !== 'routed') return;
      expect(String(routed.bytes)).toContain('http://sidecar');
      expect(String(routed.bytes)).not.toMatch(/"url":"http:\/\/(near|far)/);
    }),
  );
});

test('parsing a stored delegation either fails or yields only valid payer keys', async () => {
  const id = or(fc.oneof(fc.constant('a'), anyText));
  const payer = or(fc.record({ agent: id, user: id, session: id, policies: or(fc.array(id)) }));
  await fc.assert(
    fc.property(some({ payers: or(fc.array(payer, { maxLength: 2 })), depth: or(fc.nat(3)) }), (value) => {
      const { payers = [], depth = 1 } = parseDelegation(JSON.stringify(value)) ?? {};
      expect(depth).toBeGreaterThan(0);
      for (const { agent, user, session } of payers)
        for (const text of [agent, user, session]) expect(text).toMatch(CLEAN_ID);
    }),
  );
});
