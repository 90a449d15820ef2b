// Budgets with `cheaperModels`, through real sidecars. The provider reports the requested model, and its meter records
// the cost.

import { gzipSync } from 'node:zlib';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { describe, expect, it, onTestFinished } from 'vitest';
import { describeDecision } from '../../../cli/explain/explain.ts';
import { call, inTurn, say } from '../../../examples/provider/script/script.ts';
import { parseLogLine } from '../../../sidecar/observe/records/log-line.ts';
import { sumUsage } from '../../../sidecar/observe/records/usage-totals.ts';
import { middayZone } from '../../midday-zone.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { sendCall } from '../../send-call.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { startControlled } from '../control/controlled.ts';
import { readMetric, readRecord, readUsed, untilArrived, untilOpen } from '../front-ends/http/books.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../governed.ts';
import { ask as askIn, noDeletes, PLAIN } from './model-tools/forms.ts';

useVirtualTime();

const OPUS = 'claude-opus-4-6';
const SONNET = 'claude-sonnet-4-5';
const HAIKU = 'claude-haiku-4-5';

const entry = (percent: number, replace: string, model: string): string =>
  `{fromSpentPercent: ${percent}, replace: "${replace}", with: ${model}}`;

const LADDER = [entry(30, 'claude-opus-*', SONNET), entry(60, 'claude-*', HAIKU)];

/** A budget of one dollar. */
function budgetOf(entries: readonly string[], more = '', budget = 'period: Total'): string {
  return `{name: all, unit: USD, budget: {limit: "1.00", ${budget}}, cheaperModels: [${entries.join(', ')}], ${more}}`;
}

async function start(limits: readonly string[], more: Partial<GovernedOptions> = {}): Promise<Governed> {
  const governed = await startGoverned({ policies: policyOf(limits), ...more });
  onTestFinished(() => governed.close());
  return governed;
}

const messages = [{ role: 'user' as const, content: 'hello' }];

function post({ url }: Governed, path: string, body: object | Buffer, more = {}): Promise<Response> {
  const headers = {
    'content-type': 'application/json',
    authorization: 'Bearer key',
    'x-api-key': 'key',
    ...more,
  };
  return sendCall(url + path, body, headers);
}

async function ask(governed: Governed, model: string, body = {}, headers = {}): Promise<Response> {
  const whole = { model, max_tokens: 100, messages, ...body };
  await idle();
  return post(governed, '/anthropic/v1/messages', whole, headers);
}

/** The model named in the provider's response, or the status of a denial. */
async function modelOf(asked: Promise<Response>): Promise<string | number> {
  const answer = await asked;
  const { model } = (await answer.json()) as { model: string };
  return answer.ok ? model : answer.status;
}

/** Spends the given cents, plus a few micro-dollars, on a model that no `cheaperModels` entry replaces. */
async function spend(governed: Governed, cents: number): Promise<void> {
  // Use two calls, because the model generates at most 64,000 tokens.
  for (const tokens of [1_000 * cents, 1_000 * cents]) {
    const answer = ask(governed, HAIKU, { max_tokens: tokens }, { 'x-provider-output-tokens': `${tokens}` });
    expect(await modelOf(answer)).toBe(HAIKU);
  }
  await untilOpen(governed, 0);
}

/** A scrape may return slightly stale values. */
async function firstCount(...metric: Parameters<typeof readMetric>): Promise<number> {
  await idle();
  return readMetric(...metric);
}

