// Features that the mock lacks: provider-run tools, provider-stored conversations, and quirks of compatible servers.

import { describe, expect, it } from 'vitest';
import { readUsed, untilNothingOpen } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import { ask, type Form, noDeletes, PLAIN, post, STREAMED, startScripted } from './forms.ts';

const SEARCHES =
  '{name: searches, match: {tools: [web_search]}, unit: ToolCalls, budget: {limit: 3, period: Total}}';
const NO_SEARCH = policyOf(
  ['{name: slots, unit: Concurrency, max: 9}'],
  '  restrictedTools: [web_search, "delete_*", "mcp__bank__*"]\n',
);
const SEARCH = { type: 'web_search_20250305', name: 'web_search' };

describe('a provider-side tool', () => {
  it.each<[Form, object, object]>([
    [PLAIN.anthropic, SEARCH, { name: 'delete_file' }],
    [PLAIN.responses, { type: 'web_search_preview' }, { type: 'function', name: 'delete_file' }],
    [PLAIN.gemini, { googleSearch: {} }, { functionDeclarations: [{ name: 'delete_file' }] }],
  ])(
    'is removed from the request if restricted, and reported in a header: $name',
    async (form, search, own) => {
      const governed = await startScripted(NO_SEARCH);
      const response = post(governed, form, { tools: [search, own] });
      expect((await governed.answer({})).tools).toEqual([own]);
      expect((await response).headers.get('flyball-tools-removed')).toBe('web_search');
    },
  );

  it.each<[Form, object]>([
    [PLAIN.anthropic, { tools: [SEARCH], tool_choice: { type: 'tool', name: 'web_search' } }],
    [PLAIN.responses, { tools: [{ type: 'web_search' }], tool_choice: { type: 'web_search_preview' } }],
    [PLAIN.responses, { tools: [{ type: 'web_search' }], tool_choice: 'required' }],
    [PLAIN.chat, { web_search_options: {} }],
    [PLAIN.anthropic, { tools: [SEARCH, { ...SEARCH, name: 'web_search_2' }], tool_choice: { type: 'any' } }],
    [
      PLAIN.responses,
      { tools: [{ type: 'web_search' }, { type: 'mcp', server_label: 'bank' }], tool_choice: 'required' },
    ],
    [
      PLAIN.responses,
      {
        tools: [{ type: 'web_search' }, { type: 'function', name: 'read' }],
        tool_choice: { type: 'allowed_tools', mode: 'required', tools: [{ type: 'web_search' }] },
      },
    ],
  ])('causes a denial if the request forces it: $name', async (form, more) => {
    const governed = await startScripted(NO_SEARCH);
    void governed.answer({});
    const response = await post(governed, form, more);
    expect([response.status, governed.upstream.calls]).toEqual([403, 0]);
    expect(await response.text()).toContain('The request forces the use of this tool');
  });

  it("is removed from a remote MCP server's tool list, and the entire server is removed if a rule matches its prefix", async () => {
    const governed = await startScripted(NO_SEARCH);
    const files = { type: 'mcp', server_label: 'files' };
    const tools = [
      { ...files, allowed_tools: ['read', 'delete_file'] },
      { type: 'mcp', server_label: 'bank' },
    ];
    const [, first] = await Promise.all([ask(governed, PLAIN.responses, { tools }), governed.answer({})]);
    expect(first.tools).toEqual([{ ...files, allowed_tools: ['read'] }]);
    const bank = {
      mcp_servers: [{ name: 'bank' }],
      tools: [{ type: 'mcp_toolset', mcp_server_name: 'bank' }],
    };
    const [, second] = await Promise.all([ask(governed, PLAIN.anthropic, bank), governed.answer({})]);
    expect(second.text).not.toMatch(/"mcp_|"tools"/);
    governed.change(NO_SEARCH.replace(/restrictedTools: .*/, 'restrictedTools: [mcp__bank__*]'));
    const servers = { tools: [{ mcpServers: [{ name: 'bank' }, { name: 'files' }] }] };
    const [, third] = await Promise.all([ask(governed, PLAIN.gemini, servers), governed.answer({})]);
    expect(third.tools).toEqual([{ mcpServers: [{ name: 'files' }] }]);
  });

  it('is removed from the request if enforcing a restriction would require inspecting its arguments', async () => {
    const governed = await startScripted(noDeletes([], '  restrictedActions: [DeleteFiles]\n'));
    const tools = [{ type: 'shell', environment: { type: 'container_auto' } }, { type: 'shell' }];
    const [, sent] = await Promise.all([ask(governed, PLAIN.responses, { tools }), governed.answer({})]);
    expect(sent.tools).toEqual([{ type: 'shell' }]);
  });

  it('counts once per chat completion with search, since that API reports no count', async () => {
    const governed = await startScripted(policyOf([SEARCHES]));
    for (const status of [200, 500, 200])
      await Promise.all([ask(governed, PLAIN.chat, { web_search_options: {} }), governed.answer({}, status)]);
    expect(await readUsed(governed)).toEqual({ searches: 2 });
  });

  it.each<[Form, object, object]>([
    [
      PLAIN.anthropic,
      SEARCH,
      {
        content: [{ type: 'server_tool_use', name: 'web_search' }],
        usage: { server_tool_use: { web_search_requests: 2 } },
      },
    ],
    [
      PLAIN.responses,
      { type: 'web_search' },
      { output: ['a', 'b'].map((id) => ({ id, type: 'web_search_call' })) },
    ],
    [
      PLAIN.gemini,
      { google_search: {} },
      { candidates: [{ groundingMetadata: { webSearchQueries: ['a', 'b'] } }] },
    ],
  ])(
    'is counted as the provider reports, and is removed once its limit is exhausted: $name',
    async (form, search, answer) => {
      const governed = await startScripted(policyOf([SEARCHES]));
      const offered = async () =>
        (await Promise.all([governed.answer(answer), ask(governed, form, { tools: [search] })]))[0].tools;
      await offered();
      expect(await readUsed(governed)).toEqual({ searches: 2 });
      expect([await offered(), await offered()]).toEqual([[search], undefined]);
    },
  );
});

describe('hideRestrictedTools', () => {
  it.each<[Form, (names: string[]) => object[]]>([
    [PLAIN.anthropic, (names) => names.map((name) => ({ name: `mcp__files__${name}` }))],
    [PLAIN.chat, (names) => names.map((name) => ({ type: 'function', function: { name } }))],
    [
      PLAIN.responses,
      (names) => [
        { type: 'namespace', name: 'mcp__files', tools: names.map((name) => ({ type: 'function', name })) },
      ],
    ],
    [PLAIN.gemini, (names) => [{ function_declarations: names.map((name) => ({ name })) }]],
  ])('removes restricted tools from the request: $name', async (form, toTools) => {
    const governed = await startScripted(noDeletes([], '  hideRestrictedTools: true\n'));
    const [, sent] = await Promise.all([
      ask(governed, form, { tools: toTools(['delete_file', 'read']) }),
      governed.answer({}),
    ]);
    expect(sent.tools).toEqual(toTools(['read']));
  });

  const names = ['delete_file', 'delete_row'];
  const functions = names.map((name) => ({ type: 'function', function: { name } }));
  const calling = (config: object) => ({
    tools: [{ functionDeclarations: names.map((name) => ({ name })) }],
    toolConfig: { functionCallingConfig: config },
  });

  it.each<[Form, object, number]>([
    [PLAIN.chat, { tools: functions, tool_choice: 'required' }, 403],
    [PLAIN.chat, { tools: functions, tool_choice: 'auto' }, 200],
    [PLAIN.gemini, calling({ mode: 'ANY' }), 403],
    [PLAIN.gemini, calling({ mode: 'ANY', allowedFunctionNames: names }), 403],
    [PLAIN.gemini, calling({ mode: 'AUTO' }), 200],
  ])('denies a request only if it demands a call and no tool is left: %#', async (form, more, status) => {
    const governed = await startScripted(noDeletes([], '  hideRestrictedTools: true\n'));
    void governed.answer({});
    expect((await post(governed, form, more)).status).toBe(status);
  });
});

const USE = { type: 'tool_use', id: 'toolu_1', name: 'delete_file', input: { path: '§' } };
const CALL = {
  type: 'function_call',
  id: 'fc_1',
  call_id: 'call_1',
  name: 'delete_file',
  arguments: '{"path":"§"}',
};
const READ = { ...CALL, id: 'fc_2', call_id: 'call_2', name: 'read', arguments: '{}' };
const MIXED = { id: 'resp_1', status: 'completed', output: [CALL, READ] };

describe('provider-stored state', () => {
  it('a thread continues from the follow-up response when the agent references the id of the first response', async () => {
    const governed = await startScripted();
    const answer = ask(governed, PLAIN.anthropic, { thread: { type: 'create' } });
    await governed.answer({ id: 'msg_1', content: [USE], stop_reason: 'tool_use' });
    expect(await governed.answer({ id: 'msg_2', content: [], stop_reason: 'end_turn' })).toMatchObject({
      thread: { previous_message_id: 'msg_1' },
      messages: [{ content: [{ tool_use_id: 'toolu_1' }] }],
    });
    const thread = { type: 'continue', previous_message_id: JSON.parse(await answer).id };
    const [, next] = await Promise.all([ask(governed, PLAIN.anthropic, { thread }), governed.answer({})]);
    expect(next.thread.previous_message_id).toBe('msg_2');
  });

  it('the follow-up request sends the error result to the code execution container that made the call', async () => {
    const governed = await startScripted();
    const answer = ask(governed, PLAIN.anthropic);
    await governed.answer({
      content: [USE],
      stop_reason: 'tool_use',
      container: { id: 'c_1', expires_at: '' },
    });
    expect((await governed.answer({ content: [] })).container).toEqual({ id: 'c_1' });
    await answer;
  });

  it("the missing tool result is added to a conversation's requests until the provider accepts it", async () => {
    const governed = await startScripted();
    const send = async (answer: object, status = 200) =>
      (
        await Promise.all([
          governed.answer(answer, status),
          ask(governed, PLAIN.responses, { conversation: 'conv_1' }),
        ])
      )[0].text.includes('call_1');
    expect([await send(MIXED), await send({}, 500), await send({}), await send({})]).toEqual([
      false,
      true,
      true,
      false,
    ]);
  });

  it('a call in a background response counts once when streamed and then fetched', async () => {
    const governed = await startScripted(noDeletes([SEARCHES.replace('web_search', 'read')]));
    await Promise.all([
      ask(governed, STREAMED.responses, { background: true }),
      governed.answer([{ type: 'response.completed', response: MIXED }]),
    ]);
    await Promise.all([fetch(`${governed.openaiBaseUrl}/responses/resp_1`), governed.answer(MIXED)]);
    expect(await readUsed(governed)).toMatchObject({ searches: 1 });
  });

  it('the next request continues from the follow-up response, even after the agent fetches the first response', async () => {
    const governed = await startScripted();
    const first = { ...MIXED, output: [CALL] };
    const second = { ...MIXED, id: 'resp_2', output: [READ] };
    await Promise.all([ask(governed, PLAIN.responses), governed.answer(first), governed.answer(second)]);
    await Promise.all([fetch(`${governed.openaiBaseUrl}/responses/resp_1`), governed.answer(first)]);
    const [, next] = await Promise.all([
      ask(governed, PLAIN.responses, { previous_response_id: 'resp_1' }),
      governed.answer({}),
    ]);
    expect(next.previous_response_id).toBe('resp_2');
  });

  it('a fetched response omits restricted calls, and its other calls count once', async () => {
    const governed = await startScripted(noDeletes([SEARCHES.replace('web_search', 'read')]));
    for (let poll = 0; poll < 2; poll++) {
      const [response] = await Promise.all([
        fetch(`${governed.openaiBaseUrl}/responses/resp_1`),
        governed.answer(MIXED),
      ]);
      expect(await response.json()).toMatchObject({ output: [{ type: 'message' }, READ] });
    }
    expect(await readUsed(governed)).toMatchObject({ searches: 1 });
  });
});

describe('a restricted tool call', () => {
  const delta = (fields: object, index = 0) => ({ choices: [{ index, delta: fields }] });
  const named = (name: string, args: string) => ({
    tool_calls: [{ index: 0, function: { name, arguments: args } }],
  });

  it.each<[string, Form, object[]]>([
    ['in message_start', STREAMED.anthropic, [{ type: 'message_start', message: { content: [USE] } }]],
    [
      'in a block that never ends',
      STREAMED.anthropic,
      [{ type: 'content_block_start', index: 0, content_block: USE }],
    ],
    [
      'with its name in pieces',
      STREAMED.chat,
      [delta(named('del', '')), delta(named('ete_file', CALL.arguments))],
    ],
    [
      "under another call's index",
      STREAMED.chat,
      [delta(named('read', '{}')), delta(named('delete_file', CALL.arguments))],
    ],
    ['in a second choice', STREAMED.chat, [delta(named('delete_file', CALL.arguments), 1)]],
    ['as a function_call', STREAMED.chat, [delta({ function_call: CALL })]],
    ['only in the last event', STREAMED.responses, [{ type: 'response.completed', response: MIXED }]],
    [
      'in items without indexes',
      STREAMED.responses,
      [READ, CALL].map((item) => ({ type: 'response.output_item.done', item })),
    ],
  ])('is withheld while unknown events are forwarded: %s', async (_name, form, events) => {
    const governed = await startScripted();
    const [answer] = await Promise.all([
      ask(governed, form),
      governed.answer([...events, { type: 'new', x: 1 }]),
    ]);
    expect(answer).toContain('[The tool delete_file was not run');
    expect(answer).toContain('data: {"type":"new","x":1}\n\n');
    expect(answer).not.toContain('§');
  });

  it('is withheld even if its type is written with an escape', async () => {
    const governed = await startScripted();
    void governed.answer(JSON.stringify({ content: [USE] }).replace('tool_use', 'tool\\u005fuse'));
    expect(await ask(governed, PLAIN.anthropic)).not.toContain('§');
  });

  it('is withheld without rounding a large number in another call', async () => {
    const governed = await startScripted();
    const other = '{"type":"tool_use","id":"toolu_2","name":"read","input":{"id":1234567890123456789}}';
    const [answer] = await Promise.all([
      ask(governed, PLAIN.anthropic),
      governed.answer(`{"content":[${JSON.stringify(USE)},${other}]}`),
    ]);
    expect(answer).toContain(other);
  });

  it('is withheld, and the turn ends cleanly, if the follow-up request fails', async () => {
    const governed = await startScripted();
    const answer = ask(governed, PLAIN.anthropic);
    await governed.answer({ content: [USE], stop_reason: 'tool_use' });
    await governed.answer({ type: 'error' }, 529);
    expect(JSON.parse(await answer)).toMatchObject({ content: [{ type: 'text' }], stop_reason: 'end_turn' });
  });

  it('is withheld along with the entire response if only a lenient parser accepts the JSON', async () => {
    const governed = await startScripted();
    const [response] = await Promise.all([
      post(governed, PLAIN.anthropic),
      governed.answer(`{"x":NaN,"content":[${JSON.stringify(USE)}]}`),
    ]);
    expect(response.status).toBe(502);
    expect(await response.text()).toContain('cannot be checked for tool calls: it is not valid JSON');
    await untilNothingOpen(governed);
  });
});
