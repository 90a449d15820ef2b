// Bedrock's Converse API. The SDK only parses the stream, and drops unknown fields. Deltas are joined by block index.

import { Readable } from 'node:stream';
import { BedrockRuntimeClient } from '@aws-sdk/client-bedrock-runtime';
import {
  contentText,
  type Fields,
  fieldsOf,
  isFields,
  listOf,
  stringOf,
} from '../../../../../examples/provider/fields.ts';
import { converse as askSdk, CLAUDE, HELLO } from '../../../protocol/bedrock/governed-bedrock.ts';
import { frameOf } from '../../../protocol/bedrock/mock/answers.ts';
import { AGENT_KEYS, REGION } from '../../../protocol/bedrock/mock/signature.ts';
import {
  type ApiRow,
  type AssembledAnswer,
  type HistoryPiece,
  inOrder,
  PROMPT,
  toBody,
  toResultText,
} from './api-row.ts';
import { type AnswerPart, callsOf, fragmentsOf, type Style, unknown } from './conversation.ts';

const POINT = { cachePoint: { type: 'default' } };

export const converse: ApiRow = {
  name: 'Bedrock converse',
  quirks: ['late ends'],
  streamType: 'application/vnd.amazon.eventstream',
  pathOf: ({ isStream }) => `/bedrock/model/${CLAUDE}/converse${isStream ? '-stream' : ''}`,

  write({ parts }, style) {
    const blocks = parts.map((part) => toBlock(part, style));
    const end = { stopReason: callsOf(parts).length > 0 ? 'tool_use' : 'end_turn', ...unknown(style, 'end') };
    const metadata = {
      usage: { inputTokens: 9, outputTokens: 9, totalTokens: 18 },
      metrics: { latencyMs: 9 },
    };
    const message = { role: 'assistant', content: blocks.map(({ whole }) => whole) };
    if (!style.isStream) return toBody({ output: { message }, ...end, ...metadata });
    const frames = blocks.map(({ start, deltas }, contentBlockIndex) => [
      ...(start ? [frameOf('contentBlockStart', { contentBlockIndex, start })] : []),
      ...deltas.map((delta) =>
        frameOf('contentBlockDelta', { contentBlockIndex, delta, ...unknown(style, 'delta') }),
      ),
      frameOf('contentBlockStop', { contentBlockIndex }),
    ]);
    return Buffer.concat([
      frameOf('messageStart', { role: 'assistant', ...unknown(style, 'answer') }),
      ...inOrder(frames, style.quirk === 'late ends'),
      frameOf('messageStop', end),
      frameOf('metadata', metadata),
    ]);
  },

  read: ({ messages, toolConfig, ...rest }) => ({
    messages: listOf(messages),
    tools: listOf(fieldsOf(toolConfig).tools),
    references: [],
    rest,
  }),

  piecesOf: ({ role, content, ...around }) =>
    listOf(content).map((block) => ({ ...toPiece(role, block), around })),

  toRequest: (messages, conversation) => ({
    system: [{ text: 'Be tidy.' }, ...(conversation.markedTool ? [POINT] : [])],
    toolConfig: {
      tools: conversation.tools.flatMap((name) => [
        { toolSpec: { name, inputSchema: { json: { type: 'object' } }, ...unknown(conversation, name) } },
        ...(name === conversation.markedTool ? [POINT] : []),
      ]),
    },
    messages,
  }),

  async assemble(response, { isStream }) {
    const body = Readable.from([Buffer.from(await response.arrayBuffer())]);
    const client = new BedrockRuntimeClient({
      region: REGION,
      endpoint: 'http://127.0.0.1:1',
      credentials: { ...AGENT_KEYS },
      defaultsMode: 'standard',
      requestHandler: { handle: async () => ({ response: { statusCode: 200, headers: {}, body } }) },
    });
    const events = listOf(await askSdk(client, HELLO, isStream));
    if (isStream) return join(events);
    const { output, $metadata: _, ...rest } = events[0] ?? {};
    return { messages: [fieldsOf(fieldsOf(output).message)], rest };
  },

  asOneText: (text, calls) => [{ role: 'assistant', content: [...(text ? [{ text }] : []), ...calls] }],

  toReply(calls, style) {
    const results = calls.map((call) => ({
      toolResult: {
        toolUseId: call.id,
        content: [{ text: toResultText(call) }],
        ...unknown(style, 'result'),
      },
    }));
    return [{ role: 'user', content: [...results, { text: PROMPT }], ...unknown(style, 'reply') }];
  },

  mark: (message) => ({ ...message, content: [...listOf(message.content), POINT] }),
};

function toBlock(part: AnswerPart, style: Style): { whole: Fields; start?: Fields; deltas: Fields[] } {
  if (part.kind === 'call') {
    const toolUse = { toolUseId: `tooluse_${part.serial}`, name: part.tool, ...unknown(style, part.serial) };
    const deltas = fragmentsOf(JSON.stringify(part.args), style).map((input) => ({ toolUse: { input } }));
    return { whole: { toolUse: { ...toolUse, input: part.args } }, start: { toolUse }, deltas };
  }
  const texts = fragmentsOf(part.text, style).map((text) => ({ text }));
  if (part.kind === 'text') return { whole: { text: part.text }, deltas: texts };
  const signature = `signed${part.serial}`;
  return {
    whole: { reasoningContent: { reasoningText: { text: part.text, signature } } },
    deltas: [...texts, { signature }].map((reasoningContent) => ({ reasoningContent })),
  };
}

function join(events: readonly Fields[]): AssembledAnswer {
  const ofBlocks = events.map((event) => event.contentBlockStart ?? event.contentBlockDelta).filter(isFields);
  const blocks = Map.groupBy(ofBlocks, ({ contentBlockIndex }) => contentBlockIndex);
  const content = [...blocks.values()].map((own) => {
    const deltas = own.map(({ delta }) => fieldsOf(delta));
    const joined = (member: string, field: string): string =>
      deltas.map((delta) => stringOf(fieldsOf(delta[member])[field])).join('');
    const { toolUse } = fieldsOf(own[0]?.start);
    if (isFields(toolUse)) return { toolUse: { ...toolUse, input: JSON.parse(joined('toolUse', 'input')) } };
    const [text, signature] = [joined('reasoningContent', 'text'), joined('reasoningContent', 'signature')];
    return text
      ? { reasoningContent: { reasoningText: { text, signature } } }
      : { text: contentText(deltas) };
  });
  const others = events.filter(
    (event) => !Object.keys(event).some((type) => type.startsWith('contentBlock')),
  );
  return { messages: [{ role: 'assistant', content }], rest: { others } };
}

function toPiece(role: unknown, block: Fields): HistoryPiece {
  const { text, toolUse, toolResult, ...fields } = block;
  if (isFields(toolUse)) {
    const { novel: _, ...known } = toolUse;
    return {
      kind: 'call',
      id: known.toolUseId,
      text: JSON.stringify(known.input),
      fields: { ...fields, toolUse: known },
    };
  }
  if (isFields(toolResult))
    return { kind: 'result', id: toolResult.toolUseId, text: contentText(toolResult.content), fields: block };
  if (text === undefined) return { kind: 'thinking', text: '', fields };
  return { kind: role === 'user' ? 'prompt' : 'text', text: stringOf(text), fields };
}
