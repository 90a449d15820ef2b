// Tools that a conversation defines, outside the request's own list.

import { expect, it } from 'vitest';
import { CREATE, connect, DOLLARS, startWorld } from '../../front-ends/websocket/world.ts';
import { policyOf } from '../../governed.ts';
import { ask, type Form, PLAIN, start, startScripted } from './forms.ts';

const POLICY = policyOf(
  [DOLLARS],
  '  restrictedTools: [web_search, drop, "mcp__bank__*"]\n  hideRestrictedTools: true\n',
);
const SEARCH = { type: 'web_search' };
const BANK = { type: 'mcp', server_label: 'bank' };
const FILES = { type: 'mcp', server_label: 'files' };
const READ = { type: 'function', name: 'read' };
const DROP = { type: 'function', name: 'drop' };
const SPACE = { type: 'namespace', name: 'db' };
const QUESTION = { role: 'user', content: 'Hi.' };

const update = (tools: object | undefined, rest = {}) => ({ type: 'configuration_update', tools, ...rest });
const defining = (...tools: object[]) => tools.map((definition) => ({ definition }));
const restoring = (...tools: object[]) => tools.map((reference) => ({ reference }));
const adding = (...tools: object[]) => update({ add: defining(...tools) });
const addition = (definition: object) => ({
  type: 'tool_addition',
  tool: { type: 'tool_definition', definition },
});
const ADD_SEARCH = addition({ type: 'web_search_20250305', name: 'web_search' });

async function forward(form: Form, fields: object) {
  const governed = await startScripted(POLICY);
  const [, request] = await Promise.all([ask(governed, form, fields), governed.answer({})]);
  return request;
}

it.each<[string, object[], object[]]>([
  ['loses its denied tools', [adding(SEARCH, READ, BANK, DROP)], [adding(READ)]],
  ['is dropped if nothing is left', [adding(SEARCH)], []],
  [
    'keeps its other settings',
    [update({ add: defining(SEARCH) }, { reasoning: {} })],
    [update(undefined, { reasoning: {} })],
  ],
  ['still clears the earlier tools', [update({ replace: defining(SEARCH) })], [update({ replace: [] })]],
  [
    'cannot restore a denied provider tool',
    [update({ add: restoring(SEARCH, { ...FILES, name: 'drop' }, READ) })],
    [update({ add: restoring(READ) })],
  ],
  [
    'can disable a denied tool of a stored conversation',
    [update({ remove: [SEARCH] })],
    [update({ remove: [SEARCH] })],
  ],
  [
    'loses its references to removed tools',
    [
      adding(BANK, { ...SPACE, tools: [READ, DROP] }),
      update({ remove: [{ ...BANK, name: 'pay' }, { ...DROP, namespace: 'db' }, SPACE] }),
    ],
    [adding({ ...SPACE, tools: [READ] }), update({ remove: [SPACE] })],
  ],
])('a configuration_update %s', async (_, given, sent) => {
  expect((await forward(PLAIN.responses, { input: [...given, QUESTION] })).input).toEqual([
    ...sent,
    QUESTION,
  ]);
});

it('a configuration_update does not refer to a tool that was removed from the request', async () => {
  const input = [update({ remove: [DROP] }), update({ add: restoring(DROP) }), QUESTION];
  expect(await forward(PLAIN.responses, { tools: [DROP, READ], input })).toMatchObject({
    tools: [READ],
    input: [QUESTION],
  });
});

it('a denied tool does not reach the provider over a WebSocket, even if it is injected', async () => {
  const world = await startWorld({ policies: POLICY });
  const client = await connect(world);
  const input = [adding(SEARCH, READ), QUESTION];
  await client.ask({ ...CREATE, input });
  expect(await client.ask({ type: 'response.inject', input })).toMatchObject({ type: 'error' });
  expect(world.sockets.received.map((text) => JSON.parse(text).input)).toEqual([[adding(READ), QUESTION]]);
});

it.each([
  ['a system message', (content: object[]) => [{ role: 'system', content }]],
  [
    'a compaction block',
    (tool_changes: object[]) => [{ role: 'assistant', content: [{ type: 'compaction', tool_changes }] }],
  ],
])("a denied provider tool is removed from Anthropic's tool additions in %s", async (_, toMessages) => {
  const own = addition({ name: 'read' });
  const bank = addition({ type: 'mcp_toolset', mcp_server_name: 'bank' });
  const removal = { type: 'tool_removal', tool: { type: 'tool_reference', name: 'web_search' } };
  const { messages } = await forward(PLAIN.anthropic, {
    messages: toMessages([ADD_SEARCH, own, bank, removal]),
  });
  expect(messages).toEqual(toMessages([own]));
});

it.each<[boolean, Form, object]>([
  [true, PLAIN.responses, { input: [adding(SEARCH)] }],
  [true, PLAIN.responses, { input: [update({ replace: defining({ type: 'image_generation' }) })] }],
  [true, PLAIN.responses, { input: [{ type: 'additional_tools', tools: [FILES] }] }],
  [true, PLAIN.anthropic, { messages: [{ role: 'system', content: [ADD_SEARCH] }] }],
  [false, PLAIN.responses, { input: [update({ add: defining(READ), remove: [SEARCH] })] }],
])(
  'a strict limit denies a conversation that adds a provider tool: %s (%#)',
  async (isDenied, form, fields) => {
    const governed = await start({ policies: policyOf([DOLLARS.replace('USD', 'USD, reserve: Strict')]) });
    expect((await ask(governed, form, fields)).includes('COST_NOT_BOUNDED')).toBe(isDenied);
  },
);
