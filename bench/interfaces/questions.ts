// A small model call in each API: one question, and a response that is not streamed.

import { MESSAGES } from '../turn/messages.ts';
import { OUTPUT_TOKENS, TEXT, type TurnApi } from '../turn/workload.ts';
import { CONVERSE, toConverseUsage } from './converse.ts';
import { GEMINI, toGeminiResponse } from './gemini.ts';

export type QuestionApi = {
  /** The streamed form of the same API. */
  readonly turns: TurnApi;
  readonly path: string;
  request(text: string): object;
  readonly response: object;
};

const INPUT_TOKENS = 500;
const MAX_TOKENS = 1_024;

export const QUESTIONS = {
  messages: {
    turns: MESSAGES,
    path: `${MESSAGES.path}?beta=true`,
    request: (content) => ({
      model: MESSAGES.model,
      max_tokens: MAX_TOKENS,
      messages: [{ role: 'user', content }],
    }),
    response: {
      id: 'msg_01XFDUDYJgAACzvnptvVoYEL',
      type: 'message',
      role: 'assistant',
      model: MESSAGES.model,
      content: [{ type: 'text', text: TEXT }],
      stop_reason: 'end_turn',
      usage: { input_tokens: INPUT_TOKENS, output_tokens: OUTPUT_TOKENS },
    },
  },
  gemini: {
    turns: GEMINI,
    path: `/v1beta/models/${GEMINI.model}:generateContent`,
    request: (text) => ({
      contents: [{ role: 'user', parts: [{ text }] }],
      generationConfig: { maxOutputTokens: MAX_TOKENS },
    }),
    response: toGeminiResponse({ text: TEXT }, INPUT_TOKENS, true),
  },
  converse: {
    turns: CONVERSE,
    path: `/model/${CONVERSE.model}/converse`,
    request: (text) => ({
      messages: [{ role: 'user', content: [{ text }] }],
      inferenceConfig: { maxTokens: MAX_TOKENS },
    }),
    response: {
      output: { message: { role: 'assistant', content: [{ text: TEXT }] } },
      stopReason: 'end_turn',
      ...toConverseUsage(INPUT_TOKENS),
    },
  },
} as const satisfies Record<string, QuestionApi>;
