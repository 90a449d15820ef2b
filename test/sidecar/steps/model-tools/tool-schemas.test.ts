// `restrictedActions` with tools whose names it does not know.

import { describe, expect, it } from 'vitest';
import { type Form, PLAIN } from './forms.ts';
import { startWith, toMessage, toResponse } from './tool-kinds.ts';

const NO_DELETES = ['restrictedActions: [DeleteFiles]'];
const name = 'do_it';
const schema = { type: 'object', properties: { commandLine: { type: 'string' } } };
const FUNCTION = { type: 'function', name, parameters: schema };

const toChat = (args: object, called = name) => ({
  choices: [
    { message: { tool_calls: [{ id: 'a', function: { name: called, arguments: JSON.stringify(args) } }] } },
  ],
});
const toItems = (args: object) => ({
  ...toResponse({ type: 'function_call', call_id: 'a', name, arguments: JSON.stringify(args) }),
  status: 'incomplete',
});
const toBlocks = (input: object) => ({
  ...toMessage({ type: 'tool_use', id: 'a', name, input }),
  stop_reason: null,
});
const toParts = (args: object) => ({
  candidates: [{ content: { parts: [{ functionCall: { name, args } }] } }],
});
const addition = {
  type: 'tool_addition',
  tool: { type: 'tool_definition', definition: { name, input_schema: schema } },
};

it.each<[Form, object, (args: object) => object]>([
  [PLAIN.anthropic, { tools: [{ name, input_schema: schema }] }, toBlocks],
  [PLAIN.anthropic, { messages: [{ role: 'system', content: [addition] }] }, toBlocks],
  [PLAIN.chat, { tools: [{ type: 'function', function: { name, parameters: schema } }] }, toChat],
  [PLAIN.chat, { functions: [{ name, parameters: schema }] }, toChat],
  [PLAIN.responses, { tools: [FUNCTION] }, toItems],
  [
    PLAIN.responses,
    { input: [{ type: 'additional_tools', tools: [{ type: 'namespace', tools: [FUNCTION] }] }] },
    toItems,
  ],
  [PLAIN.gemini, { tools: [{ functionDeclarations: [{ name, parameters: schema }] }] }, toParts],
  [PLAIN.gemini, { tools: [{ function_declarations: [{ name, parameters_json_schema: schema }] }] }, toParts],
])('a shell is recognized by its schema: $name %#', async (form, request, toCall) => {
  const { exchange, warnings } = await startWith(NO_DELETES);
  const run = async (commandLine: string) => (await exchange(form, request, toCall({ commandLine }))).text;
  expect(await run('ls')).toContain('commandLine');
  expect(await run('rm a')).toContain('does not allow deleting files');
  expect(warnings).toEqual([]);
});

it('a schema applies to later requests, until the tool is offered with another', async () => {
  const { exchange } = await startWith(NO_DELETES);
  const run = async (request: object) =>
    (await exchange(PLAIN.responses, request, toItems({ commandLine: 'rm a' }))).text;
  expect(await run({ tools: [FUNCTION] })).toContain('was not run');
  expect(await run({ previous_response_id: 'resp_0' })).toContain('was not run');
  expect(await run({ tools: [{ ...FUNCTION, parameters: {} }] })).toContain('rm a');
});

it("the arguments of Qwen Code's tool_call are read", async () => {
  const { exchange } = await startWith(NO_DELETES);
  const call = toChat({ name: 'monitor', arguments: { command: 'rm a' } }, 'tool_call');
  expect((await exchange(PLAIN.chat, {}, call)).text).toContain('does not allow deleting files');
});

describe('a request in which no tool is recognized', () => {
  const tools = ['weather', 'wipe\u001b'].map((each) => ({ name: each, input_schema: { type: 'object' } }));

  it('is reported once, with the names of its tools', async () => {
    const { exchange, warnings } = await startWith(NO_DELETES);
    for (const request of [{}, { tools }, { tools }]) await exchange(PLAIN.anthropic, request, {});
    expect(warnings).toMatchObject([
      { message: expect.stringContaining('recognizes none'), name: 'weather wipe?' },
    ]);
  });

  it.each([
    ['the agent has offered a recognized tool before', NO_DELETES, [{ name: 'Bash' }]],
    ['no policy restricts actions', ['restrictedTools: [weather]'], tools],
  ])('is not reported if %s', async (_, fields, first) => {
    const { exchange, warnings } = await startWith(fields);
    for (const offered of [first, tools]) await exchange(PLAIN.anthropic, { tools: offered }, {});
    expect(warnings).toEqual([]);
  });
});
