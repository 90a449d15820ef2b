// Tests limits on a request's fallback and helper models, through a real sidecar with test-specific prices.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import Anthropic from '@anthropic-ai/sdk';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { createRequestCost } from '../../../core/call/cost.ts';
import { arriving, planOf, requestOf } from '../../core/action/tool-calls.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { REPEATABLE, startAdmitting } from '../admitting.ts';
import { readGauges, readMetric, readUsed } from '../front-ends/http/books.ts';
import { type Governed, policyOf, startGoverned } from '../governed.ts';
import { post } from '../providers/world.ts';
import { PATIENT, startAsking, startFleet } from './approvals/world.ts';

useVirtualTime();

const MODELS = {
  small: { inputPerMTok: '1', outputPerMTok: '2' },
  large: { inputPerMTok: '10', outputPerMTok: '20' },
  painter: { inputPerMTok: '100', outputPerMTok: '200' },
};
/** The cost of TOKENS in micro-dollars. */
const [SMALL, LARGE] = [1_200, 12_000];
const TOKENS = { input_tokens: 1_000, output_tokens: 100 };

const folder = mkdtempSync(join(tmpdir(), 'flyball-other-models-'));
const prices = join(folder, 'prices.json');
writeFileSync(prices, JSON.stringify({ date: '2026-12-27', models: MODELS }));

let reply: object = {};
const received: Record<string, unknown>[] = [];
const upstream = createServer(async (request, response) => {
  received.push(JSON.parse(await text(request)));
  response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(reply));
}).listen(0, '127.0.0.1');
await once(upstream, 'listening');
// A TCP server's address is always an AddressInfo.
const origin = `http://127.0.0.1:${(upstream.address() as AddressInfo).port}`;

afterAll(() => {
  upstream.close();
  rmSync(folder, { recursive: true });
});

async function start(...limits: string[]): Promise<Governed> {
  received.length = 0;
  const upstreams = new Map(
    ['openai', 'anthropic'].map((api) => [api, Object.assign(new URL(origin), { api })]),
  );
  const governed = await startGoverned({
    policies: policyOf(limits),
    settings: { prices, grace: 0, upstreams },
  });
  onTestFinished(() => governed.close());
  return governed;
}

function budget(name: string, limit: string, more = ''): string {
  return `{name: ${name}, unit: USD, budget: {limit: "${limit}", period: Day}, ${more}}`;
}

const only = (model: string): string => `match: {models: [${model}]}`;
const NO_LARGE = `{name: no-large, ${only('large')}, unit: Requests, budget: {limit: 0, period: Day}}`;
const BUDGETS = [
  budget('all', '9.00'),
  budget('small', '9.00', only('small')),
  budget('large', '9.00', only('large')),
];
const HI = { model: 'small', max_tokens: 100, messages: [{ role: 'user' as const, content: 'hi' }] };
const ADVISOR = { type: 'advisor_20260301', name: 'advisor', model: 'large' } as const;

/** Makes a chat completion call that the model `served` handles, and waits until it is settled. */
async function chat(governed: Governed, fields: object, served = 'small') {
  reply = { model: served, choices: [], usage: { prompt_tokens: 1_000, completion_tokens: 100 } };
  const response = await post(`${governed.url}/openai/v1/chat/completions`, { ...HI, ...fields });
  const body = await response.text();
  await expectSettled(governed);
  return { status: response.status, reason: response.headers.get('flyball-reason'), body };
}

async function expectSettled(governed: Governed): Promise<void> {
  await idle();
  expect((await readGauges(governed))[0]).toBe(0);
}

function claudeAt({ url }: Governed): Anthropic['beta']['messages'] {
  return new Anthropic({ baseURL: `${url}/anthropic`, apiKey: 'k', maxRetries: 0 }).beta.messages;
}

describe('a model that a limit of 0 forbids', () => {
  it('is not run as a fallback, and is named in the denial', async () => {
    const governed = await start(NO_LARGE, '{name: calls, unit: Requests, budget: {limit: 9, period: Day}}');
    const { status, body } = await chat(governed, { models: ['small', 'large'] });
    expect([status, received.length]).toEqual([403, 0]);
    expect(body).toContain('the model \\"large\\", which the request can run as a fallback');
    expect((await readUsed(governed)).calls ?? 0).toBe(0);
    expect((await chat(governed, { models: ['small', 'painter'] })).status).toBe(200);
  });

  it.each([{ tools: [ADVISOR] }, { fallbacks: [{ model: 'large' }] }, { fallbacks: 'default' as const }])(
    "is not run for a request from Anthropic's SDK: %j",
    async (fields) => {
      const call = claudeAt(await start(NO_LARGE)).create({ ...HI, ...fields });
      await expect(call).rejects.toMatchObject({ status: 403 });
      expect(received).toEqual([]);
    },
  );

  it('is not run if the limit selects it by an expression', async () => {
    const governed = await start(budget('no', '0', `match: {when: 'call.model == "large"'}`));
    expect((await chat(governed, { models: ['large'] })).status).toBe(403);
  });
});