describe('the official SDKs', () => {
  const entries = [
    entry(10, 'claude-*', HAIKU),
    entry(10, 'gpt-*', 'gpt-5-mini'),
    entry(10, 'gemini-*', 'gemini-4-hydrogen'),
  ];
  const openai = ({ openaiBaseUrl }: Governed) => new OpenAI({ baseURL: openaiBaseUrl, apiKey: 'key' });
  const anthropic = ({ anthropicBaseUrl }: Governed) =>
    new Anthropic({ baseURL: anthropicBaseUrl, apiKey: 'key' });
  const gemini = ({ geminiBaseUrl }: Governed) =>
    new GoogleGenAI({ apiKey: 'key', httpOptions: { baseUrl: geminiBaseUrl } }).models;
  const claude = { model: OPUS, max_tokens: 100, messages };
  const google = { model: 'gemini-4-argon', contents: 'hello' };

  it.each<[string, string, (governed: Governed) => Promise<string | undefined>]>([
    ['messages', HAIKU, async (at) => (await anthropic(at).messages.create(claude)).model],
    [
      'streamed messages',
      HAIKU,
      async (at) => (await anthropic(at).messages.stream(claude).finalMessage()).model,
    ],
    [
      'chat',
      'gpt-5-mini',
      async (at) => (await openai(at).chat.completions.create({ model: 'gpt-5', messages })).model,
    ],
    [
      'streamed chat',
      'gpt-5-mini',
      async (at) =>
        (await openai(at).chat.completions.stream({ model: 'gpt-5', messages }).finalChatCompletion()).model,
    ],
    [
      'responses',
      'gpt-5-mini',
      async (at) => (await openai(at).responses.create({ model: 'gpt-5', input: 'hello' })).model,
    ],
    ['Gemini', 'gemini-4-hydrogen', async (at) => (await gemini(at).generateContent(google)).modelVersion],
    [
      'streamed Gemini',
      'gemini-4-hydrogen',
      async (at) => {
        let model: string | undefined;
        for await (const chunk of await gemini(at).generateContentStream(google)) model = chunk.modelVersion;
        return model;
      },
    ],
  ])(
    'get the cheaper model for %s, and the budget is charged what the provider bills',
    async (_, cheaper, askBySdk) => {
      const governed = await start([budgetOf(entries)]);
      await spend(governed, 10);
      const before = governed.provider.meter.total().costMicros;
      expect(await askBySdk(governed)).toContain(cheaper);
      await untilOpen(governed, 0);
      const { costMicros } = governed.provider.meter.total();
      expect(costMicros).toBeGreaterThan(before);
      expect(await readUsed(governed)).toEqual({ all: costMicros });
    },
  );
});

describe('a call under a budget with cheaper models', () => {
  it('is switched to the model for the highest threshold reached', async () => {
    const governed = await start([budgetOf(LADDER)]);
    const models = [];
    for (const cents of [29, 1, 29, 1]) {
      await spend(governed, cents);
      models.push([await modelOf(ask(governed, OPUS)), await modelOf(ask(governed, SONNET))]);
    }
    expect(models).toEqual([
      [OPUS, SONNET],
      [SONNET, SONNET],
      [SONNET, SONNET],
      [HAIKU, HAIKU],
    ]);
  });

  it("reports the model switch in a header, a metric and the decision's explanation", async () => {
    const governed = await start([budgetOf(LADDER)]);
    expect((await ask(governed, OPUS)).headers.get('flyball-model')).toBeNull();
    await spend(governed, 35);
    const answer = await ask(governed, OPUS);
    expect(answer.headers.get('flyball-model')).toBe(SONNET);
    const record = await readRecord(governed, answer);
    expect(parseLogLine(JSON.stringify(record.decision))).toEqual(record.decision);
    expect(describeDecision(record)).toContain(
      `the call uses ${SONNET} instead of ${OPUS}: 35 % of the budget test/all is spent (cheaperModels, from 30 %)`,
    );
    const labels = { from: OPUS, to: SONNET, limit: 'all', mode: 'Enforce' };
    expect(await firstCount(governed, 'flyball_model_changes_total', labels)).toBe(1);
  });

  it('keeps its model in Shadow mode, and the would-be switch is counted', async () => {
    const governed = await start([budgetOf(LADDER, 'mode: Shadow')]);
    await spend(governed, 35);
    const answer = await ask(governed, OPUS);
    expect([await modelOf(Promise.resolve(answer)), answer.headers.get('flyball-model')]).toEqual([
      OPUS,
      null,
    ]);
    expect(describeDecision(await readRecord(governed, answer))).toContain(
      `would, outside Shadow mode, use ${SONNET}`,
    );
    expect(await firstCount(governed, 'flyball_model_changes_total', { mode: 'Shadow' })).toBe(1);
  });

  it('is not switched because of open reservations, which do not count as spent', async () => {
    const governed = await start([budgetOf(LADDER, 'reserve: Strict')], { settings: { grace: 0 } });
    const open = ask(governed, OPUS, { max_tokens: 30_000 }, { 'x-provider-think-ms': '600000' });
    open.catch(() => undefined);
    await untilArrived(governed, 1);
    expect(await modelOf(ask(governed, OPUS))).toBe(OPUS);
  });

  it('is switched to the most expensive model that fits instead of being denied', async () => {
    const governed = await start([budgetOf(LADDER, 'reserve: Strict')], { settings: { strictCaps: 'keep' } });
    expect(await modelOf(ask(governed, OPUS, { max_tokens: 50_000 }))).toBe(SONNET);
    await spend(governed, 28);
    expect(await modelOf(ask(governed, OPUS, { max_tokens: 50_000 }))).toBe(HAIKU);
    expect(sumUsage(governed.sidecar.usage()).refused).toBe(0);
  });

  it('is switched to a model that fits before any approval is requested', async () => {
    const budget = budgetOf(LADDER, 'reserve: Strict, onLimit: {action: Ask}');
    const governed = await start([budget], { settings: { strictCaps: 'keep' } });
    await spend(governed, 28);
    expect(await modelOf(ask(governed, OPUS, { max_tokens: 35_000 }))).toBe(SONNET);
    expect(await readMetric(governed, 'flyball_approval_requests_total')).toBe(0);
  });

  it('is denied once, when no model fits', async () => {
    const governed = await start([budgetOf(LADDER)]);
    for (const cents of [50, 50]) await spend(governed, cents);
    expect(await modelOf(ask(governed, OPUS))).toBe(429);
    expect(await firstCount(governed, 'flyball_decisions_total', { outcome: 'deny' })).toBe(1);
    expect(await readMetric(governed, 'flyball_model_changes_total')).toBe(0);
  });

  it('keeps its model if another limit denies it', async () => {
    const once = `{name: once, match: {models: [${OPUS}]}, unit: Requests, budget: {limit: 1, period: Total}}`;
    const governed = await start([budgetOf(LADDER), once]);
    expect([await modelOf(ask(governed, OPUS)), await modelOf(ask(governed, OPUS))]).toEqual([OPUS, 429]);
  });

  it("has its cap lowered to the cheaper model's maximum output", async () => {
    const governed = await start([budgetOf([entry(1, '*', HAIKU)])]);
    await spend(governed, 1);
    const answer = await ask(
      governed,
      OPUS,
      { max_tokens: 128_000 },
      { 'x-provider-output-tokens': '70000' },
    );
    expect(await answer.json()).toMatchObject({ model: HAIKU, usage: { output_tokens: 64_000 } });
  });

  it('is switched even if its body is compressed', async () => {
    const governed = await start([budgetOf(LADDER)]);
    await spend(governed, 30);
    const body = gzipSync(JSON.stringify({ model: OPUS, max_tokens: 100, messages }));
    const answer = post(governed, '/anthropic/v1/messages', body, { 'content-encoding': 'gzip' });
    expect(await modelOf(answer)).toBe(SONNET);
  });
});

