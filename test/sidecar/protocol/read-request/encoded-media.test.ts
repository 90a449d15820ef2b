// Base64 counts as media wherever an API carries a file in it, and as text wherever the model reads its characters.

import { expect, it } from 'vitest';
import { messages } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { interactions } from '../../../../sidecar/protocol/gemini/interactions/endpoint.ts';
import { chat } from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import { embeddings } from '../../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import { responses } from '../../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Endpoint } from '../../../../sidecar/protocol/protocol.ts';
import { toPlainInput } from '../plain-input.ts';
import { factsOf } from '../transcript.ts';

const FILE = Buffer.from(Array.from({ length: 30_000 }, (_, at) => (at * at + (at >> 3)) % 251)).toString(
  'base64',
);
const DATA_URL = `data:image/png;base64,${FILE}`;

const saying = (...content: object[]) => ({ messages: [{ role: 'user', content }] });

function inputOf(endpoint: Endpoint, body: object, edit = (json: string) => json) {
  const json = edit(JSON.stringify({ model: 'm', ...body }));
  return toPlainInput(factsOf(endpoint.parseRequest(Buffer.from(json))).features);
}

it.each<[string, Endpoint, object, number]>([
  ['a generated image', responses, { input: [{ type: 'image_generation_call', result: FILE }] }, 1],
  ['an image to embed', embeddings, { input: [{ image: FILE }, { image: DATA_URL }] }, 2],
  ['a bare data URL to embed', embeddings, { input: DATA_URL }, 1],
  ['a list of files to embed', embeddings, { input: [DATA_URL, { text: 'a' }, FILE] }, 2],
  ['the frames of a video', chat, saying({ type: 'video', video: [DATA_URL, DATA_URL] }), 2],
  ['a file with line breaks', chat, saying({ scan: FILE.replaceAll(/.{76}/g, '$&\r\n') }), 1],
  [
    'URL-safe Base64',
    chat,
    saying({ clip: { bytes: Buffer.from(FILE, 'base64').toString('base64url') } }),
    1,
  ],
  ['redacted thinking', messages, saying({ type: 'redacted_thinking', data: FILE }), 1],
  ['audio in an interaction', interactions, { input: [{ type: 'audio', data: FILE }] }, 1],
])('counts %s as media', (_, endpoint, body, media) => {
  for (const edit of [undefined, (json: string) => json.replaceAll('/', '\\/')]) {
    const input = inputOf(endpoint, body, edit);
    expect(input.media).toBe(media);
    expect(input.textBytes).toBeLessThan(10);
  }
});

it.each<[string, Endpoint, object]>([
  ['a message', chat, { messages: [{ role: 'user', content: DATA_URL }] }],
  ['a text part', chat, saying({ type: 'text', text: FILE })],
  ['a prompt', chat, { prompt: [FILE] }],
  ['a tool result', responses, { input: [{ type: 'function_call_output', output: FILE }] }],
  ['a JSON tool result', chat, saying({ json: { rows: [{ blob: FILE }] } })],
  ['the variable of a stored prompt', responses, { prompt: { id: 'p', variables: { blob: FILE } } }],
  ['a tool result in an interaction', interactions, { input: [{ type: 'function_result', result: FILE }] }],
  ['prose under an unknown key', chat, saying({ note: 'Some Words 123 '.repeat(3_000) })],
  ['prose after Base64', chat, saying({ note: FILE.slice(0, 400) + ' some words'.repeat(4_000) })],
])('counts the characters of %s as text', (_, endpoint, body) => {
  const input = inputOf(endpoint, body);
  expect(input.media).toBe(0);
  expect(input.textBytes).toBeGreaterThanOrEqual(FILE.length);
});
