// Tests `restrictedActions` with tools that Flyball does not recognize by name.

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
    { input: [{ type: 'configuration_update', tools: { add: [{ definition: FUNCTION }] } }] },
    toItems,
  ],
  [
    PLAIN.responses,
    { input: [{ type: 'additional_tools', tools: [{ type: 'namespace', tools: [FUNCTION] }] }] },
    toItems,
  ],
  [PLAIN.gemini, { tools: [{ functionDeclarations: [{ name, parameters: schema }] }] }, toParts],
  [PLAIN.gemini, { tools: [{ function_declarations: [{ name, parameters_json_schema: schema }] }] }, toParts],
])('a shell tool is recognized by its schema: $name %#', async (form, request, toCall) => {
  const { exchange, warnings } = await startWith(NO_DELETES);
  const run = async (commandLine: string) => (await exchange(form, request, toCall({ commandLine }))).text;
  expect(await run('ls')).toContain('commandLine');
  expect(await run('rm a')).toContain('does not allow deleting files');
  expect(warnings).toEqual([]);
});

it.each<[string, object]>([
  ['a schema of the same length', { tools: [{ name, input_schema: schema }] }],
  ['a tool that a message adds', { messages: [{ role: 'system', content: [addition] }] }],
])('the tool cache does not hide a change to the tools in a request: %s', async (_, change) => {
  const { exchange } = await startWith(NO_DELETES);
  const harmless = {
    tools: [{ name, input_schema: { ...schema, properties: { commentLine: { type: 'string' } } } }],
  };
  const changed = { ...harmless, ...change };
  const isDenied: boolean[] = [];
  for (const request of [harmless, changed, harmless, changed]) {
    const { text } = await exchange(PLAIN.anthropic, request, toBlocks({ commandLine: 'rm a' }));
    isDenied.push(text.includes('does not allow deleting files'));
  }
  expect(isDenied).toEqual([false, true, false, true]);
});

const BOX = { name, description: 'Run a shell command' };
const INPUT = { type: 'object', properties: { input: { type: 'string' } } };

it.each<[Form, object, (args: object) => object]>([
  [PLAIN.anthropic, { ...BOX, input_schema: INPUT }, toBlocks],
  [PLAIN.chat, { type: 'function', function: { ...BOX, parameters: INPUT } }, toChat],
  [PLAIN.responses, { type: 'function', ...BOX, parameters: INPUT }, toItems],
  [PLAIN.gemini, { functionDeclarations: [{ ...BOX, parameters: INPUT }] }, toParts],
])('a shell tool is recognized by its description: $name', async (form, tool, toCall) => {
  const { exchange } = await startWith(NO_DELETES);
  const { text } = await exchange(form, { tools: [tool] }, toCall({ input: 'rm a' }));
  expect(text).toContain('does not allow deleting files');
});

describe.each([
  ['commands', 17, schema],
  ['parameters', 3_000, {}],
])('a schema with too many %s to read whole', (_, length, each) => {
  const filler = Array.from({ length }, (_, at) => [`p${at}`, each]);
  const properties = Object.fromEntries([...filler, ['last', schema]]);

  it('is read as far as a call uses it', async () => {
    const { exchange } = await startWith(NO_DELETES);
    const request = { tools: [{ name, input_schema: { properties } }] };
    const run = async (commandLine: string) =>
      (await exchange(PLAIN.anthropic, request, toBlocks({ last: { commandLine } }))).text;
    expect(await run('rm a')).toContain('does not allow deleting files');
    expect(await run('ls')).toContain('commandLine');
  });

  it('withholds a call in a later request that lacks the schema', async () => {
    const { exchange } = await startWith(NO_DELETES);
    await exchange(PLAIN.responses, { tools: [{ ...FUNCTION, parameters: { properties } }] }, {});
    const { text } = await exchange(PLAIN.responses, {}, toItems({ last: { commandLine: 'rm a' } }));
    expect(text).toContain('was not run');
  });
});

it('a schema applies to later requests until the tool is offered with a different schema', async () => {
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
      { message: expect.stringContaining('recognize none'), name: 'weather, wipe?' },
    ]);
  });

  it('is reported even if an earlier request had recognized tools', async () => {
    const { exchange, warnings } = await startWith(NO_DELETES);
    for (const offered of [[{ name: 'Bash' }], tools])
      await exchange(PLAIN.anthropic, { tools: offered }, {});
    expect(warnings).toMatchObject([{ name: 'weather, wipe?' }]);
  });

  const single = { tools: [{ name, input_schema: { type: 'object' } }] };
  const forced = { ...single, tool_choice: { type: 'tool', name } };

  it.each([
    ['is not called', [single], {}, 0],
    ['is forced, as for structured output', [forced], toBlocks({}), 0],
    ['the model chooses to call', [single], toBlocks({}), 1],
    ['is forced twice in a row', [forced, forced], toBlocks({}), 1],
  ])(
    'is reported with a single tool only if the agent appears to run that tool: a tool that %s',
    async (_, requests, response, count) => {
      const { exchange, warnings } = await startWith(NO_DELETES);
      for (const request of requests) await exchange(PLAIN.anthropic, request, response);
      expect(warnings).toHaveLength(count);
    },
  );

  it.each([
    ['the agent has offered its tools alongside a recognized tool', NO_DELETES, [{ name: 'Bash' }, ...tools]],
    ['no policy restricts actions', ['restrictedTools: [weather]'], tools],
  ])('is not reported if %s', async (_, fields, first) => {
    const { exchange, warnings } = await startWith(fields);
    for (const offered of [first, tools]) await exchange(PLAIN.anthropic, { tools: offered }, {});
    expect(warnings).toEqual([]);
  });
});
