// What a call is charged after its response's final event, however the connection ends.

import { randomBytes } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readRecord, readUsed, untilClear } from './books.ts';
import { chatBody } from './chat.ts';
import { chunk } from './raw-client.ts';
import {
  createScriptedUpstream,
  everyUpstream,
  type ScriptedUpstream,
  STREAM_HEAD,
} from './scripted-upstream.ts';

const LIMITS = policyOf([
  '{name: tokens, unit: TotalTokens, rates: [{limit: 10k, window: 744h}]}',
  '{name: slots, unit: Concurrency, max: 4}',
]);

let upstream: ScriptedUpstream;
let governed: Governed;
beforeEach(async () => {
  upstream = await createScriptedUpstream();
  governed = await startGoverned({
    policies: LIMITS,
    settings: { upstreams: everyUpstream(upstream), grace: 0 },
  });
});
afterEach(async () => {
  await governed.close();
  await upstream.close();
});

function post(path: string, signal?: AbortSignal): Promise<Response> {
  return sendCall(
    `${governed.url}${path}`,
    chatBody({ model: 'gpt-5-mini', max_tokens: 40, stream: signal !== undefined }),
    {},
    signal,
  );
}

const dataOf = (...events: readonly object[]): string =>
  events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');

const TEXT = 'The quick brown fox. '.repeat(100);

describe('a caller that disconnects after the final event', () => {
  it.each([
    [
      '/openai/v1/chat/completions',
      `${dataOf(
        { choices: [{ delta: { content: TEXT } }] },
        { choices: [], usage: { prompt_tokens: 300, completion_tokens: 7 } },
      )}data: [DONE]\n\n`,
      '[DONE]',
    ],
    [
      '/anthropic/v1/messages',
      dataOf(
        { type: 'message_start', message: { usage: { input_tokens: 300, output_tokens: 1 } } },
        { type: 'content_block_delta', delta: { type: 'text_delta', text: TEXT } },
        { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage: { output_tokens: 7 } },
        { type: 'message_stop' },
      ),
      'message_stop',
    ],
    [
      '/gemini/v1beta/models/gemini-4-neon:streamGenerateContent?alt=sse',
      dataOf(
        {
          candidates: [{ content: { parts: [{ text: TEXT }] } }],
          usageMetadata: { promptTokenCount: 300, candidatesTokenCount: 3 },
        },
        {
          candidates: [{ content: { parts: [{ text: '' }] }, finishReason: 'STOP' }],
          usageMetadata: { promptTokenCount: 300, candidatesTokenCount: 5, thoughtsTokenCount: 2 },
        },
      ),
      'STOP',
    ],
  ])('is recorded as complete and charged the reported usage: %s', async (path, events, lastWord) => {
    const leave = new AbortController();
    const answered = post(path, leave.signal);
    const call = await upstream.next();
    // The HTTP response itself is never terminated.
    await call.write(STREAM_HEAD + chunk(events));
    const response = await answered;
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    for (let seen = ''; !seen.includes(lastWord);) seen += (await reader?.read())?.value ?? '';
    leave.abort();
    await untilClear(governed);
    const { settle } = await readRecord(governed, response);
    expect(settle).toMatchObject({ outcome: 'ok', estimated: false, inputTokens: 300, outputTokens: 7 });
    expect(await readUsed(governed)).toEqual({ tokens: 307, slots: 0 });
  });
});

describe('an encoded response of several mebibytes', () => {
  it('reaches its caller unchanged and is charged the reported usage', async () => {
    const content = randomBytes(4_194_304).toString('base64');
    const usage = { prompt_tokens: 300, completion_tokens: 7 };
    const body = gzipSync(JSON.stringify({ choices: [{ message: { content } }], usage }), { level: 1 });
    const answered = post('/openai/v1/chat/completions');
    const call = await upstream.next();
    const head = `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-encoding: gzip\r\ncontent-length: ${body.length}\r\n\r\n`;
    await call.write(Buffer.concat([Buffer.from(head), body]));
    const response = await answered;
    expect(await response.json()).toMatchObject({ choices: [{ message: { content } }] });
    await untilClear(governed);
    const { settle } = await readRecord(governed, response);
    expect(settle).toMatchObject({ outcome: 'ok', estimated: false, inputTokens: 300, outputTokens: 7 });
  });
});
