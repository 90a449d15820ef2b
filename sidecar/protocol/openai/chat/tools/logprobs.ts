// The tokens in `logprobs` spell out a tool call too. Ollama streams them before the call, in events without text.

import { type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';

/** Matches such an event of Ollama. It begins with a rare word, which a search finds faster than quotes. */
export const SILENT_TOKENS = /logprobs":[[{](?<=""\},"\w+":\w+,"logprobs":.)/;

/** Whether `logprobs` has tokens that are not the text of this message or delta. */
export function hasSilentTokens(logprobs: unknown, message: JsonObject): boolean {
  const tokens = mapsOf(mapOf(logprobs).content ?? logprobs).map(({ token }) => textOf(token));
  return tokens.length > 0 && !Object.values(message).includes(tokens.join(''));
}
