import { AnthropicBedrock } from '@anthropic-ai/bedrock-sdk';
import type { ContentBlock, ConverseCommandInput, Message } from '@aws-sdk/client-bedrock-runtime';
import { describe, expect, it } from 'vitest';
import { tools as converseTools } from '../../../../sidecar/protocol/bedrock/converse/tools/dialect.ts';
import { inFrames } from '../../../../sidecar/protocol/bedrock/event-stream/framing.ts';
import { policyOf } from '../../governed.ts';
import { watching } from '../../steps/runaways/loops.ts';
import { askBoto3 } from './boto3.ts';
import { CLAUDE, converse, governBedrock, HELLO, invoke, ROOMY } from './governed-bedrock.ts';
import { ANSWER } from './mock/bedrock.ts';

const RESTRICTED = { policies: policyOf([ROOMY], '  restrictedTools: [delete_file]\n') };
const DELETE = { tool: 'delete_file', id: 'd1', input: { path: 'ledger' } };
const READ = { tool: 'read_file', id: 'r1', input: { path: 'notes' } };
const NOT_RUN = 'The tool delete_file was not run';

const specOf = (name: string) => ({ toolSpec: { name, inputSchema: { json: {} } } });
const ASKING = { ...HELLO, toolConfig: { tools: [specOf('read_file'), specOf('delete_file')] } };

// biome-ignore lint/suspicious/noExplicitAny: the events of any form of answer
type Event = any;

/** Assembles a message from a stream as agents do, or takes it from a plain response. */
function toMessage(events: readonly Event[]): { content: ContentBlock[]; stopReason: string } {
  const [{ output, stopReason }] = events;
  if (output !== undefined) return { content: output.message.content, stopReason };
  const content: Event[] = [];
  for (const { contentBlockStart: start, contentBlockDelta: added } of events) {
    if (start) content[start.contentBlockIndex] = { toolUse: { ...start.start.toolUse, input: {} } };
    if (added?.delta.text) content[added.contentBlockIndex] = added.delta;
  }
  expect(events.flatMap(Object.keys).filter((type) => !type.startsWith('content'))).toEqual([
    'messageStart',
    'messageStop',
    'metadata',
  ]);
  return { content, stopReason: events.at(-2).messageStop.stopReason };
}

