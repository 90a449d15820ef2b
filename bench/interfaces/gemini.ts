// Gemini's generateContent, as Gemini CLI sends it. Every event of a stream repeats the usage so far.

import {
  argumentsOf,
  FRESH_TOKENS,
  HISTORY,
  OUTPUT_TOKENS,
  SYSTEM,
  TASK,
  TEXT,
  type TurnApi,
  toolsWith,
  WORDS,
} from '../turn/workload.ts';

const MODEL = 'gemini-2.5-pro';
const SHELL = 'run_shell_command';

type Part = { text?: string; functionCall?: { args: object } };

/** Returns a whole response, or one event of a stream. */
export function toGeminiResponse(part: Part, inputTokens: number, isLast: boolean): object {
  const outputTokens = isLast ? OUTPUT_TOKENS : 1;
  return {
    candidates: [
      { content: { role: 'model', parts: [part] }, index: 0, ...(isLast && { finishReason: 'STOP' }) },
    ],
    usageMetadata: {
      promptTokenCount: inputTokens,
      cachedContentTokenCount: Math.max(0, inputTokens - FRESH_TOKENS),
      candidatesTokenCount: outputTokens,
      totalTokenCount: inputTokens + outputTokens,
    },
    modelVersion: MODEL,
    responseId: 'u1pWaPzXJ8mSmtkP',
  };
}

const toEvent = (response: object): string => `data: ${JSON.stringify(response)}\r\n\r\n`;
const toCall = (id: string) => ({ functionCall: { id, name: SHELL, args: JSON.parse(argumentsOf(id)) } });

export const GEMINI: TurnApi<{ candidates: { content: { parts: Part[] } }[] }> = {
  name: 'gemini',
  provider: 'gemini',
  path: `/v1beta/models/${MODEL}:streamGenerateContent?alt=sse`,
  model: MODEL,
  headers: (session, key) => ({ 'x-goog-api-key': key, 'x-session-id': session }),
  request: (session) => ({
    contents: [{ role: 'user', parts: [{ text: `${TASK} ${session}` }] }, HISTORY],
    systemInstruction: { parts: [{ text: SYSTEM }] },
    tools: [{ functionDeclarations: toolsWith(SHELL) }],
  }),
  exchange: (id, output) => [
    { role: 'model', parts: [{ text: TEXT }, toCall(id)] },
    { role: 'user', parts: [{ functionResponse: { id, name: SHELL, response: { output } } }] },
  ],
  opening: () => '',
  wordEvents: WORDS.map((text) => toEvent(toGeminiResponse({ text }, FRESH_TOKENS, false))),
  closing: (id, inputTokens) => toEvent(toGeminiResponse(toCall(id), inputTokens, true)),
  readDelta: ({ candidates: [candidate] }) =>
    candidate?.content.parts.map((part) => part.text ?? JSON.stringify(part.functionCall?.args)).join(''),
  endMark: 'finishReason',
};
