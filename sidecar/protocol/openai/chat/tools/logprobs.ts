// Detects tool calls that leak through the tokens in `logprobs`. Ollama streams those tokens before the call, in events
// without text.

import { type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';

/**
 * Matches Ollama events that have `logprobs` but no text. The pattern starts with a rare word, which is faster to
 * search for than a quote.
 */
export const SILENT_TOKENS = /logprobs":[[{](?<=""\},"\w+":\w+,"logprobs":.)/;

/** Whether `logprobs` contains tokens that do not appear in the text of this message or delta. */
export function hasSilentTokens(logprobs: unknown, message: JsonObject): boolean {
  const tokens = mapsOf(mapOf(logprobs).content ?? logprobs).map(({ token }) => textOf(token));
  return tokens.length > 0 && !Object.values(message).includes(tokens.join(''));
}
