import { once } from 'node:events';
import http2 from 'node:http2';
import { Client, credentials, Metadata, status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CallKind } from '../../../../proto/gen/flyball/v1/call_pb.ts';
import { LimitsService } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { WORKLOAD } from '../../defaults.ts';
import { policyOf, startGoverned } from '../../governed.ts';
import { readMetric } from '../http/books.ts';
import { failureOf, refused } from './limits-client.ts';
import { CHAT, startWorld, TOOL } from './world.ts';

const WIDE = policyOf(['{name: calls, unit: Requests, rates: [{limit: 100k, window: 700h}]}']);
const { reserve, settle, renew, check } = LimitsService.method;

describe('the gRPC server under hostile input', () => {
  it.each([
    { what: 'no call', request: {}, fields: ['call'] },
    { what: 'no kind', request: { call: { tool: 'x' } }, fields: ['call.kind'] },
    { what: 'an unknown kind', request: { call: { kind: 99 as CallKind } }, fields: ['call.kind'] },
    {
      what: 'a model call without a model',
      request: { call: { kind: CallKind.LLM } },
      fields: ['call.model'],
    },
    { what: 'a tool call without a tool', request: { call: { kind: CallKind.TOOL } }, fields: ['call.tool'] },
    {
      what: 'negative tokens',
      request: { call: { ...CHAT, inputTokens: -1n } },
      fields: ['call.input_tokens'],
    },
    {
      what: 'amounts beyond 1e15',
      request: {
        call: { ...CHAT, maxOutputTokens: 2n ** 60n, computeMs: 10n ** 16n, costMicros: -(2n ** 63n) },
      },
      fields: ['call.max_output_tokens', 'call.compute_ms', 'call.cost_micros'],
    },
    {
      what: 'too many argument values',
      request: { call: { ...TOOL, args: { list: new Array(511).fill({}), one: { more: null } } } },
      fields: ['call.args'],
    },
    {
      what: 'overlong strings',
      request: {
        call: {
          ...TOOL,
          tool: 't'.repeat(257),
          user: 'u'.repeat(1_000),
          session: 's'.repeat(257),
          model: 'm'.repeat(257),
          upstream: 'x'.repeat(257),
        },
      },
      fields: ['call.user', 'call.session', 'call.tool', 'call.model', 'call.upstream'],
    },
    {
      what: 'an invalid agent name',
      request: { call: { ...TOOL, agent: 'a/b' } },
      fields: ['call.agent'],
    },
    {
      what: 'a reserved model name',
      request: { call: { ...CHAT, model: 'unreadable' } },
      fields: ['call.model'],
    },
    { what: 'a ttl of 0', request: { call: TOOL, ttlMs: 0 }, fields: ['ttl_ms'] },
    { what: 'a ttl of more than a day', request: { call: TOOL, ttlMs: 86_400_001 }, fields: ['ttl_ms'] },
  ])(
    'rejects a request with $what, names the invalid fields, and charges nothing',
    async ({ request, fields }) => {
      const { client, remaining, metrics } = await startWorld(WIDE);
      const failure = await refused(client.reserve(request));
      expect(failure).toMatchObject({
        code: status.INVALID_ARGUMENT,
        info: { reason: 'MALFORMED_REQUEST' },
        pushback: '-1',
      });
      expect(failure.badRequest?.fieldViolations.map(({ field }) => field)).toEqual(fields);
      for (const { description } of failure.badRequest?.fieldViolations ?? [])
        expect(description).toMatch(/^(is|must) /);
      expect(remaining('calls')).toBe(100_000);
      expect(await metrics()).toMatch(/flyball_bad_input_total\{[^}]*MALFORMED_REQUEST[^}]*\} 1/);
    },
  );

  it('returns INVALID_ARGUMENT from every method for an undecodable message', async () => {
    const { client } = await startWorld(WIDE);
    for (const method of [reserve, settle, renew, check]) {
      const failure = await refused(client.sendBytes(method, Buffer.from([0xff, 0xff, 0xff])).response);
      expect([method.name, failure.code]).toEqual([method.name, status.INVALID_ARGUMENT]);
    }
  });

  it('accepts names of the maximum length', async () => {
    const { client, remaining } = await startWorld(WIDE);
    const name = '漢'.repeat(256);
    const names = { user: name, session: name, tool: name, model: name, upstream: name };
    await client.reserve({ call: { ...TOOL, ...names, agent: 'agent' } });
    expect(remaining('calls')).toBe(99_999);
  });

  it('rejects a message that declares more than 16 KiB before its body arrives', async () => {
    const { target } = await startWorld(WIDE);
    const session = http2.connect(`http://${target}`);
    onTestFinished(() => session.destroy());
    const stream = session.request({
      ':method': 'POST',
      ':path': `/${LimitsService.typeName}/Reserve`,
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(16 * 1_024 + 1, 1);
    stream.write(prefix);
    const [headers] = await once(stream, 'response');
    expect(headers['grpc-status']).toBe(String(status.RESOURCE_EXHAUSTED));
  });

  it('returns RESOURCE_EXHAUSTED for a message over 16 KiB, compressed or not, and keeps the connection open', async () => {
    const { client } = await startWorld(WIDE);
    const call = { ...TOOL, user: 'u'.repeat(1_000_000) };
    expect(await refused(client.reserve({ call }))).toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    const metadata = new Metadata();
    metadata.set('grpc-internal-encoding-request', 'gzip');
    expect(await refused(client.send(reserve, { call }, { metadata }).response)).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
    });
    await client.reserve({ call: TOOL });
  });

  it('returns UNAUTHENTICATED for an ungoverned agent and charges nothing', async () => {
    const world = await startWorld(WIDE, { workload: { ...WORKLOAD, agents: new Set(['agent', 'helper']) } });
    await world.client.reserve({ call: { ...TOOL, agent: 'helper' } });
    const stranger = { call: { ...TOOL, agent: 'stranger' } };
    expect(await refused(world.client.reserve(stranger))).toMatchObject({
      code: status.UNAUTHENTICATED,
      info: { reason: 'IDENTITY_INVALID' },
    });
    expect(await refused(world.client.check(stranger))).toMatchObject({ code: status.UNAUTHENTICATED });
    expect(world.remaining('calls')).toBe(99_999);
  });

  it('rejects more than 1,024 open reservations on one connection', async () => {
    const { client, connect, sidecar, metrics } = await startWorld(WIDE);
    const answers = await Promise.allSettled(
      Array.from({ length: 1_100 }, () => client.reserve({ call: TOOL })),
    );
    const open = answers.filter(({ status: outcome }) => outcome === 'fulfilled');
    expect([open.length, sidecar.openCalls]).toEqual([1_024, 1_024]);
    const failed = answers.flatMap((answer) =>
      answer.status === 'rejected' ? [failureOf(answer.reason)] : [],
    );
    expect(failed[0]).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      info: { reason: 'TOO_MANY_RESERVATIONS' },
      backpressure: { action: 'wait', retryAfterMs: expect.any(BigInt) },
      details: expect.stringContaining('Settle some'),
    });
    expect(
      await readMetric({ metrics }, 'flyball_capacity_denials_total', { reason: 'TOO_MANY_RESERVATIONS' }),
    ).toBe(76);
    // Other clients are unaffected, and released capacity can be reused.
    await connect().reserve({ call: TOOL });
    const [first] = open;
    if (first?.status !== 'fulfilled') throw new Error('nothing was reserved');
    await client.settle({ reservationId: first.value.reservationId });
    await client.reserve({ call: TOOL });
  });

  it('returns UNIMPLEMENTED for an unknown method', async () => {
    const { target } = await startWorld(WIDE);
    const client = new Client(target, credentials.createInsecure());
    const code = await new Promise((told) => {
      const pass = (bytes: Buffer): Buffer => bytes;
      client.makeUnaryRequest('/flyball.v1.LimitsService/Drop', pass, pass, Buffer.alloc(0), (error) =>
        told(error?.code),
      );
    });
    client.close();
    expect(code).toBe(status.UNIMPLEMENTED);
  });

  it('closes a connection that sends HTTP/1.1', async () => {
    const { target } = await startWorld(WIDE);
    await expect(fetch(`http://${target}/`)).rejects.toThrow();
  });
});

describe('a sidecar', () => {
  it('serves no gRPC unless --grpc-port or --grpc-socket is set', async () => {
    const governed = await startGoverned({ policies: WIDE });
    expect(governed.sidecar.grpcTarget).toBeUndefined();
    await governed.close();
  });
});
