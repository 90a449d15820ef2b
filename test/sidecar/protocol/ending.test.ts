// How a response reports why it ended, in every API.

import { describe, expect, it } from 'vitest';
import { messages } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { chat } from '../../../sidecar/protocol/openai/chat/endpoint.ts';
import { embeddings } from '../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import { responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Endpoint } from '../../../sidecar/protocol/protocol.ts';
import { coarseAndFine } from './cuts.ts';
import { factsWith, PLAIN, readThrough, STREAM } from './transcript.ts';

type Case = readonly [what: string, endpoint: Endpoint, text: string];

const dataOf = (...events: readonly object[]): string =>
  events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');

const TEXT = { choices: [{ index: 0, delta: { content: 'hi' } }] };
const START = {
  type: 'message_start',
  message: { content: [], usage: { input_tokens: 9, output_tokens: 1 } },
};
const DELTA = { type: 'message_delta', delta: {}, usage: { output_tokens: 7 } };
const ERROR = { message: 'Overloaded', code: 502 };

function endingOf(endpoint: Endpoint, text: string): ReadonlySet<string | undefined> {
  const head = /^(?:data|event|:)/.test(text) ? STREAM : PLAIN;
  const endings = coarseAndFine(Buffer.from(text)).map((chunks) => {
    const reader = endpoint.createUsageReader(factsWith(), head);
    readThrough(reader, chunks);
    return reader.ending;
  });
  return new Set(endings);
}

describe('a response', () => {
  it.each<Case>([
    ['a chat completion after [DONE]', chat, `${dataOf(TEXT)}data: [DONE]\n\n`],
    ['a message after message_stop', messages, dataOf(START, DELTA, { type: 'message_stop' })],
    ['a completed response', responses, dataOf({ response: { id: 'a', status: 'completed' } })],
    ['a complete document', chat, '{"choices":[{"message":{"content":"hi"}}]}'],
    ['a response without an error', responses, '{"id":"a","status":"completed","error":null,"output":[]}'],
    ['vectors', embeddings, '{"data":[{"embedding":[0.5]}]}'],
  ])('is complete: %s', (_what, endpoint, text) => {
    expect(endingOf(endpoint, text)).toEqual(new Set(['whole']));
  });

  it.each<Case>([
    ['a document with an error', chat, JSON.stringify({ error: ERROR })],
    ['an error as a plain string', chat, '{"error":"overloaded"}'],
    ['an error in a custom format', chat, '{"code":500,"msg":"overloaded"}'],
    ['an error alongside empty choices', chat, JSON.stringify({ choices: [], error: ERROR })],
    ['an embeddings error', embeddings, '{"detail":"overloaded"}'],
    ['a response that failed', responses, '{"id":"a","status":"failed","error":{"code":"x"},"output":[]}'],
    ['an error in a chat', chat, `${dataOf(TEXT, { choices: [], error: ERROR })}data: [DONE]\n\n`],
    ['an error in a choice', chat, dataOf({ choices: [{ delta: { content: '' }, error: ERROR }] })],
    ['an error in a vendor-specific field', chat, dataOf({ choices: [], x_groq: { error: 'overloaded' } })],
    ['an error in a message', messages, dataOf(START, { type: 'error', error: ERROR })],
    ['a message that ends before its usage report', messages, dataOf(START, { type: 'ping' })],
    ['an error event', responses, dataOf({ type: 'error', message: 'Overloaded' })],
    ['the end of a response that failed', responses, dataOf({ response: { id: 'a', status: 'failed' } })],
  ])('has failed: %s', (_what, endpoint, text) => {
    expect(endingOf(endpoint, text)).toEqual(new Set(['failed']));
  });

  it.each<Case>([
    ['half a document', chat, '{"choices":[{"message":{"content":"hi"}}]'],
    ['text that only mentions the end marker', chat, dataOf({ choices: [{ delta: { content: '[DONE]' } }] })],
    ['a message before message_stop', messages, dataOf(START, DELTA)],
    ['a response in progress', responses, dataOf({ response: { id: 'a', status: 'in_progress' } })],
  ])('is unfinished: %s', (_what, endpoint, text) => {
    expect(endingOf(endpoint, text)).toEqual(new Set(['open']));
  });
});