describe.each([false, true])('a restricted tool call (stream: %s)', (isStream) => {
  it("is withheld in Converse, and the follow-up request includes the model's reasoning", async () => {
    const { client, mock } = await governBedrock(RESTRICTED);
    mock.script.push([{ reasoning: 'Hm.' }, DELETE]);
    const { content, stopReason } = toMessage(await converse(client(), ASKING, isStream));
    expect([content.slice(1), stopReason]).toEqual([
      [{ text: expect.stringContaining(NOT_RUN) }, { text: ANSWER }],
      'end_turn',
    ]);
    expect(JSON.parse(mock.calls[1]?.body ?? '').messages.slice(1)).toMatchObject([
      {
        content: [
          { reasoningContent: { reasoningText: { text: 'Hm.', signature: 'signed:Hm.' } } },
          { toolUse: { name: 'delete_file', input: DELETE.input } },
        ],
      },
      {
        content: [{ toolResult: { toolUseId: 'd1', content: [{ text: expect.stringContaining(NOT_RUN) }] } }],
      },
    ]);
  });

  it.each([
    ['alongside an allowed call', [[DELETE, READ]], 3],
    ['before a follow-up request', [[DELETE], [READ]], 5],
  ])('is restored in the next Converse request if it was withheld %s', async (_, script, length) => {
    const { client, mock } = await governBedrock(RESTRICTED);
    mock.script.push(...script);
    const { content, stopReason } = toMessage(await converse(client(), ASKING, isStream));
    expect([content.flatMap(({ toolUse }) => toolUse?.name ?? []), stopReason]).toEqual([
      ['read_file'],
      'tool_use',
    ]);
    const messages: Message[] = [
      ...HELLO.messages,
      { role: 'assistant', content },
      { role: 'user', content: [{ toolResult: { toolUseId: 'r1', content: [{ text: 'read' }] } }] },
    ];
    await converse(client(), { ...ASKING, messages }, isStream);
    const sent = mock.calls.at(-1)?.body ?? '';
    expect(JSON.parse(sent).messages).toHaveLength(length);
    expect(sent).toMatch(/"toolUse":\{"toolUseId":"d1".*"toolResult":\{"toolUseId":"d1"/);
  });

  it("is withheld from Anthropic's SDK when Claude is called through invoke", async () => {
    const { endpoint, mock } = await governBedrock(RESTRICTED);
    mock.script.push([DELETE], [READ]);
    const { messages } = new AnthropicBedrock({ baseURL: endpoint });
    const request = { model: CLAUDE, max_tokens: 99, messages: [{ role: 'user' as const, content: 'hi' }] };
    expect(
      await (isStream ? messages.stream(request).finalMessage() : messages.create(request)),
    ).toMatchObject({
      content: [{ text: expect.stringContaining(NOT_RUN) }, { name: 'read_file', input: READ.input }],
      stop_reason: 'tool_use',
    });
  });

  it.each(['us.amazon.nova-pro-v1:0', 'openai.gpt-oss-120b-1:0'])(
    'is withheld when %s is called through invoke',
    async (modelId) => {
      const { client, mock } = await governBedrock(RESTRICTED);
      mock.script.push([DELETE, READ]);
      const text = JSON.stringify(await invoke(client(), { ...ASKING, modelId }, isStream));
      expect([text.includes(NOT_RUN), text.includes('"read_file"'), text.includes('"delete_file"')]).toEqual([
        true,
        true,
        false,
      ]);
    },
  );
});

it('boto3 reads rewritten streams and skips keep-alive frames', async () => {
  const { endpoint, mock } = await governBedrock(RESTRICTED);
  mock.script.push([DELETE, READ], [DELETE, READ]);
  const actions = ['converse_stream', 'invoke_model_with_response_stream'].map(
    (action) => `${action}:${CLAUDE}`,
  );
  const read = { attempts: 1, text: expect.stringMatching(`${NOT_RUN}.*read_file`) };
  mock.firstBytes = Buffer.from(
    inFrames(converseTools, 'typed').createBinaryFraming?.().keepAlive ?? '',
    'latin1',
  );
  expect(await askBoto3(endpoint, actions)).toEqual([read, read]);
});

it('the JavaScript SDKs skip keep-alive frames', async () => {
  const { endpoint, mock, client } = await governBedrock();
  mock.firstBytes = Buffer.from(
    inFrames(converseTools, 'typed').createBinaryFraming?.().keepAlive ?? '',
    'latin1',
  );
  expect(toMessage(await converse(client(), HELLO, true)).content).toEqual([{ text: ANSWER }]);
  const { messages } = new AnthropicBedrock({ baseURL: endpoint });
  expect(await messages.stream({ model: CLAUDE, max_tokens: 9, messages: [] }).finalText()).toBe(ANSWER);
});

/** A conversation in which the model has called `tool` `polls` times, always with the same result. */
function polling(tool: string, polls: number): ConverseCommandInput {
  const turns = Array.from({ length: polls }, (_, at): Message[] => [
    { role: 'assistant', content: [{ toolUse: { toolUseId: `t${at}`, name: tool, input: {} } }] },
    {
      role: 'user',
      content: [{ toolResult: { toolUseId: `t${at}`, content: [{ text: 'still running' }] } }],
    },
  ]);
  return {
    modelId: CLAUDE,
    messages: [...HELLO.messages, ...turns.flat()],
    toolConfig: { tools: [specOf(tool)] },
  };
}

it('hidden tools are removed from the request, which stays valid even if no tool is left', async () => {
  const policies = policyOf([ROOMY], '  restrictedTools: [delete_file]\n  hideRestrictedTools: true\n');
  const { client, mock } = await governBedrock({ policies });
  for (const input of [ASKING, polling('delete_file', 0), polling('delete_file', 1)])
    await converse(client(), input, false);
  expect(mock.calls.map(({ body }) => JSON.parse(body).toolConfig?.tools)).toMatchObject([
    [specOf('read_file')],
    undefined,
    [{ toolSpec: { name: 'no_tools_available' } }],
  ]);
});

it('an agent that loops in the Converse API gets a runaway warning in a format that Bedrock accepts', async () => {
  const { client, mock } = await governBedrock({ policies: watching('Quarantine') });
  for (let polls = 1; polls <= 6; polls++) await converse(client(), polling('process_log', polls), false);
  expect(mock.calls.map(({ body }) => body.includes('returned nothing new (`process_log`'))).toEqual([
    ...[false, false, false, false],
    ...[true, true],
  ]);
});

it("under a tool rule, denies a request with tools if Flyball cannot parse the model's tool calls", async () => {
  const { client, mock } = await governBedrock(RESTRICTED);
  const modelId = 'arn:aws:bedrock:eu-west-1:123456789012:application-inference-profile/abc123';
  await expect(invoke(client(), { ...ASKING, modelId }, false)).rejects.toThrow('tools');
  expect(mock.calls).toEqual([]);
});