describe('the cost of a request with several models', () => {
  it.each([
    ['small', { all: SMALL, small: SMALL, large: 0 }],
    ['large-2026-01-01', { all: LARGE, small: 0, large: LARGE }],
    ['an-alias', { all: SMALL, small: SMALL, large: SMALL }],
  ])('is charged to the limits of the model that ran: %s', async (served, expected) => {
    const governed = await start(...BUDGETS);
    await chat(governed, { models: ['large'] }, served);
    expect(await readUsed(governed)).toEqual(expected);
  });

  it('is divided between a model and its advisor, in limits and in metrics', async () => {
    const governed = await start(...BUDGETS);
    const iterations = [{ type: 'advisor_message', model: 'large', ...TOKENS }];
    reply = { type: 'message', model: 'small', content: [], usage: { ...TOKENS, iterations } };
    await claudeAt(governed).create({ ...HI, tools: [ADVISOR] });
    await expectSettled(governed);
    expect(await readUsed(governed)).toEqual({ all: SMALL + LARGE, small: SMALL, large: LARGE });
    const outputOf = (model: string) =>
      readMetric(governed, 'flyball_tokens_total', { model, direction: 'output' });
    expect([await outputOf('small'), await outputOf('large')]).toEqual([100, 100]);
  });

  it('is charged in full to the limits of a helper model whose usage is not reported', async () => {
    const governed = await start(...BUDGETS);
    await chat(governed, { tools: [{ type: 'openrouter:advisor', parameters: { model: 'large' } }] });
    expect(await readUsed(governed)).toEqual({ all: SMALL, small: SMALL, large: SMALL });
  });

  it('is charged to the limits of the model that a router chose', async () => {
    const governed = await start(...BUDGETS);
    await chat(governed, { preset: 'mine' }, 'large');
    expect((await readUsed(governed)).large).toBe(LARGE);
    await chat(governed, { preset: 'mine' }, 'painter');
    expect((await readUsed(governed)).large).toBe(LARGE);
  });

  it("can exhaust the fallback model's bucket, so that the next request with that fallback is denied", async () => {
    const governed = await start(budget('each', '0.01', 'per: [model]'));
    expect((await chat(governed, { models: ['large'] }, 'large')).status).toBe(200);
    expect((await chat(governed, { models: ['large'] })).reason).toBe('BUDGET_EXHAUSTED');
    expect((await chat(governed, {})).status).toBe(200);
  });
});

describe('a USD limit', () => {
  it('denies a fallback without a price, and names it', async () => {
    const { reason, body } = await chat(await start(budget('all', '9.00')), { models: ['mystery'] });
    expect(reason).toBe('MODEL_WITHOUT_PRICE');
    expect(body).toContain('mystery');
  });

  it('lowers the output cap to fit the most expensive fallback when the limit is strict', async () => {
    const governed = await start(budget('all', '0.10', 'reserve: Strict'));
    await chat(governed, { max_tokens: 20_000 });
    await chat(governed, { max_tokens: 20_000, models: ['large'] });
    const [alone, withFallback] = received.map(({ max_tokens }) => Number(max_tokens));
    expect(alone).toBe(20_000);
    expect(withFallback).toBeGreaterThan(4_500);
    expect(withFallback).toBeLessThan(5_000);
  });

  it('denies a helper model with an unbounded cost when the limit is strict', async () => {
    const governed = await start(budget('all', '9.00', 'reserve: Strict'));
    const tools = [{ type: 'openrouter:subagent', parameters: { model: 'large' } }];
    expect((await chat(governed, { tools })).reason).toBe('COST_NOT_BOUNDED');
  });
});

describe('the limits of a fallback model', () => {
  const ONE_EACH = 'name: each, per: [model], unit: Requests, budget: {limit: 1, period: Day}';
  const send = async ({ openaiBaseUrl }: Pick<Governed, 'openaiBaseUrl'>, fields: object, headers = {}) => {
    const response = await post(`${openaiBaseUrl}/chat/completions`, { ...HI, ...fields }, headers);
    await response.text();
    return response.headers.get('flyball-reason') ?? 'served';
  };

  it('are shared between sidecars, and refunded if the fallback did not run', async () => {
    const [one, two] = (await startFleet(policyOf([`{${ONE_EACH}}`]))).sidecars;
    expect(await send(one, { model: 'gpt-4o-mini', models: ['gpt-4o'], stream: true })).toBe('served');
    await settled();
    expect(await send(two, { model: 'gpt-4o' })).toBe('served');
    expect(await send(one, { model: 'gpt-5', models: ['gpt-4o'] })).toBe('BUDGET_EXHAUSTED');
  });

  it("trigger an approval request for the fallback model's budget", async () => {
    const asking = await startAsking({ policies: policyOf([`{${ONE_EACH}, onLimit: {action: Ask}}`]) });
    await send(asking, { model: 'gpt-4o' });
    const result = send(asking, { model: 'gpt-5', models: ['gpt-4o'] }, PATIENT);
    expect((await asking.person.answerNext(true)).what).toBe('more of the budget each for model gpt-4o');
    expect(await result).toBe('served');
  });

  it('include the limits of a delegating agent that pays for the call', () => {
    const { governor, submit } = startAdmitting(new VirtualClock());
    const match = { agents: ['boss'], models: ['large'] };
    governor.apply(
      planOf({ limits: [{ name: 'one', match, unit: 'Requests', budget: { limit: 1, period: 'Day' } }] }),
    );
    const payer = {
      agent: 'boss',
      agentListed: true,
      user: 'u',
      userVerified: false,
      session: 's',
      podSession: false,
    };
    const call = {
      ...arriving('x'),
      kind: 'LLM',
      model: 'small',
      delegation: { payers: [payer], depth: 1 },
    } as const;
    const request = { ...requestOf(call), ...REPEATABLE, cost: createRequestCost(), hold: { maxHoldMs: 0 } };
    const otherModels = [{ ...request, role: 'fallback', call: { ...call, model: 'large' } } as const];
    const results: string[] = [];
    for (const _ of [1, 2])
      submit([{ ...request, otherModels }], (result) =>
        results.push(result.kind === 'allowed' ? 'allowed' : result.recorded.denial.detail),
      );
    expect(results).toEqual([
      'allowed',
      expect.stringMatching(/"large".*an agent that delegated the work to this one/),
    ]);
  });
});
