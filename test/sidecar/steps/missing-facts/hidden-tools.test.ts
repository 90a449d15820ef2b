// Tools that the provider runs, and that a request does not list.

import { describe, expect, it } from 'vitest';
import { type Form, PLAIN, post } from '../model-tools/forms.ts';
import { startWith } from '../model-tools/tool-kinds.ts';

const NO_SEARCH = 'restrictedTools: [web_search]';

describe.each<[Form, object, string]>([
  [PLAIN.responses, { prompt: { id: 'pmpt_1' } }, 'stored prompt'],
  [PLAIN.gemini, { cachedContent: 'cachedContents/a' }, 'cached content'],
  [PLAIN.chat, { agent_id: 'ag_1' }, 'stored agent'],
  [PLAIN.chat, { preset: 'research' }, 'preset'],
  [PLAIN.anthropic, { model: '@preset/research' }, 'preset'],
  [PLAIN.responses, { models: ['openai/gpt-4o@preset/research'] }, 'preset'],
])('a request whose tools the provider stores: %#', (form, more, source) => {
  it('is denied under a tool rule, which names the missing fact and its source', async () => {
    const governed = await startWith([NO_SEARCH]);
    const response = await post(governed, form, more);
    expect([response.status, response.headers.get('flyball-reason')]).toEqual([403, 'CALL_NOT_READABLE']);
    expect(await response.text()).toContain(
      `A rule needs the tools that the provider runs. The ${source} may`,
    );
    expect(governed.upstream.calls).toBe(0);
  });

  it.each([
    ['no tool rule', [], undefined],
    [
      "a limit on another agent's tools",
      [],
      '{name: a, match: {agents: [b]}, unit: ToolCalls, rates: [{limit: 1, window: 1s}]}',
    ],
    ["a stop of another agent's tool", ['stops: [{agent: b, tool: web_search}]'], undefined],
  ])('is forwarded under %s', async (_, fields, limit) => {
    const { exchange } = await startWith(fields, limit);
    expect((await exchange(form, more, {})).sent).toMatchObject([more]);
  });
});

it.each<[Form, object]>([
  [PLAIN.chat, { model: 'openai/gpt-4o:online' }],
  [PLAIN.anthropic, { plugins: [{ id: 'web' }] }],
  [PLAIN.responses, { model: 'openai/gpt-4o:online' }],
  [PLAIN.chat, { search_parameters: {} }],
  [PLAIN.chat, { enable_search: true }],
])('an option that turns on a denied web search denies the request: %#', async (form, more) => {
  const response = await post(await startWith([NO_SEARCH]), form, more);
  expect(response.headers.get('flyball-reason')).toBe('TOOL_RESTRICTED');
  expect((await (await startWith(['restrictedTools: [bash]'])).exchange(form, more, {})).sent).toMatchObject([
    more,
  ]);
});

describe('an MCP server that the provider calls', () => {
  const server = { type: 'mcp', server_label: 'files', server_url: 'https://files.test' };
  const toolset = { type: 'mcp_toolset', mcp_server_name: 'files' };
  const mcp_servers = [{ type: 'url', name: 'files', url: 'https://files.test' }];
  const UNLISTED: [Form, object][] = [
    [PLAIN.responses, { tools: [server] }],
    [PLAIN.responses, { tools: [{ ...server, allowed_tools: { read_only: true } }] }],
    [PLAIN.anthropic, { mcp_servers, tools: [{ ...toolset, configs: { read_file: { enabled: true } } }] }],
    [PLAIN.gemini, { tools: [{ mcpServers: [{ name: 'files', url: 'https://files.test' }] }] }],
  ];
  const LISTED: [Form, object][] = [
    [
      PLAIN.responses,
      {
        tools: [{ ...server, allowed_tools: ['read_file'] }],
        tool_choice: { type: 'mcp', server_label: 'files' },
      },
    ],
    [
      PLAIN.anthropic,
      {
        mcp_servers,
        tools: [
          { ...toolset, default_config: { enabled: false }, configs: { read_file: { enabled: true } } },
        ],
      },
    ],
  ];
  const isKept = async (rule: string, requests: [Form, object][]) => {
    const { exchange } = await startWith([rule]);
    const kept: boolean[] = [];
    for (const [form, more] of requests)
      kept.push((await exchange(form, more, {})).sent[0].text.includes('files.test'));
    return new Set(kept);
  };

  it.each([
    'restrictedTools: [delete_*]',
    'restrictedTools: [mcp__files__delete_file]',
    'restrictedActions: [DeleteFiles]',
    'requireApproval: [{tools: ["action:SendMail"]}]',
    'stops: [{tool: delete_file}]',
  ])(
    'is removed unless the request lists its tools, because it may have one that a rule names: %s',
    async (rule) => {
      expect(await isKept(rule, UNLISTED)).toEqual(new Set([false]));
      expect(await isKept(rule, LISTED)).toEqual(new Set([true]));
    },
  );

  it.each(['restrictedTools: [mcp__mail__send]', 'allowedTools: [mcp__files__*]'])(
    'stays under %s',
    async (rule) => {
      expect(await isKept(rule, UNLISTED)).toEqual(new Set([true]));
    },
  );
});

it("forwards the search of Codex's own web tool, which runs no model", async () => {
  const governed = await startWith(['restrictedTools: [delete_file]']);
  const search = { ...PLAIN.responses, path: '/openai/v1/alpha/search' };
  void governed.answer({});
  expect((await post(governed, search)).status).toBe(200);
});