it("a call that exceeds the budget's pace is switched to a model that fits, or else denied with PACE_EXCEEDED", async () => {
  const day = `period: Day, timeZone: "${middayZone()}", pace: {headStartPercent: 10}`;
  const governed = await start([budgetOf([entry(90, OPUS, HAIKU)], 'reserve: Strict', day)], {
    settings: { strictCaps: 'keep' },
  });
  expect(await modelOf(ask(governed, OPUS, { max_tokens: 38_000 }))).toBe(HAIKU);
  const answer = await ask(governed, SONNET, { max_tokens: 64_000 });
  expect([answer.status, answer.headers.get('flyball-reason')]).toEqual([429, 'PACE_EXCEEDED']);
  expect(await answer.text()).toContain('This budget is paced');
  expect(describeDecision(await readRecord(governed, answer))).toContain('the budget is not exhausted');
});

describe('a call that would be switched to a cheaper model', () => {
  const limitOf = (model: string, limit: number): string =>
    `{name: other, match: {models: [${model}]}, unit: Requests, budget: {limit: ${limit}, period: Total}}`;

  it.each([
    ['is forbidden', [budgetOf(LADDER), limitOf(SONNET, 0)], {}],
    ['is more expensive', [budgetOf([entry(30, OPUS, 'claude-opus-4-1')])], {}],
    ['has no price', [budgetOf([entry(30, OPUS, 'nobody-knows')])], {}],
    [
      'cannot fit its thinking budget',
      [budgetOf(LADDER)],
      { max_tokens: 90_000, thinking: { budget_tokens: 64_000 } },
    ],
  ])('keeps its model if the cheaper model %s', async (_, limits, body) => {
    const governed = await start(limits);
    await spend(governed, 30);
    expect(await modelOf(ask(governed, OPUS, body))).toBe(OPUS);
  });

  it("keeps its model if the cheaper model's budget is exhausted", async () => {
    const governed = await start([budgetOf(LADDER), limitOf(SONNET, 1)]);
    await spend(governed, 30);
    expect([await modelOf(ask(governed, OPUS)), await modelOf(ask(governed, OPUS))]).toEqual([SONNET, OPUS]);
  });

  it('is denied rather than switched if its requested model is forbidden', async () => {
    const governed = await start([budgetOf(LADDER), limitOf(OPUS, 0)]);
    await spend(governed, 30);
    expect(await modelOf(ask(governed, OPUS))).toBe(403);
  });

  it('keeps its model if its prompt is too long for the cheaper model', async () => {
    const governed = await start([budgetOf([entry(1, '*', HAIKU)]).replace('1.00', '10.00')]);
    await spend(governed, 10);
    const promptOf = (words: number) => ({ messages: [{ role: 'user', content: 'word '.repeat(words) }] });
    expect(await modelOf(ask(governed, OPUS, promptOf(50_000)))).toBe(HAIKU);
    expect(await modelOf(ask(governed, OPUS, promptOf(220_000)))).toBe(OPUS);
  });

  it('keeps its model if it requests a tier that the cheaper model lacks', async () => {
    const governed = await start([budgetOf(LADDER)]);
    await spend(governed, 30);
    expect(await modelOf(ask(governed, 'claude-opus-4-8', { speed: 'fast' }))).toBe('claude-opus-4-8');
  });

  it('keeps its model if it lists fallbacks, which the cheaper model may reject', async () => {
    const governed = await start([budgetOf([entry(1, '*', HAIKU)])]);
    await spend(governed, 1);
    const modelFor = async (fallbacks: unknown): Promise<string | null> =>
      (await ask(governed, OPUS, { fallbacks })).headers.get('flyball-model');
    expect([await modelFor('default'), await modelFor([{ model: 'claude-opus-4-8' }])]).toEqual([
      HAIKU,
      null,
    ]);
  });

  it('keeps its model if it references content that Google has cached for the original model', async () => {
    const governed = await start([budgetOf([entry(1, 'gemini-*', 'gemini-4-hydrogen')])]);
    await spend(governed, 1);
    const modelFor = async (more: object): Promise<string | null> => {
      const body = { contents: [{ role: 'user', parts: [{ text: 'hello' }] }], ...more };
      const path = '/gemini/v1beta/models/gemini-4-argon:generateContent';
      return (await post(governed, path, body, { 'x-goog-api-key': 'key' })).headers.get('flyball-model');
    };
    expect([await modelFor({}), await modelFor({ cachedContent: 'cachedContents/a' })]).toEqual([
      'gemini-4-hydrogen',
      null,
    ]);
  });

  it('keeps its model if it is an embeddings call', async () => {
    const governed = await start([budgetOf([entry(1, 'text-*', 'text-embedding-3-small')])]);
    await spend(governed, 1);
    const body = { model: 'text-embedding-3-large', input: 'hello' };
    expect(await modelOf(post(governed, '/openai/v1/embeddings', body))).toBe(body.model);
  });
});

