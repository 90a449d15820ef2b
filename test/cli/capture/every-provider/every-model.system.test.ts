// Every model of the most used providers and of every plan, under `flyball run --budget`. Each is reached in three ways:
// by its address in the agent's code, by a base URL variable, and by `--upstream`.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { CATALOG } from '../../../../core/providers/catalog.ts';
import { CATALOG_MODELS, type CatalogModel, PRICED_AT_MS } from '../../../core/prices/catalog-models.ts';
import { expectGolden } from '../../../golden-file.ts';
import { sample } from '../../../sample.ts';
import { folderOf } from '../../../temporary-folder.ts';
import { TOKENS, UNCACHED_HEADER } from './responses.ts';
import { post, type Run, runAll } from './runs.ts';

/** The base URLs at which the built-in providers serve OpenAI's SDK. */
const BUILT_IN_URLS: Readonly<Record<string, string>> = {
  anthropic: 'api.anthropic.com/v1',
  azure: 'acme.openai.azure.com/openai/v1',
  bedrock: 'bedrock-runtime.us-east-1.amazonaws.com/openai/v1',
  gemini: 'generativelanguage.googleapis.com/v1beta/openai',
  groq: 'api.groq.com/openai/v1',
  mistral: 'api.mistral.ai/v1',
  ollama: 'ollama.com/v1',
  openai: 'api.openai.com/v1',
  openrouter: 'openrouter.ai/api/v1',
  vertex: 'aiplatform.googleapis.com/v1/projects/p/locations/global/endpoints/openapi',
  xai: 'api.x.ai/v1',
};

/** Models that are not billed by tokens cannot be called for chat. */
const MODELS = CATALOG_MODELS.filter(({ usd, type }) => usd !== undefined || type === undefined);

/** The built-in providers come first. */
const PROVIDERS = [...new Set([...Object.keys(BUILT_IN_URLS), ...MODELS.map(({ provider }) => provider)])];

const urlOf = (provider: string): string =>
  `https://${BUILT_IN_URLS[provider] ?? CATALOG.find(({ name }) => name === provider)?.urls[0]}`;

/** One run, with the URL that its agent calls for each provider. */
type Plan = Omit<Run, 'requests'> & { readonly endpoints: Readonly<Record<string, string>> };

const chatAt = (toBaseUrl: (provider: string) => string): Plan['endpoints'] =>
  Object.fromEntries(PROVIDERS.map((provider) => [provider, `${toBaseUrl(provider)}/chat/completions`]));

const IN_CODE: Plan = { flags: [], endpoints: chatAt(urlOf) };

const BY_FLAG: Plan = {
  flags: PROVIDERS.flatMap((provider) => ['--upstream', `my-${provider}=openai+${urlOf(provider)}`]),
  endpoints: chatAt((provider) => `$FLYBALL_URL/upstream/my-${provider}`),
};

/** To halve the number of runs, each has one provider in OpenAI's variable and another in Anthropic's. */
const BY_VARIABLE = PROVIDERS.slice(0, Math.ceil(PROVIDERS.length / 2)).map((first, at): Plan => {
  const second = PROVIDERS.at(-1 - at) ?? first;
  return {
    flags: ['--base-urls', at % 2 === 0 ? 'keep' : 'override'],
    env: { OPENAI_BASE_URL: urlOf(first), ANTHROPIC_BASE_URL: urlOf(second).replace(/\/v1$/, '') },
    endpoints: { [first]: '$OPENAI_BASE_URL/chat/completions', [second]: '$ANTHROPIC_BASE_URL/v1/messages' },
  };
});

/** What a call cost in micro-dollars, or its denial. */
type Bill = number | string | undefined;

