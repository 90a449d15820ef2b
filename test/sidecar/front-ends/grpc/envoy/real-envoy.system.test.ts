// A real Envoy queries the sidecar, with the configuration of examples/envoy.

import OpenAI from 'openai';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../../../operator/control-world.ts';
import { startControlled } from '../../../control/controlled.ts';
import { policyOf } from '../../../governed.ts';
import { until } from '../../../until.ts';
import { startWorld } from '../world.ts';
import { type Envoy, startEnvoy } from './envoy.ts';

const DENY = 'onLimit: {action: Deny}';
const TOKEN_BUDGET = '{name: tokens, unit: TotalTokens, budget: {limit: 1000, period: Total}}';

async function ask({ url }: Envoy, headers: Record<string, string> = {}, path = '/tool') {
  const response = await fetch(url + path, { headers });
  return {
    status: response.status,
    headers: Object.fromEntries(response.headers),
    body: await response.text(),
  };
}

describe('a real Envoy', () => {
  it("allows calls up to the user's limit, then returns Flyball's denial with its retry delay, headers and body", async () => {
    const { target, decision } = await startWorld(
      policyOf(
        [`{name: calls, unit: Requests, per: [user], rates: [{limit: 2, window: 1h}], ${DENY}}`],
        '  restrictedTools: [shell]\n',
      ),
    );
    const envoy = await startEnvoy(target);
    const ann = { 'x-agent': 'coder', 'x-user': 'ann', 'x-session-id': 's1', 'x-tool': 'search' };
    const first = await ask(envoy, ann);
    expect(first).toMatchObject({ status: 200, headers: { 'x-ratelimit-remaining': '1' } });
    expect(first.headers['x-ratelimit-limit']).toMatch(/^2, 2;w=3600/);
    expect(first.headers.ratelimit).toContain('r=1');
    expect(await decision(first.headers['flyball-decision'] ?? '')).toMatchObject({
      decision: { agent: 'coder', user: 'ann', session: 's1', tool: 'search', upstream: 'tools' },
    });
    await ask(envoy, ann);

    const denied = await ask(envoy, ann);
    expect(denied).toMatchObject({
      status: 429,
      headers: { 'content-type': 'application/problem+json', 'flyball-reason': 'REQUEST_RATE_EXCEEDED' },
    });
    expect(Number(denied.headers['retry-after'])).toBeGreaterThan(1_000);
    expect(JSON.parse(denied.body)).toMatchObject({ flyball: { executed: false } });
    expect((await ask(envoy, { 'x-user': 'bob' })).status).toBe(200);
    expect(await ask(envoy, { 'x-user': 'bob', 'x-tool': 'shell' })).toMatchObject({
      headers: { 'flyball-reason': 'TOOL_RESTRICTED', 'x-should-retry': 'false' },
    });
    expect(envoy.arrived()).toBe(3);
  });

  it('reports tokens after each call until the budget is overdrawn, and the OpenAI SDK does not retry the denial', async () => {
    const { target, remaining, sidecar } = await startWorld(policyOf([TOKEN_BUDGET]));
    const envoy = await startEnvoy(target);
    const defaultHeaders = { 'x-model': 'gpt-5-mini' };
    const client = new OpenAI({ baseURL: `${envoy.url}/v1`, apiKey: 'none', defaultHeaders });
    const chat = () => client.chat.completions.create({ model: 'gpt-5-mini', messages: [] });
    for (const calls of [1, 2]) {
      await chat();
      await until(sidecar.usage, ([row]) => row?.outputTokens === calls * 200);
      if (calls === 1) expect(remaining('tokens')).toBe(400);
    }
    await expect(chat()).rejects.toMatchObject({ status: 429, code: 'insufficient_quota' });
    expect(envoy.arrived()).toBe(2);
    // $0.25 and $2 per million tokens.
    expect(sidecar.usage()).toMatchObject([
      { subject: 'gpt-5-mini', inputTokens: 800, spendMicros: 1_000, refusals: { EXHAUSTED: 1 } },
    ]);
  });

  it("holds a call if the wait fits within Envoy's timeout, and otherwise denies the call immediately", async () => {
    const { target, client, sidecar, metrics } = await startWorld(
      policyOf(['{name: slots, unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 60s}}']),
    );
    const patient = await startEnvoy(target, (text) => text.replace('timeout: 20s', 'timeout: 200s'));
    const hasty = await startEnvoy(target, (text) => text.replace('timeout: 20s', 'timeout: 4s'));
    const { reservationId } = await client.reserve({ call: { kind: 3 } });
    const held = ask(patient);
    await until(metrics, (text) => /^flyball_held_calls 1$/m.test(text));
    expect(await ask(hasty)).toMatchObject({
      status: 429,
      headers: { 'flyball-reason': 'CONCURRENCY_EXCEEDED' },
    });
    await client.settle({ reservationId });
    expect((await held).status).toBe(200);
    expect(sidecar.openCalls).toBe(0);
  });

  it('cannot get a refund with negative hits, or a free call with an invalid agent name', async () => {
    const { target, remaining } = await startWorld(
      policyOf([`{name: calls, unit: Requests, budget: {limit: 10, period: Total}}`]),
    );
    const envoy = await startEnvoy(target, (text) =>
      text
        .replace('failure_mode_deny: true', 'failure_mode_deny: false')
        .replace(
          '- actions: [*agent, *user, *session]',
          '- {actions: [*agent], hits_addend: {number: 5, is_negative_hits: true}}',
        ),
    );
    expect((await ask(envoy, { 'x-agent': 'coder' })).status).toBe(200);
    expect(await ask(envoy, { 'x-agent': 'no name' })).toMatchObject({
      status: 429,
      body: expect.stringContaining('agent must consist of at most 63 letters'),
    });
    expect(remaining('calls')).toBe(9);
  });

  it("shares request and token limits with another sidecar's Envoy, allowing exactly 20 of 60 requests", async () => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const calls = `{name: calls, unit: Requests, match: {upstreams: [tools]}, rates: [{limit: 20, window: 744h}], ${DENY}}`;
    const { address } = await world.start(policyOf([calls, TOKEN_BUDGET]));
    const start = async (pod: string): Promise<Envoy> => {
      const { sidecar } = await startControlled([address], { workload: { pod }, settings: { grpcPort: 0 } });
      return startEnvoy(sidecar.grpcTarget ?? '');
    };
    const [one, two] = [await start('one'), await start('two')];
    const reasonOf = async (envoy: Envoy, path?: string) =>
      (await ask(envoy, {}, path)).headers['flyball-reason'];
    await Promise.all([one, two].flatMap((envoy) => Array.from({ length: 30 }, () => ask(envoy))));
    // If the machine stalls, an owner may reply too late. Until the sidecar returns those units, a denial is not final.
    await until(
      () => Promise.all([ask(one), ask(two)]),
      () => one.arrived() + two.arrived() >= 20,
    );
    for (const envoy of [one, two])
      await until(
        () => reasonOf(envoy),
        (reason) => reason === 'REQUEST_RATE_EXCEEDED',
      );
    expect(one.arrived() + two.arrived()).toBe(20);

    await until(
      () => reasonOf(one, '/v1/chat'),
      (reason) => reason === 'BUDGET_EXHAUSTED',
    );
    expect(await reasonOf(two, '/v1/chat')).toBe('BUDGET_EXHAUSTED');
  });
});
