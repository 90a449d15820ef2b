// The output of `flyball import` is valid and enforces the limits of the source configuration.

import { existsSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { importLimits } from '../../../cli/import/command.ts';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import { parsePrices } from '../../../sidecar/protocol/meter/price-file.ts';
import { SAVED_FORMS } from '../../saved-forms.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { startGoverned } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

const OPENCLAW = readFileSync(new URL('openclaw-config.yaml', import.meta.url), 'utf8');
const GATEWAY = readFileSync(new URL('openclaw.json5', import.meta.url), 'utf8');
const LITELLM = readFileSync(new URL('litellm-config.yaml', import.meta.url), 'utf8');

async function imported(text: string | Buffer, flags: readonly string[] = []) {
  const folder = folderOf({ 'config.yaml': text });
  const end = await invoke(importLimits, [folder.pathOf('config.yaml'), ...flags]);
  return { ...end, err: end.err.replaceAll(`${folder.path}/`, '') };
}

async function policiesOf(text: string) {
  const load = parsePolicyFiles([{ name: 'out.yaml', text: (await imported(text)).out }], 'new');
  if (load.kind === 'broken') throw new Error(JSON.stringify(load.problems));
  return load.policies;
}

/** Returns functions that make calls under the imported policies and resolve to the HTTP status. */
async function governedBy(text: string) {
  const governed = await startGoverned({
    policies: (await imported(text)).out,
    upstreams: { tools: '/tools' },
    workload: { agents: undefined },
  });
  onTestFinished(governed.close);
  const post = (path: string, body: object, headers = {}): Promise<number> =>
    readStatus(sendCall(governed.url + path, body, headers));
  return {
    tool: (agent: string, name: string) => post(`/@${agent}/upstream/tools/${name}`, {}),
    chat: (agent: string, body: object, headers = {}) =>
      post(
        `/@${agent}/openai/v1/chat/completions`,
        {
          model: 'gpt-5-mini',
          max_completion_tokens: 8,
          messages: [{ role: 'user', content: 'hi' }],
          ...body,
        },
        headers,
      ),
  };
}

it('OpenClaw sessions keep their own token limits and tool rules, and `default` applies to all others', async () => {
  const { chat, tool } = await governedBy(OPENCLAW);
  const long = { messages: [{ role: 'user', content: 'word '.repeat(6_000) }] };
  const twice = async (agent: string) => [await chat(agent, long), await chat(agent, long)];
  expect(await twice('other')).toEqual([200, 429]);
  expect(await twice('reviewer')).toEqual([200, 200]);
  expect([await tool('reviewer', 'send_email'), await tool('extractor', 'send_email')]).toEqual([403, 200]);
  expect([await tool('extractor', 'delete_file'), await tool('other', 'delete_file')]).toEqual([403, 200]);
});

it("OpenClaw's tool rates apply per agent, and its session limit applies to all agents", async () => {
  const { chat, tool } = await governedBy(
    'rate_limits: {global: {max_parallel_sessions: 2}, sessions: {default: {max_tools_per_hour: 1}}}',
  );
  expect([await tool('a', 'x'), await tool('a', 'x'), await tool('b', 'x')]).toEqual([200, 429, 200]);
  const inSession = (session: string) => chat('a', {}, { 'flyball-session': session });
  expect([await inSession('1'), await inSession('2'), await inSession('3')].at(-1)).toBe(429);
});

it('the limits of LiteLLM deployments are summed and match both the alias and the model name, and a wildcard covers other models', async () => {
  const { chat } = await governedBy(LITELLM);
  const statuses = [];
  for (const model of ['gpt-5-mini', 'gpt-5-mini', 'gpt-5-mini', 'gpt-5-mini', 'gpt-4o', 'gpt-4o'])
    statuses.push(await chat('a', { model }));
  expect(statuses).toEqual([200, 200, 200, 429, 200, 429]);
  const [policy] = await policiesOf(LITELLM);
  expect(policy?.limits.find(({ name }) => name === 'fast-rpm')?.match.models).toEqual([
    'fast',
    'gpt-5-mini',
  ]);
});

it("LiteLLM's end-user budget applies per user, and not to calls without a user", async () => {
  const { chat } = await governedBy('litellm_settings: {max_end_user_budget: 0.001}');
  const spend = (body: object) =>
    chat('a', { max_completion_tokens: 450, ...body }, { 'x-provider-output-tokens': '450' });
  const three = async (body: object) => [await spend(body), await spend(body), await spend(body)];
  expect(await three({ user: 'ann' })).toMatchObject({ 0: 200, 2: 429 });
  expect(await spend({ user: 'bob' })).toBe(200);
  expect(await three({})).toEqual([200, 200, 200]);
});

it('imports limits from every section of a LiteLLM config', async () => {
  const [policy] = await policiesOf(LITELLM);
  const paris = (period: string) => ({ calendar: { period, timeZone: 'Europe/Paris' } });
  const byName = policy?.limits.map(({ name, unit, per, bound }) => [name, { unit, per, ...bound }]);
  expect(Object.fromEntries(byName ?? [])).toMatchObject({
    'all-budget': { per: [], limit: 1e9, ...paris('Month') },
    'all-at-once': { per: [], max: 100 },
    'each-agent-tpm': { per: ['agent'], unit: 'OutputTokens', rates: [{ limit: 20_000 }] },
    'each-agent-at-most-budget': { per: ['agent'], limit: 1e8, calendar: { period: 'Total' } },
    'each-user-budget': { per: ['user'], limit: 1e7, ...paris('Day') },
    'vertex-ai-budget': { rates: [{ limit: 8e7, burst: 2e7, windowMs: 864e6 }] },
    'claude-tpm': { unit: 'TotalTokens', rates: [{ limit: 100_000, windowMs: 60_000 }] },
    'claude-itpm': { unit: 'InputTokens', rates: [{ limit: 30_000 }] },
    'claude-rpd': { unit: 'Requests', limit: 500, calendar: { period: 'Day' } },
    'claude-max-parallel-requests': { max: 4 },
    'claude-budget': { limit: 2.5e6, calendar: { period: 'Week' } },
  });
});

it.each([
  ['model_list: [{model_name: gpt-5-mini, tpm: 30000}]'],
  ['model_list: [{model_name: gpt-5-mini, itpm: 10000, otpm: 2000}]'],
  ['litellm_settings: {max_budget: 5, budget_duration: 10d}'],
  [OPENCLAW],
])('a first call with a long prompt and a web search passes (%#)', async (text) => {
  const { chat } = await governedBy(text);
  const messages = [{ role: 'user', content: 'word '.repeat(8_700) }];
  expect(await chat('a', { messages, max_completion_tokens: 32_000, web_search_options: {} })).toBe(200);
});

it('rates of calls are hard caps, rates of tokens state their maximum, and hourly and daily limits become budgets', async () => {
  const limits = [...(await policiesOf(OPENCLAW)), ...(await policiesOf(LITELLM))].flatMap(
    (each) => each.limits,
  );
  const rates = limits.flatMap(({ unit, bound }) =>
    bound.kind === 'rates' && (unit === 'Requests' || unit === 'ToolCalls') ? bound.rates : [],
  );
  expect(new Set(rates.map(({ strict }) => strict))).toEqual(new Set([true]));
  const [policy] = await policiesOf(
    'rate_limits: {global: {tokens_per_day: 1M, requests_per_hour: 9, tools_per_minute: 0}}',
  );
  expect(policy?.limits.map(({ bound }) => bound)).toMatchObject([
    { limit: 1e6, calendar: { period: 'Day' } },
    { limit: 9, calendar: { period: 'Hour' } },
    { rates: [{ limit: 0 }] },
  ]);
  expect((await imported(OPENCLAW)).out).toMatch(/up to 16,000 tokens within 1m/);
});

it("OpenClaw's tool deny lists are imported by name, group and alias, including per-agent lists", async () => {
  const { tool } = await governedBy(GATEWAY);
  const statuses = (agent: string) =>
    Promise.all(['browser', 'x_search', 'exec', 'write', 'message'].map((name) => tool(agent, name)));
  expect(await statuses('main')).toEqual([403, 403, 403, 200, 200]);
  expect(await statuses('family')).toEqual([403, 403, 403, 403, 200]);
});

it("a wildcard deny list also covers the agent's built-in tools, and a large tool group yields a valid policy", async () => {
  const [policy] = await policiesOf(
    "{tools: {deny: ['*']}, agents: {list: [{id: 'a', tools: {deny: ['group:openclaw']}}]}}",
  );
  expect(policy).toMatchObject({ agentTools: 'All', restrictedTools: ['*'] });
  const tools = policy?.restrictedCalls.flatMap((each) => each.tools);
  expect(['browser', 'pdf', 'exec'].map((name) => tools?.includes(name))).toEqual([true, true, false]);
});

it.each([
  [GATEWAY, 3],
  ['{"agents": {"defaults": {"maxConcurrent": 4}}, "cron": {"maxConcurrentRuns": 2}}', 14],
])("the concurrency limits of OpenClaw's run types are summed into one limit (%#)", async (text, max) => {
  expect(await policiesOf(text)).toMatchObject([{ limits: [{ unit: 'Concurrency', bound: { max } }] }]);
});

it('reports skipped JSON5 settings by line, and other settings by name', async () => {
  const { out, err } = await imported(GATEWAY);
  expect(err.match(/(?<=^config.yaml:)\d+: \S+/gm)).toEqual([
    '7: agents.defaults.subagents.maxSpawnDepth',
    '11: agents.entries.family.tools.allow',
    '20: tools.deny[4]',
    '22: tools.byProvider',
    '24: channels.$include',
  ]);
  expect(err).toContain('other ignored settings: gateway');
  expect(out + err).not.toContain('SECRET');
});

it('imports the limit of an alias that contains a space', async () => {
  const { chat } = await governedBy(
    'model_list: [{model_name: Smart Model, litellm_params: {model: openai/gpt-4o, rpm: 2}}]',
  );
  const call = (model: string) => chat('a', { model });
  expect([await call('Smart Model'), await call('gpt-4o'), await call('Smart Model')]).toEqual([
    200, 200, 429,
  ]);
});

it('trims whitespace from session names and reports any other change to a name', async () => {
  const sessions = [' main ', 'my bot'].map((name) => ({ name, tools_per_day: 1 }));
  const { out } = await imported(JSON.stringify({ rate_limits: { sessions } }));
  expect(out).toContain('agents: [main]');
  expect(out).toContain('becomes the agent my-bot');
});

it.each([
  ['general_settings: {max_budget: 5, budget_duration: 1d}', 5e6, /LiteLLM ignores max_budget/],
  [
    '{general_settings: {max_budget: 5, budget_duration: 1d}, litellm_settings: {max_budget: 7}}',
    7e6,
    /general_settings.max_budget was not imported/,
  ],
])('imports the global max_budget in %j as a single budget', async (text, limit, said) => {
  expect(await policiesOf(text)).toMatchObject([
    { limits: [{ bound: { limit, calendar: { period: 'Day' } } }] },
  ]);
  expect((await imported(text)).out).toMatch(said);
});

const PRICED = `model_list:
- model_name: house
  litellm_params: {model: hosted_vllm/llama, input_cost_per_token: 0.000002, output_cost_per_token: 6e-06, rpm: 1}
  model_info: {input_cost_per_token: 1, cache_read_input_token_cost: 1.5e-8}
- {model_name: prod, litellm_params: {model: azure/prod}, model_info: {base_model: azure/eu/gpt-4o}}
- {model_name: vectors, litellm_params: {model: vectors, input_cost_per_token: 1e-7}, model_info: {mode: embedding}}
`;

it('LiteLLM prices are written to a new price file that extends the built-in table', async () => {
  const path = folderOf().pathOf('prices.json');
  expect((await imported(PRICED, ['--write-prices', path])).err).toContain(`run with --prices ${path}`);
  const text = readFileSync(path, 'utf8');
  const house = { inputPerMTok: '2.00', outputPerMTok: '6.00', cachedInputPerMTok: '0.015' };
  const vectors = { inputPerMTok: '0.10', outputPerMTok: '0' };
  expect(JSON.parse(text)).toMatchObject({ extends: 'built-in' });
  expect(mapOf(JSON.parse(text)).models).toEqual({ house, llama: house, prod: 'gpt-4o', vectors });
  expect(() => parsePrices(text, path)).not.toThrow();
  const again = await imported(PRICED.replace('6e-06', '7e-06'), ['--write-prices', path]);
  expect(again).toMatchObject({ code: 1, out: '', err: expect.stringContaining('file already exists') });
  expect(readFileSync(path, 'utf8')).toBe(text);
});

it('suggests the flag that writes a price file when none is specified', async () => {
  const { code, err } = await imported(PRICED);
  expect(code).toBe(0);
  expect(err.match(/\w+(?= was not imported: .*--write-prices)/g)).toHaveLength(5);
});

async function importAlias(name: string, models: readonly string[]) {
  const path = folderOf().pathOf('prices.json');
  const model_list = models.map((model) => ({ model_name: name, litellm_params: { model } }));
  const config = JSON.stringify({ model_list, litellm_settings: { max_budget: 5 } });
  const { err } = await imported(config, ['--write-prices', path]);
  return {
    config,
    err,
    prices: existsSync(path) ? mapOf(JSON.parse(readFileSync(path, 'utf8'))).models : undefined,
  };
}

it.each([
  [['anthropic/claude-sonnet-4-6'], 'claude-sonnet-4-6'],
  [['openai/responses/gpt-5'], 'gpt-5'],
  [['gpt-4o-mini', 'azure/gpt-4o', 'ollama/llama3'], 'gpt-4o'],
  [['groq/llama-3.1-8b-instant'], { inputPerMTok: '0.05', outputPerMTok: '0.08' }],
  [['openrouter/z-ai/glm-5.2:free'], { inputPerMTok: '0.00', outputPerMTok: '0.00' }],
  [['ollama_chat/llama3.1:8b'], { inputPerMTok: '0.00', outputPerMTok: '0.00' }],
])('an alias of %j has the price %j', async (models, own) => {
  const { prices, config } = await importAlias('own', models);
  expect(prices).toMatchObject({ own });
  expect((await imported(config)).err).toMatch(/"own".*--write-prices/);
});

it.each([
  ['own', ['azure/prod-7']],
  ['own', ['gpt-4o', 'os.environ/MODEL']],
  ['own', ['ollama/unheard-of:cloud']],
  ['my own', ['gpt-4o']],
  ['gpt-4o', ['ollama/llama3']],
  ['gpt-4o', ['gpt-4o-mini']],
])('the alias "%s" of %j gets no price, and is reported', async (name, models) => {
  expect(await importAlias(name, models)).toMatchObject({
    prices: undefined,
    err: expect.stringContaining(`"${name}"`),
  });
});

const FREE = 'input_cost_per_token: 0, output_cost_per_token: 0';

it.each([
  [`{model_name: a, ${FREE}}, {model_name: a}`, /deployments of a have different prices/],
  [
    `{model_name: "gpt-*", ${FREE}}, {model_name: gpt-4o}`,
    /wildcard would also set the price of other models/,
  ],
  [`{model_name: a b, ${FREE}}`, /for model "a b", names in a price table must not contain spaces/],
  [
    '{model_name: a, input_cost_per_token: 0.000001}',
    /output_cost_per_token are required, and all price fields must be numbers/,
  ],
  ['{model_name: a, input_cost_per_token: 3, output_cost_per_token: 15}', /less than 1 million/],
  [
    '{model_name: a, input_cost_per_token: os.environ/IN, output_cost_per_token: 0}',
    /from an environment variable/,
  ],
  ['{model_name: a, base_model: azure/nothing}', /no price for nothing/],
  ['{model_name: a, input_cost_per_token_above_200k_tokens: 1}', /_above_200k_tokens was not imported/],
])('reports why the prices in %s cannot be imported, and writes no table', async (models, cause) => {
  const path = folderOf().pathOf('prices.json');
  expect((await imported(`model_list: [${models}]`, ['--write-prices', path])).err).toMatch(cause);
  expect(existsSync(path)).toBe(false);
});

it('each unsupported setting is reported with its line number, and no API key is printed', async () => {
  const { code, out, err } = await imported(LITELLM);
  expect(code).toBe(0);
  expect(err.match(/(?<=^config.yaml:)\d+/gm)).toEqual(['5', '12', '13', '18', '30', '38', '39', '40', '42']);
  expect(out + err).not.toContain('SECRET');
  expect((await imported(OPENCLAW)).err).toMatch(
    /^config.yaml:18: \S+max_database_queries_per_minute was not imported/,
  );
});

it.each([
  ['model_list: [\napi_key: "sk-SECRET', /line 2 is not valid YAML or JSON/],
  ['model_list: *sk-SECRET', /an alias/],
  ["{ // mine\n tools: {deny: ['a']}\n token: 'sk-SECRET' }", /line 3 is not valid JSON5/],
  ['{tools: {deny: ["a"]},\n tools: {}}', /line 2 has a duplicate key/],
  [
    '{agents: {defaults: {subagents: {maxConcurrent: 2}}}}',
    /agents.defaults.maxConcurrent .* must be numbers/,
  ],
  ['{tools: {deny: ["$SECRET"]}}', /from an environment variable/],
  ['kind: RateLimitPolicy', /has neither/],
  ['', /has neither/],
  ['litellm_settings: {max_budget: 0}', /treats 0 as no budget/],
  ['litellm_settings: {max_budget: 5, budget_duration: 60d}', /a budget duration must be/],
  ['rate_limits: {global: {tokens_per_minute: 10.000}}', /must be an integer.*did you mean 10000 or 10\?$/m],
  ['rate_limits: {global: {tokens_per_minute: "40,000"}}', /did you mean 40000\?$/m],
  ['litellm_settings: {max_budget: $5.50}', /did you mean 5.5\?$/m],
  ['```yaml\nmodel_list: []\n```\n', /line 1 has a Markdown code fence/],
  ['rate_limits: {global: {tokens_per_minute: -1}}', /must be an integer/],
  ['rate_limits: &a {global: *a}', /no limits that can be imported/],
  ['model_list: [{model_name: a, litellm_params: {model: a, max_budget: 1}}]', /LiteLLM ignores/],
])('reports an error and writes no policy for %j', async (text, cause) => {
  const end = await imported(text);
  expect(end).toMatchObject({ code: 1, out: '', err: expect.stringMatching(cause) });
  expect(end.err).not.toContain('SECRET');
});

it('two sessions are never merged into one agent', async () => {
  const sessions = ['Иван', 'Олег'].map((name, at) => ({ name, max_tokens_per_minute: 700 + at }));
  const { out, err } = await imported(JSON.stringify({ rate_limits: { sessions } }));
  expect(out).toContain('limit: 700');
  expect(out).not.toContain('limit: 701');
  expect(err).toMatch(/sessions\[1\] was not imported: .*another session also maps to the agent "agent"/);
});

it('escapes names in values and comments', async () => {
  const tools = ['no', '010', 'a:b#c', '*_all', 'x"y'];
  const sessions = [
    { name: 'on', restricted_tools: tools },
    { name: 'a"\nspec: {mode: Shadow}', tools_per_day: 1 },
  ];
  const [policy] = await policiesOf(JSON.stringify({ rate_limits: { sessions, 'x\nkind: y': 1 } }));
  expect(policy?.restrictedCalls).toEqual(
    tools.map((tool) => ({ tools: [tool], when: 'call.agent == "on"' })),
  );
  expect(policy).toMatchObject({
    mode: 'Enforce',
    limits: [{ match: { agents: ['a--spec---mode--Shadow-'] } }],
  });
});

it('splits limits across several policies when they do not fit in one', async () => {
  const models = Array.from({ length: 40 }, (_, at) => ({ model_name: `m${at}`, rpm: 1 }));
  const policies = await policiesOf(JSON.stringify({ proxy_config: { model_list: models } }));
  expect(policies.map(({ limits }) => limits.length)).toEqual([32, 8]);
});

it.each(SAVED_FORMS)('produces the same result for a file in %s', async (_, save) => {
  for (const text of ['# YAML\ntools:\n  deny: [a]\n', "// JSON5\n{\n  tools: {deny: ['a']},\n}\n"])
    expect(await imported(save(text))).toEqual({ ...(await imported(text)), code: 0 });
});

const QUICK = 'model_list:\n- model_name: quick\n  litellm_params: {model: openai/gpt-4o-mini, rpm: 77}\n';
const indented = (text: string): string => text.replaceAll(/^(?=.)/gm, '    ');
const configMapOf = (data: object) => ({ apiVersion: 'v1', kind: 'ConfigMap', data });
const CHART_VALUES = { proxy_config: { model_list: [{ model_name: 'quick', rpm: 77 }] } };

it.each([
  ['a ConfigMap with other files', configMapOf({ 'hook.py': 'def f(: {', LOG: 'x', config: QUICK })],
  [
    'a List',
    { apiVersion: 'v1', kind: 'List', items: [{ kind: 'Service' }, configMapOf({ 'c.yml': QUICK })] },
  ],
  ['a Secret', { apiVersion: 'v1', kind: 'Secret', stringData: { 'config.yaml': QUICK } }],
  ['an encoded Secret', { apiVersion: 'v1', kind: 'Secret', data: { 'config.yaml': btoa(QUICK), key: '!' } }],
  ['a HelmRelease', { kind: 'HelmRelease', spec: { values: CHART_VALUES } }],
  ['an Application', { kind: 'Application', spec: { source: { helm: { valuesObject: CHART_VALUES } } } }],
  [
    'an Application with several sources',
    { kind: 'Application', spec: { sources: [{}, { helm: { values: JSON.stringify(CHART_VALUES) } }] } },
  ],
])('imports the configuration inside %s', async (_, object) => {
  expect(await policiesOf(JSON.stringify(object))).toMatchObject([{ limits: [{ name: 'quick-rpm' }] }]);
});

it("imports OpenClaw's JSON5 from a ConfigMap", async () => {
  const wrapped = await policiesOf(JSON.stringify(configMapOf({ 'openclaw.json': GATEWAY })));
  expect(wrapped).toEqual(await policiesOf(GATEWAY));
});

it('reports the lines of a ConfigMap as they are in the manifest', async () => {
  const head = 'kind: Service\n---\nkind: ConfigMap\ndata:\n  config.yaml: ';
  expect((await imported(`${head}|\n${indented(QUICK)}`)).out).toContain('# line 8: model_list[0]');
  expect((await imported(head + JSON.stringify(QUICK))).out).toContain('# line 5: model_list[0]');
  expect(await imported(`${head}|-\n${indented(`${QUICK}model_list: []\n`)}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining('line 9 is not valid YAML'),
  });
});

it('reports a limit as imported in part if it applies to only some names of its model', async () => {
  const { out, err } = await imported(
    `${QUICK}- {model_name: other, litellm_params: {model: openai/gpt-4o-mini}}`,
  );
  expect(out).toContain('limit: 77');
  expect(err).toMatch(/rpm was imported in part: another deployment of gpt-4o-mini .*not imported: 0/s);
});
