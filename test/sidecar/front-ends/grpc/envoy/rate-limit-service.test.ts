// Calls ShouldRateLimit directly, with requests that would each need a separate Envoy configuration.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { mapOf } from '../../../../../core/common/plain-value.ts';
import {
  RateLimitResponse_Code as Code,
  RateLimitService,
} from '../../../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { ABORTS } from '../../../../storm.ts';
import { temporaryFolder } from '../../../../temporary-folder.ts';
import { idle, useVirtualTime } from '../../../../time/virtual-time.ts';
import { policyOf, startGoverned } from '../../../governed.ts';
import { startWorld, TOOL, type World } from '../world.ts';

useVirtualTime();

const { shouldRateLimit } = RateLimitService.method;

type Descriptor = readonly [entries: Record<string, string>, hits?: number];

function send({ client }: World, given: readonly Descriptor[], hitsAddend = 0) {
  const descriptors = given.map(([entries, hits]) => ({
    entries: Object.entries(entries).map(([key, value]) => ({ key, value })),
    ...(hits !== undefined && { hitsAddend: BigInt(hits) }),
  }));
  return client.send(shouldRateLimit, { descriptors, hitsAddend });
}

/** Sends a request and returns the denial reason, or `OK`. */
async function ask(world: World, given: readonly Descriptor[], hitsAddend = 0): Promise<string | undefined> {
  const { overallCode, statuses, responseHeadersToAdd } = await send(world, given, hitsAddend).response;
  expect(statuses.map(({ code }) => code)).toEqual(given.map(() => overallCode));
  return overallCode === Code.OK
    ? 'OK'
    : responseHeadersToAdd.find(({ key }) => key === 'flyball-reason')?.value;
}

async function usageOf({ url }: World): Promise<unknown> {
  return mapOf(await (await fetch(`${url}/v1/usage`)).json()).usage;
}

const budget = (name: string, unit: string, limit: number, rest = '') =>
  `{name: ${name}, unit: ${unit}, budget: {limit: ${limit}, period: Total}${rest}}`;

const MODEL = { model: 'gpt-5-mini' };

it('denies checks and estimates under a budget whose saved usage is lost', async () => {
  const [policies, state] = [policyOf([budget('all', 'TotalTokens', 100)]), temporaryFolder()];
  await (await startGoverned({ policies, settings: { state } })).close();
  rmSync(join(state, 'use.db'));
  const world = await startWorld(policies, { settings: { state } });
  const reasons = [];
  for (const unit of ['input_tokens', 'total_tokens'])
    for (const hits of [0, 5]) reasons.push(await ask(world, [[{ ...MODEL, unit }, hits]]));
  expect(reasons).toEqual(Array(4).fill('STATE_NOT_SAVED'));
});

