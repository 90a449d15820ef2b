// A real sidecar with an adaptive limit in front of the mock provider.

import { describe, expect, it, onTestFinished } from 'vitest';
import { describeDecision } from '../../../../cli/explain/explain.ts';
import type { Behaviour } from '../../../../examples/provider/behaviour.ts';
import type { LogFields } from '../../../../lib/runtime/log.ts';
import { Outcome } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { SILENT } from '../../../silent-log.ts';
import { call, startControlled } from '../../control/controlled.ts';
import { startWorld, TOOL } from '../../front-ends/grpc/world.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { until } from '../../until.ts';

const LIMIT =
  '{name: calls, match: {upstreams: [openai]}, unit: Requests, rates: [{limit: 1000000, window: 744h}], onLimit: {action: Deny}}';
const NAMES = 'policy="default/test",limit="calls",upstream="openai"';
const PAUSING = { status: 429, headers: { 'retry-after': '30' } };

function adaptiveOf(target = '', more = ''): string {
  return policyOf([LIMIT], `  adaptive: {targets: [{upstreams: [openai], ${target}}], ${more}}\n`);
}

async function start(policies: string, behaviour: Partial<Behaviour>) {
  const lines: [string, LogFields | undefined][] = [];
  const log = { ...SILENT, warn: (message: string, fields?: LogFields) => lines.push([message, fields]) };
  const governed = await startGoverned({ policies, provider: { behaviour }, log });
  onTestFinished(() => governed.close());
  return { ...governed, lines };
}

/** Streams model responses until the limit has shrunk for this cause. */
async function streamUntil(governed: Governed, cause: string): Promise<string> {
  const body = JSON.stringify({ model: 'gpt-4o', stream: true, messages: [{ role: 'user', content: 'Hi' }] });
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
  return until(
    async () => {
      await (await fetch(`${governed.openaiBaseUrl}/chat/completions`, request)).text();
      return governed.metrics();
    },
    (metrics) => metrics.includes(`cause="${cause}"`),
  );
}

describe('a provider that sends Retry-After', () => {
  it('receives no calls during the pause, and the pause is reported to the agent, metrics, the log and flyball explain', async () => {
    const governed = await start(adaptiveOf(), PAUSING);
    expect((await call(governed)).headers.get('flyball-origin')).toBe('upstream');
    const { status, headers, body } = await call(governed);
    expect([status, governed.provider.meter.total().calls]).toEqual([429, 1]);
    expect(body).toContain('test/calls:paused');
    expect(Number(headers.get('retry-after'))).toBeGreaterThan(1);
    const metrics = await governed.metrics();
    expect(metrics).toContain(`flyball_adaptive_limit_ratio{${NAMES},mode="Enforce"} 0`);
    expect(metrics).toContain(`flyball_adaptations_total{${NAMES},cause="paused"} 1`);
    const names = { policy: 'default/test', limit: 'calls', upstream: 'openai' };
    expect(governed.lines).toEqual([
      ['adaptive limit reduced', { ...names, agent: expect.any(String), reason: 'paused' }],
    ]);
    const entry = governed.sidecar.decision(headers.get('flyball-decision') ?? '');
    expect(entry && describeDecision(entry)).toMatch(
      /calls:paused: .* so calls to it are paused\nopenai was unhealthy/,
    );
  });

  it('still receives every call in Shadow mode, where the pause is only reported', async () => {
    const governed = await start(adaptiveOf('', 'mode: Shadow'), PAUSING);
    await call(governed);
    const { headers } = await call(governed);
    expect(governed.provider.meter.total().calls).toBe(2);
    expect(governed.sidecar.decision(headers.get('flyball-decision') ?? '')?.decision.outcome).toBe('shadow');
    expect(governed.lines.map(([message]) => message)).toEqual(['adaptive limit would be reduced']);
  });

  it('receives every call once `adaptive` is removed from the policy', async () => {
    const governed = await start(adaptiveOf(), PAUSING);
    await call(governed);
    governed.change(policyOf([LIMIT]));
    await call(governed);
    await call(governed);
    expect(governed.provider.meter.total().calls).toBe(3);
  });
});

describe("one user's refused call", () => {
  it('pauses that user, and other users neither wait nor see the pause', async () => {
    const governed = await start(adaptiveOf(), {});
    const refused = { 'x-provider-status': '429', 'x-provider-headers': '{"retry-after":"86400"}' };
    await call(governed, { 'flyball-user': 'ann', ...refused });
    expect((await call(governed, { 'flyball-user': 'ann' })).body).toContain('test/calls:paused');
    expect((await call(governed, { 'flyball-user': 'bob' })).status).toBe(200);
    const viewOf = (user: string): string =>
      JSON.stringify(
        governed.sidecar.limits({ agent: undefined, verifiedUser: undefined, user, session: undefined }),
      );
    expect(viewOf('ann')).toContain('calls:paused');
    expect(viewOf('bob')).not.toContain('calls:paused');
  });
});

describe('an exhausted API key', () => {
  it.each(['authorization', 'x-api-key'])(
    'pauses calls only after the provider also rejects the other API key in use (header: %s)',
    async (header) => {
      const governed = await start(adaptiveOf(), {});
      const refused = { 'x-provider-status': '429', 'x-provider-headers': JSON.stringify(PAUSING.headers) };
      await call(governed, { [header]: 'good' });
      await call(governed, { [header]: 'spent', ...refused });
      await call(governed, { [header]: 'good' });
      expect(governed.provider.meter.total().calls).toBe(3);
      await call(governed, { [header]: 'good', ...refused });
      expect((await call(governed, { [header]: 'good' })).body).toContain('test/calls:paused');
    },
  );
});

describe("a model's adaptive limit", () => {
  it('shrinks when the first token misses the latency objective, even if the first stream event arrived in time', async () => {
    const governed = await start(adaptiveOf('latency: {objective: 20ms}'), {
      eventDelayMs: 30,
      outputTokens: 1,
    });
    expect(await streamUntil(governed, 'slow')).toContain(`flyball_adaptations_total{${NAMES},cause="slow"}`);
  });

  it('shrinks when the model reports overload within a stream', async () => {
    const governed = await start(adaptiveOf(), { fault: { kind: 'error', afterEvents: 3 } });
    expect(await streamUntil(governed, 'failing')).toContain(`{${NAMES},cause="failing"}`);
  });
});

describe('the adaptive limit of gRPC calls', () => {
  it('shrinks when calls are settled as failed', async () => {
    const { client, metrics } = await startWorld(adaptiveOf());
    const request = { call: { ...TOOL, upstream: 'openai' } };
    const fail = ({ reservationId }: { readonly reservationId: string }) =>
      client.settle({ reservationId, outcome: Outcome.FAILED });
    const denial = await until(
      () =>
        client.reserve(request).then(
          (reservation) => fail(reservation).then(() => ''),
          (error: unknown) => String(error),
        ),
      (text) => text !== '',
    );
    expect(denial).toContain('test/calls:shrunk');
    expect(await metrics()).toContain(`flyball_adaptations_total{${NAMES},cause="failing"}`);
  });
});

describe('a shared adaptive limit', () => {
  it('throttles calls to a failing provider', async () => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const { address } = await world.start(adaptiveOf());
    const governed = await startControlled([address], { provider: { behaviour: { status: 503 } } });
    const { status } = await until(
      () => call(governed),
      ({ body }) => body.includes('test/calls:shrunk'),
    );
    expect(status).toBe(429);
  });
});
