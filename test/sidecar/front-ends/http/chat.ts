// Chat calls over plain fetch, for tests that look at bytes and counts rather than at an SDK.

import { sendCall } from '../../../send-call.ts';
import type { Governed } from '../../governed.ts';

/** How one call ended. */
export type ChatOutcome = {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** Whether a stream ended with [DONE], or a plain response with complete JSON. */
  readonly complete: boolean;
};

/** A chat request with a known cost; the given fields replace or add to it. */
export function chatBody(fields: Record<string, unknown>): Record<string, unknown> {
  return {
    model: 'gpt-5-mini',
    max_completion_tokens: 40,
    messages: [
      { role: 'user', content: 'Tell me about governors of steam engines, in a few plain words. '.repeat(8) },
    ],
    ...fields,
  };
}

/** The same prompt for the Gemini API. */
export function geminiBody(): Record<string, unknown> {
  const text = 'Tell me about governors of steam engines, in a few plain words. '.repeat(8);
  return { contents: [{ role: 'user', parts: [{ text }] }], generationConfig: { maxOutputTokens: 40 } };
}

/** Sends a chat request and reads the entire response. */
export async function askChat(
  target: Pick<Governed, 'openaiBaseUrl'>,
  body: Record<string, unknown>,
  headers: Record<string, string> = {},
): Promise<ChatOutcome> {
  const response = await sendCall(`${target.openaiBaseUrl}/chat/completions`, body, {
    authorization: 'Bearer key',
    ...headers,
  });
  const text = await response.text();
  const complete = body.stream === true && response.status === 200 ? text.includes('[DONE]') : isJson(text);
  return { status: response.status, headers: response.headers, text, complete };
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