describe('ShouldRateLimit', () => {
  it("charges a request's hits once, atomically across limits, for any number of descriptors", async () => {
    const world = await startWorld(
      policyOf([
        budget('all', 'Requests', 100),
        budget('search', 'ToolCalls', 5, ', match: {tools: [search]}'),
      ]),
    );
    expect(await ask(world, [[{ user: 'ann' }], [{ tool: 'search' }]], 3)).toBe('OK');
    expect(await ask(world, [[{ tool: 'search' }, 3]], 1)).toBe('BUDGET_EXHAUSTED');
    expect(await ask(world, [[{ remote_address: '10.0.0.1' }, 7]])).toBe('OK');
    expect([world.remaining('all'), world.remaining('search')]).toEqual([90, 2]);
  });

  it('treats 0 hits as a check that charges nothing, and denies the check once reported usage has exhausted the limit', async () => {
    const world = await startWorld(
      policyOf([budget('tokens', 'TotalTokens', 100), budget('all', 'Requests', 9)]),
    );
    const tokens = (hits: number) => ask(world, [[{ ...MODEL, unit: 'total_tokens' }, hits]]);
    expect([await tokens(0), await tokens(98), await tokens(0)]).toEqual(['OK', 'OK', 'OK']);
    expect(world.remaining('tokens')).toBe(2);
    await tokens(2);
    expect(await tokens(0)).toBe('BUDGET_EXHAUSTED');
    expect(world.remaining('all')).toBe(9);
  });

  it('does not charge the tokens declared for a denied call', async () => {
    const world = await startWorld(policyOf([budget('tokens', 'TotalTokens', 100, ', per: [user]')]));
    const tokens = (user: string, hits: number) =>
      ask(world, [[{ ...MODEL, user, unit: 'total_tokens' }, hits]]);
    expect([await tokens('ann', 60), await tokens('ann', 10), await tokens('bob', 60)]).toEqual([
      'OK',
      'OK',
      'OK',
    ]);
    expect([await tokens('ann', 60), await tokens('ann', 60)]).toEqual([
      'BUDGET_EXHAUSTED',
      'BUDGET_EXHAUSTED',
    ]);
    expect(await tokens('ann', 20)).toBe('OK');
  });

  it.each<[string, Descriptor[], string]>([
    ['a check', [[{ ...MODEL, unit: 'total_tokens' }, 0]], 'total_tokens'],
    ['a request', [[MODEL], [{ unit: 'total_tokens' }, 0]], 'total_tokens'],
    ['an initial token report', [[{ ...MODEL, unit: 'total_tokens' }, 1]], 'total_tokens'],
    ['a request without tokens', [[{ upstream: 'openai' }]], 'output_tokens'],
  ])(
    'charges usage that is reported after %s, even if the usage exceeds the limit',
    async (_, before, unit) => {
      const world = await startWorld(policyOf([budget('tokens', 'TotalTokens', 100)]));
      expect(await ask(world, before)).toBe('OK');
      await ask(world, [[{ ...MODEL, unit }, 150]]);
      expect(await ask(world, [[{ ...MODEL, unit }, 0]])).toBe('BUDGET_EXHAUSTED');
    },
  );

  it('charges the reported usage of all concurrent calls, even beyond the limit', async () => {
    const world = await startWorld(policyOf([budget('tokens', 'TotalTokens', 100)]));
    for (const hits of [0, 0, 0, 80, 80, 80]) await ask(world, [[{ ...MODEL, unit: 'total_tokens' }, hits]]);
    expect(await usageOf(world)).toMatchObject([{ outputTokens: 240 }]);
  });

  it('prices each token type that the descriptors of the agentgateway example report', async () => {
    const example = readFileSync(
      new URL('../../../../../examples/envoy/agentgateway.yaml', import.meta.url),
      'utf8',
    );
    const units = [...example.matchAll(/key: unit, value: '"(\w+)"'.*\n +type: tokens\n +cost: /g)];
    const used: Record<string, number> = {
      input_tokens: 40_000,
      cache_read_tokens: 8_000,
      output_tokens: 500,
    };
    const world = await startWorld(policyOf([budget('usd', 'USD', 1)]));
    for (const hits of [{}, used])
      await ask(
        world,
        units.map(([, unit = '']) => [{ model: 'gpt-5', unit }, hits[unit] ?? 0]),
      );
    expect(await usageOf(world)).toMatchObject([{ spendMicros: 40_000 * 1.25 + 8_000 * 0.125 + 500 * 10 }]);
  });

  it('charges reported dollars and time', async () => {
    const world = await startWorld(policyOf([budget('usd', 'USD', 1), budget('time', 'ComputeSeconds', 1)]));
    const call = (name: Record<string, string>, unit: string) => ask(world, [[name], [{ unit }, 0]]);
    for (const [name, unit, hits] of [
      [MODEL, 'cost_micros', 1_000_000],
      [{ tool: 'build' }, 'compute_ms', 1_000],
    ] as const) {
      expect(await call(name, unit)).toBe('OK');
      await ask(world, [[{ ...name, unit }, hits]]);
      expect(await call(name, unit)).toBe('BUDGET_EXHAUSTED');
    }
  });

  it('denies a model call if a token limit applies but cannot be enforced', async () => {
    const world = await startWorld(policyOf([budget('tokens', 'TotalTokens', 100)]));
    expect(await ask(world, [[MODEL]])).toBe('ROUTE_NOT_METERED');
    world.change(policyOf([budget('tokens', 'TotalTokens', 100, ', reserve: Strict')]));
    const announced = () => ask(world, [[MODEL], [{ unit: 'total_tokens' }, 0]]);
    await idle();
    expect(await announced()).toBe('COST_NOT_BOUNDED');
  });

  it('explains in its denial how a proxy can declare that it reports tokens', async () => {
    const world = await startWorld(policyOf([budget('tokens', 'TotalTokens', 100)]));
    const { rawBody } = await send(world, [[MODEL]]).response;
    expect(Buffer.from(rawBody).toString()).toContain('total_tokens and 0 hits');
  });

  it.each<[string, Descriptor[], string]>([
    ['no descriptor', [], 'descriptors must not be empty'],
    ['two users', [[{ user: 'ann' }], [{ user: 'bob' }]], 'user has conflicting values'],
    ['an unknown unit', [[{ unit: 'tokens' }]], 'unit must be one of requests'],
    ['too many hits', [[{ user: 'ann' }, 2e15]], 'hits_addend must be from 0 to'],
  ])('returns OVER_LIMIT with the cause for %s', async (_, descriptors, cause) => {
    const world = await startWorld(policyOf([budget('all', 'Requests', 1)]));
    const { overallCode, rawBody } = await send(world, descriptors).response;
    expect(overallCode).toBe(Code.OVER_LIMIT);
    expect(Buffer.from(rawBody).toString()).toContain(cause);
    expect(world.remaining('all')).toBe(1);
  });

  it(`leaves no calls held after ${ABORTS} cancelled requests, and denies a held call at shutdown`, async () => {
    const world = await startWorld(
      policyOf(['{name: slots, unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 60s}}']),
    );
    await world.client.reserve({ call: TOOL });
    const held = async (count: number) => {
      await idle();
      expect(await world.metrics()).toContain(`\nflyball_held_calls ${count}\n`);
    };
    for (let round = 0; round < ABORTS / 80; round++) {
      // Node closes a connection after 1,000 resets in a short time.
      const client = world.connect();
      const sent = Array.from({ length: 80 }, () => send({ ...world, client }, [[{ user: 'ann' }]]));
      // Streams of one connection are read in order.
      await client.check({ call: TOOL });
      for (const { cancel } of sent) cancel();
      await Promise.allSettled(sent.map(({ response }) => response));
      client.close();
    }
    await held(0);
    const last = ask(world, [[{ user: 'ann' }]]);
    await held(1);
    const closed = world.sidecar.close();
    expect(await last).toBe('SHUTTING_DOWN');
    world.client.close();
    await closed;
  });
});
