// What `flyball import` writes is valid, and limits calls as its source meant.

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { importLimits } from '../../../cli/import/command.ts';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { SAVED_FORMS } from '../../saved-forms.ts';
import { startGoverned } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

const OPENCLAW = readFileSync(new URL('openclaw-config.yaml', import.meta.url), 'utf8');
const LITELLM = readFileSync(new URL('litellm-config.yaml', import.meta.url), 'utf8');

async function imported(text: string | Buffer) {
  const folder = folderOf({ 'config.yaml': text });
  const end = await invoke(importLimits, [folder.pathOf('config.yaml')]);
  return { ...end, err: end.err.replaceAll(`${folder.path}/`, '') };
}

async function policiesOf(text: string) {
  const load = parsePolicyFiles([{ name: 'out.yaml', text: (await imported(text)).out }], 'new');
  if (load.kind === 'broken') throw new Error(JSON.stringify(load.problems));
  return load.policies;
}

/** Calls under the imported policies. Each resolves to its status. */
async function governedBy(text: string) {
  const governed = await startGoverned({
    policies: (await imported(text)).out,
    upstreams: { tools: '/tools' },
    workload: { agents: undefined },
  });
  onTestFinished(governed.close);
  const post = async (path: string, body: object, headers = {}): Promise<number> => {
    const all = { 'content-type': 'application/json', ...headers };
    const response = await fetch(governed.url + path, {
      method: 'POST',
      headers: all,
      body: JSON.stringify(body),
    });
    await response.arrayBuffer();
    return response.status;
  };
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

it("OpenClaw's sessions keep their own tokens and tools, and `default` is for all others", async () => {
  const { chat, tool } = await governedBy(OPENCLAW);
  const long = { messages: [{ role: 'user', content: 'word '.repeat(6_000) }] };
  const twice = async (agent: string) => [await chat(agent, long), await chat(agent, long)];
  expect(await twice('other')).toEqual([200, 429]);
  expect(await twice('reviewer')).toEqual([200, 200]);
  expect([await tool('reviewer', 'send_email'), await tool('extractor', 'send_email')]).toEqual([403, 200]);
  expect([await tool('extractor', 'delete_file'), await tool('other', 'delete_file')]).toEqual([403, 200]);
});

it("OpenClaw's rates of tools are for each agent, and its sessions for all", async () => {
  const { chat, tool } = await governedBy(
    'rate_limits: {global: {max_parallel_sessions: 2}, sessions: {default: {max_tools_per_hour: 1}}}',
  );
  expect([await tool('a', 'x'), await tool('a', 'x'), await tool('b', 'x')]).toEqual([200, 429, 200]);
  const inSession = (session: string) => chat('a', {}, { 'flyball-session': session });
  expect([await inSession('1'), await inSession('2'), await inSession('3')].at(-1)).toBe(429);
});

it("LiteLLM's deployments add up under both names, and a wildcard is for other models", async () => {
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

it("LiteLLM's budget for end users is for each user, and not for calls without one", async () => {
  const { chat } = await governedBy('litellm_settings: {max_end_user_budget: 0.001}');
  const spend = (body: object) =>
    chat('a', { max_completion_tokens: 450, ...body }, { 'x-provider-output-tokens': '450' });
  const three = async (body: object) => [await spend(body), await spend(body), await spend(body)];
  expect(await three({ user: 'ann' })).toMatchObject({ 0: 200, 2: 429 });
  expect(await spend({ user: 'bob' })).toBe(200);
  expect(await three({})).toEqual([200, 200, 200]);
});

it('every place of LiteLLM gives its limit', async () => {
  const [policy] = await policiesOf(LITELLM);
  const paris = (period: string) => ({ calendar: { period, timeZone: 'Europe/Paris' } });
  const byName = policy?.limits.map(({ name, unit, per, bound }) => [name, { unit, per, ...bound }]);
  expect(Object.fromEntries(byName ?? [])).toMatchObject({
    'all-budget': { per: [], limit: 1e9, ...paris('Month') },
    'all-at-once': { per: [], max: 100 },
    'each-agent-tpm': { per: ['agent'], unit: 'OutputTokens', rates: [{ limit: 20_000 }] },
    'each-agent-at-most-budget': { per: ['agent'], limit: 1e8, calendar: { period: 'Total' } },
    'each-user-budget': { per: ['user'], limit: 1e7, ...paris('Day') },
    'vertex-ai-budget': { rates: [{ limit: 1e8, windowMs: 864e6 }] },
    'claude-tpm': { unit: 'TotalTokens', rates: [{ limit: 100_000, windowMs: 60_000 }] },
    'claude-itpm': { unit: 'InputTokens', rates: [{ limit: 30_000 }] },
    'claude-rpd': { unit: 'Requests', limit: 500, calendar: { period: 'Day' } },
    'claude-max-parallel-requests': { max: 4 },
    'claude-budget': { limit: 2.5e6, calendar: { period: 'Week' } },
  });
});

it('each setting without a counterpart is named with its line, and no key is printed', async () => {
  const { code, out, err } = await imported(LITELLM);
  expect(code).toBe(0);
  expect(err.match(/(?<=^config.yaml:)\d+/gm)).toEqual(['12', '18', '30', '38', '39', '40', '42']);
  expect(out + err).not.toContain('SECRET');
  expect((await imported(OPENCLAW)).err).toMatch(
    /^config.yaml:18: \S+max_database_queries_per_minute is not imported/,
  );
});

it.each([
  ['model_list: [\napi_key: "sk-SECRET', /line 2 is not valid YAML or JSON/],
  ['model_list: *sk-SECRET', /an alias/],
  ['kind: RateLimitPolicy', /has neither/],
  ['', /has neither/],
  ['litellm_settings: {max_budget: 0}', /0 means that there is no budget/],
  ['litellm_settings: {max_budget: 5, budget_duration: 60d}', /needs a duration/],
  ['rate_limits: {global: {tokens_per_minute: 10.000}}', /no whole number/],
  ['rate_limits: {global: {tokens_per_minute: -1}}', /no whole number/],
  ['rate_limits: &a {global: *a}', /no limit that can be imported/],
  ['model_list: [{model_name: a, litellm_params: {model: a, max_budget: 1}}]', /LiteLLM ignores/],
])('%j gives its cause and no policy', async (text, cause) => {
  const end = await imported(text);
  expect(end).toMatchObject({ code: 1, out: '', err: expect.stringMatching(cause) });
  expect(end.err).not.toContain('SECRET');
});

it('names stay text, in values and in comments', async () => {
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

it('more limits than a policy holds become several policies', async () => {
  const models = Array.from({ length: 40 }, (_, at) => ({ model_name: `m${at}`, rpm: 1 }));
  const policies = await policiesOf(JSON.stringify({ proxy_config: { model_list: models } }));
  expect(policies.map(({ limits }) => limits.length)).toEqual([32, 8]);
});

it.each(SAVED_FORMS)('a file in %s gives the same', async (_, save) => {
  expect(await imported(save(OPENCLAW))).toEqual(await imported(OPENCLAW));
});
