// Gemini's generateContent API on Vertex AI. The SDK's chat keeps the content of each event, but does not join the
// fragments of a call, so this file joins them by `jsonPath`.

import { GoogleGenAI } from '@google/genai';
import {
  type Fields,
  fieldsOf,
  isFields,
  listOf,
  stringOf,
} from '../../../../../examples/provider/fields.ts';
import {
  type ApiRow,
  type HistoryPiece,
  PROMPT,
  replaying,
  toBody,
  toEventStream,
  toResultText,
} from './api-row.ts';
import { type AnswerPart, fragmentsOf, type Style, unknown } from './conversation.ts';

const MODEL = 'gemini-2.5-flash';
const PATH = `/vertex/v1/projects/p/locations/global/publishers/google/models/${MODEL}`;

export const gemini: ApiRow = {
  name: 'Gemini',
  quirks: ['calls in pieces', 'calls in pieces, with ids', 'ids', 'one event'],
  pathOf: ({ isStream }) => `${PATH}:${isStream ? 'streamGenerateContent?alt=sse' : 'generateContent'}`,

  write({ id, parts: given }, style) {
    const parts = given.flatMap((part) => toParts(part, style));
    const toEvent = (own: readonly Fields[], isLast: boolean): Fields => ({
      candidates: [
        {
          content: { role: 'model', parts: own },
          ...(isLast && { finishReason: 'STOP', ...unknown(style, 'end') }),
        },
      ],
      usageMetadata: { promptTokenCount: 9, candidatesTokenCount: 9, totalTokenCount: 18 },
      responseId: id,
      ...unknown(style, 'answer'),
    });
    if (!style.isStream) return toBody(toEvent(parts, true));
    if (style.quirk === 'one event') return toEventStream([toEvent(parts, true)], style);
    return toEventStream(
      [...parts.map((part) => toEvent([part], false)), toEvent([{ text: '' }], true)],
      style,
    );
  },

  read: ({ contents, tools, toolConfig, ...rest }) => ({
    messages: listOf(contents),
    tools: listOf(tools).flatMap(({ functionDeclarations }) => listOf(functionDeclarations)),
    references: toolConfig,
    rest: {
      ...rest,
      ...fieldsOf(fieldsOf(toolConfig).functionCallingConfig),
      allowedFunctionNames: undefined,
    },
  }),

  piecesOf: ({ role, parts }) =>
    listOf(parts)
      .filter(({ text }) => text !== '')
      .map((part) => toPiece(role, part)),

  toRequest: (contents, conversation) => ({
    tools: [
      { functionDeclarations: conversation.tools.map((name) => ({ name, ...unknown(conversation, name) })) },
    ],
    toolConfig: {
      functionCallingConfig: {
        streamFunctionCallArguments: isInPieces(conversation),
        ...(conversation.refers && { mode: 'VALIDATED', allowedFunctionNames: conversation.tools }),
      },
    },
    contents,
  }),

  async assemble(response, { isStream }) {
    const { apiKey, fetch } = replaying(response);
    const httpOptions = { fetch, baseUrl: 'http://127.0.0.1:1' };
    const chat = new GoogleGenAI({ vertexai: true, apiKey, httpOptions }).chats.create({ model: MODEL });
    const asked = { message: PROMPT };
    const events = isStream
      ? await Array.fromAsync(await chat.sendMessageStream(asked))
      : [await chat.sendMessage(asked)];
    const ends = events.flatMap(({ candidates = [], responseId, usageMetadata }) =>
      candidates.flatMap(({ content: _, ...end }) =>
        end.finishReason ? [{ ...end, responseId, usageMetadata }] : [],
      ),
    );
    return { messages: withWholeCalls(listOf(chat.getHistory(true).slice(1))), rest: { ends } };
  },

  asOneText: (text, calls) => [{ role: 'model', parts: [...(text ? [{ text }] : []), ...calls] }],

  toReply(calls, style) {
    const results = calls.map((call) => ({
      functionResponse: { id: call.id, name: call.tool, response: { output: toResultText(call) } },
      ...unknown(style, 'result'),
    }));
    return [
      ...(calls.length > 0 ? [{ role: 'user', parts: results }] : []),
      { role: 'user', parts: [{ text: PROMPT }] },
    ];
  },
};

function isInPieces({ isStream, quirk }: Style): boolean {
  return isStream && quirk?.startsWith('calls in pieces') === true;
}

function toParts(part: AnswerPart, style: Style): Fields[] {
  const more = unknown(style, part.serial);
  if (part.kind !== 'call')
    return (style.isStream ? fragmentsOf(part.text, style) : [part.text]).map((text) => ({
      text,
      ...(part.kind === 'thinking' && { thought: true }),
      ...more,
    }));
  const call = { name: part.tool, ...(style.quirk?.endsWith('ids') && { id: `call_${part.serial}` }) };
  const head = { ...more, ...(part.isFirst && { thoughtSignature: btoa(`signed${part.serial}`) }) };
  if (!isInPieces(style)) return [{ functionCall: { ...call, args: part.args }, ...head }];
  const pieces = Object.entries(part.args).flatMap(([key, value]) =>
    fragmentsOf(value, style).map((stringValue, at, all) => ({
      jsonPath: `$.${key}`,
      stringValue,
      ...(at < all.length - 1 && { willContinue: true }),
    })),
  );
  return [
    { functionCall: { ...call, willContinue: true }, ...head },
    ...pieces.map((piece) => ({ functionCall: { partialArgs: [piece], willContinue: true } })),
    { functionCall: {} },
  ];
}

function withWholeCalls(contents: readonly Fields[]): Fields[] {
  let args: Record<string, string> | undefined;
  const toWhole = (part: Fields): Fields[] => {
    const { willContinue, partialArgs, ...call } = fieldsOf(part.functionCall);
    if (!isFields(part.functionCall) || (args === undefined && !willContinue)) return [part];
    const [isFirst, own] = [args === undefined, args ?? {}];
    for (const { jsonPath, stringValue } of listOf(partialArgs)) {
      const key = stringOf(jsonPath).slice('$.'.length);
      own[key] = (own[key] ?? '') + stringOf(stringValue);
    }
    args = willContinue ? own : undefined;
    return isFirst ? [{ ...part, functionCall: { ...call, args: own } }] : [];
  };
  return contents
    .map((content) => ({ ...content, parts: listOf(content.parts).flatMap(toWhole) }))
    .filter(({ parts }) => parts.length > 0);
}

function toPiece(role: unknown, { text, ...fields }: Fields): HistoryPiece {
  const { id, name: tool, args, response } = fieldsOf(fields.functionCall ?? fields.functionResponse);
  if (fields.functionCall) return { kind: 'call', id, tool, text: JSON.stringify(args), fields };
  if (fields.functionResponse) return { kind: 'result', id, tool, text: JSON.stringify(response), fields };
  if (role === 'user') return { kind: 'prompt', text: stringOf(text), fields };
  return { kind: fields.thought ? 'thinking' : 'text', text: stringOf(text), fields };
}
