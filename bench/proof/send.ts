// Sends one agent call and classifies its outcome.

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import type { Call } from './calls.ts';

export type Outcome =
  /** The agent received all the tokens that it wanted. */
  | { readonly kind: 'served' }
  /** The response had a status other than 200. */
  | { readonly kind: 'denied'; readonly answer: string }
  /** The connection failed, or the response was interrupted or truncated. */
  | { readonly kind: 'broken' };

export type Target = { readonly baseUrl: string; readonly budget: string };

/** A stream chunk, with only the fields that are used here. */
type Chunk = { readonly choices?: readonly { readonly delta?: { readonly content?: string | null } }[] };

/** Sends a call and resolves to its outcome. `signal` aborts the call. Never rejects. */
export async function send(call: Call, { baseUrl, budget }: Target, signal: AbortSignal): Promise<Outcome> {
  const headers = { authorization: `Bearer sk-${budget}`, 'content-type': 'application/json' };
  const sent = request(`${baseUrl}/chat/completions`, { method: 'POST', headers, signal });
  // Ignore request errors here: once there is a response, they also reach the code that reads it.
  sent.on('error', () => undefined).end(call.body);
  try {
    const response: IncomingMessage = (await once(sent, 'response'))[0];
    if (response.statusCode !== 200) {
      return { kind: 'denied', answer: `${response.statusCode} ${(await response.toArray()).join('')}` };
    }
    return { kind: (await readTokens(call, response)) >= call.wantedTokens ? 'served' : 'broken' };
  } catch {
    return { kind: 'broken' };
  }
}

/**
 * Counts the tokens in a stream. Each mock token is a word, so the count is correct even if a gateway merges events.
 */
async function readTokens({ isAborted, wantedTokens }: Call, response: IncomingMessage): Promise<number> {
  let tokens = 0;
  for await (const line of createInterface(response)) {
    if (!/^data: ?\{/.test(line)) continue;
    const chunk: Chunk = JSON.parse(line.slice('data:'.length));
    tokens += chunk.choices?.[0]?.delta?.content?.match(/\w+/g)?.length ?? 0;
    if (isAborted && tokens >= wantedTokens) {
      response.destroy();
      break;
    }
  }
  return tokens;
}