/** Calls each model once. The mock reports no cost, so every bill comes from Flyball's price lists. */
async function billsOf(plans: readonly Plan[]): Promise<Map<CatalogModel, Bill>> {
  // Some prices depend on the date and the hour.
  const clock = `const now = Date.now, shift = ${PRICED_AT_MS} - now(); Date.now = () => now() + shift;`;
  const folder = folderOf({ 'clock.cjs': clock });
  const log = folder.pathOf('decisions');
  const runs = plans.map(({ flags, env, endpoints }) => {
    const models = MODELS.filter(({ provider }) => provider in endpoints);
    return {
      models,
      flags: ['--budget', '100000', '--state', 'none', '--decision-log', log, ...flags],
      env: { ...env, NODE_OPTIONS: `--require ${folder.pathOf('clock.cjs')}` },
      requests: models.map(({ provider, model }) =>
        post(`${endpoints[provider]}`, { model }, { [UNCACHED_HEADER]: '1' }),
      ),
    };
  });
  const results = (await runAll(runs, PROVIDERS.map(urlOf))).flatMap((run) => run.results);
  const lines: { event: string; id: string; costMicros?: number }[] = readFileSync(log, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const decision = lines.filter(({ event }) => event === 'decision');
  const settle = lines.filter(({ event }) => event === 'settle');
  expect(decision).toHaveLength(results.length);
  const costs = new Map<string | undefined, Bill>(settle.map(({ id, costMicros }) => [id, costMicros]));
  const billAt = (at: number): Bill =>
    results[at]?.startsWith('200')
      ? costs.get(decision[at]?.id)
      : results[at]?.replace(/^403 .*no price is known.*--prices.*/, NAMES_FIX);
  return new Map(runs.flatMap(({ models }) => models).map((model, at) => [model, billAt(at)]));
}

const NAMES_FIX = 'denied, with a hint at --prices';

function isRight({ usd }: CatalogModel, bill: Bill): boolean {
  if (usd === undefined) return typeof bill === 'number' || bill === NAMES_FIX;
  const micros = usd[0] * TOKENS.input + usd[1] * TOKENS.output;
  return typeof bill === 'number' && Math.abs(bill - micros) <= Math.max(1, micros * 0.005);
}

it("serves every model at its source's price in each way, and lists those that no source prices", async () => {
  const halves = [0, 1].map((half) => BY_VARIABLE.filter((_, at) => at % 2 === half));
  const ways = await Promise.all(
    sample([[[IN_CODE]], halves, [[BY_FLAG]]], (_, at) => at === 0).map(async (batches) => {
      const bills = await Promise.all(batches.map(billsOf));
      return new Map(bills.flatMap((batch) => [...batch]));
    }),
  );
  const [inCode] = ways;
  const wrong = MODELS.flatMap((model) => {
    const bills = ways.map((way) => way.get(model));
    return new Set(bills).size === 1 && isRight(model, bills[0]) ? [] : JSON.stringify({ ...model, bills });
  });
  expect(wrong).toEqual([]);
  expect(MODELS.length).toBeGreaterThan(3_000);
  expect(CATALOG.filter(({ name, isSubscription }) => isSubscription && !PROVIDERS.includes(name))).toEqual(
    [],
  );
  const unpriced = MODELS.filter(({ usd }) => usd === undefined).map(
    (each) => `${each.provider} ${each.model}: ${inCode?.get(each) === NAMES_FIX ? NAMES_FIX : 'served'}\n`,
  );
  expectGolden(import.meta.url, 'models-without-price.txt', unpriced.join(''));
}, 600_000);

it("serves and charges calls with the flags that a run's summary suggests", async () => {
  const calls = [
    ['ws-1.xx-new-9.maas.aliyuncs.com/compatible-mode/v1/chat/completions', 'qwen3.7-plus'],
    ['copilot-api.acme.ghe.com/chat/completions', 'gpt-5-mini'],
    ['dbc-1.cloud.databricks.com/serving-endpoints/chat/completions', 'databricks-gpt-5-mini'],
    ['llm.acme.test/v1/chat/completions', 'qwen3.7-plus'],
    ['relay.acme.test/v1/messages', 'glm-5.3'],
  ];
  const requests = calls.map(([url, model]) => post(`https://${url}`, { model }));
  const summaryWith = async (more: readonly string[]) => {
    const flags = ['--budget', '5', '--summary', 'json', ...more];
    const [run] = await runAll(
      [{ requests, flags }],
      requests.map(({ url }) => url),
    );
    return JSON.parse(/\{"exitCode".*/.exec(run?.err ?? '')?.[0] ?? '');
  };
  const hints: { hint: string }[] = (await summaryWith([])).bypasses;
  const { bypasses, usage } = await summaryWith(hints.flatMap(({ hint }) => hint.split(' ').slice(-2)));
  expect(bypasses).toEqual([]);
  expect(usage.flatMap(({ seller }: { seller?: string }) => seller ?? [])).toEqual([
    'github-copilot',
    'databricks',
    'alibaba',
  ]);
  expect(usage).toMatchObject(
    calls.map(() => ({ admitted: 1, spendMicros: expect.toSatisfy((micros) => micros > 0) })),
  );
});

it('marks the spend at a plan as a list-price equivalent if a variable or a flag points at the plan', async () => {
  const [kimi, zai] = ['https://api.kimi.com/coding', urlOf('zai-coding-plan')];
  const requests = [
    post('$ANTHROPIC_BASE_URL/v1/messages', { model: 'k3' }),
    post(`${zai}/chat/completions`, { model: 'glm-5.3' }),
  ];
  const log = folderOf({}).pathOf('decisions');
  const flags = ['--budget', '5', '--decision-log', log, '--upstream', `own=openai+${zai}`];
  const [run] = await runAll([{ requests, flags, env: { ANTHROPIC_BASE_URL: kimi } }], [kimi, zai]);
  expect(run?.err.match(/\S+(?= is a list-price equivalent)/g)).toEqual([
    'kimi-code-plan-cn',
    'zai-coding-plan',
  ]);
  expect(readFileSync(log, 'utf8').match(/"decision".*"subscription":true/g)).toHaveLength(2);
});