it.each([
  [
    {
      ...PLAIN.anthropic,
      body: { ...PLAIN.anthropic.body, tools: [{ name: 'ls', input_schema: { type: 'object' } }] },
    },
    'claude-3-haiku',
  ],
  [
    { ...PLAIN.gemini, body: { ...PLAIN.gemini.body, generationConfig: { maxOutputTokens: 60_000 } } },
    'gemini-2.5-flash-lite',
  ],
])('the follow-up to a withheld tool call also uses the cheaper model: $name', async (form, cheaper) => {
  // No call fits the budget with its original model.
  const budget = budgetOf([entry(99, '*', cheaper)], 'reserve: Strict').replace(
    '1.00',
    form.api === 'gemini' ? '0.05' : '0.003',
  );
  const governed = await startGoverned({
    policies: noDeletes([budget], '  hideRestrictedTools: true\n'),
    provider: { script: inTurn([call('delete_file', {})], [say('Done.')]) },
    settings: { strictCaps: 'keep' },
  });
  onTestFinished(() => governed.close());
  const answer = await askIn(governed, form);
  expect(answer).toContain('Done.');
  await untilOpen(governed, 0);
  const [, id = ''] = /, decision (\w+)\)]/.exec(answer) ?? [];
  expect(governed.sidecar.decision(id)?.decision).toMatchObject({ tool: 'delete_file', model: cheaper });
  expect(governed.sidecar.usage()).toContainEqual(expect.objectContaining({ subject: cheaper, admitted: 2 }));
  const sent = JSON.stringify(form.body, null, 1).replace(HAIKU, cheaper);
  expect(String(governed.provider.exchanges[0]?.request)).toBe(sent);
});

describe('under a control plane', () => {
  it.each([
    ['a budget', budgetOf(LADDER)],
    ['a budget with a pace', budgetOf(LADDER, '', 'period: Month, pace: {headStartPercent: 99}')],
  ])("a sidecar's first call accounts for other sidecars' spending under %s", async (_, limit) => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const { address, shares } = await world.start(policyOf([limit]));
    const one = await startControlled([address], { workload: { pod: 'one' } });
    const two = await startControlled([address], { workload: { pod: 'two' } });
    await spend(one, 35);
    await settled();
    expect((await shares()).limits[0]?.usedPercent).toBe(35);
    expect(await modelOf(ask(two, OPUS))).toBe(SONNET);
    await untilOpen(two, 0);
    expect(two.provider.meter.total().calls).toBe(1);
  });
});
