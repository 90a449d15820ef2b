// A model server that ignores output caps and writes for as long as it is told to, and a sidecar in front of it.
// Everything is stopped when the test ends.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { constants, createGzip } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { upstreams as upstreamsParser } from '../../../../lib/runtime/name-parsers.ts';
import { EVENT_STREAM_TYPE, toFrame } from '../../../../sidecar/protocol/bedrock/event-stream/frame.ts';
import { sendCall } from '../../../send-call.ts';
import { testClock } from '../../../time/test-clock.ts';
import { type Governed, type GovernedOptions, startGoverned } from '../../governed.ts';

/** The server sends one event of this many tokens every `EVENT_MS`, unless `x-event-ms` sets another interval. */
export const EVENT_TOKENS = 500;
const EVENT_MS = 250;

/** The length of a response, unless `x-tokens` sets it. */
const ENDLESS_TOKENS = 240_000;

/** Four bytes per token, like English. Flyball's estimate of such a text is a third too high, and its lower bound is exact. */
const TEXT = 'and '.repeat(EVENT_TOKENS);

export const MESSAGES = [{ role: 'user' as const, content: 'Go on.' }];

const toEvent = (data: object, type?: string): string =>
  `${type === undefined ? '' : `event: ${type}\n`}data: ${JSON.stringify({ type, ...data })}\n\n`;

type Format = { readonly type?: string; readonly text: string | Buffer; toEnd?(tokens: number): string };

const CHAT: Format = {
  text: toEvent({ choices: [{ index: 0, delta: { content: TEXT } }] }),
  toEnd: (tokens) =>
    `${toEvent({ choices: [], usage: { prompt_tokens: 10, completion_tokens: tokens } })}data: [DONE]\n\n`,
};

const FORMATS: readonly (readonly [path: RegExp, Format])[] = [
  [/responses$/, { text: toEvent({ delta: TEXT }, 'response.output_text.delta') }],
  [
    /messages$/,
    { text: toEvent({ index: 0, delta: { type: 'text_delta', text: TEXT } }, 'content_block_delta') },
  ],
  [
    /converse-stream$/,
    {
      type: EVENT_STREAM_TYPE,
      text: toFrame('event', 'contentBlockDelta', JSON.stringify({ delta: { text: TEXT } })),
    },
  ],
  [/GenerateContent/, { text: toEvent({ candidates: [{ content: { parts: [{ text: TEXT }] } }] }) }],
  [
    /api\/chat$/,
    {
      type: 'application/x-ndjson',
      text: `${JSON.stringify({ message: { content: TEXT }, done: false })}\n`,
    },
  ],
];

/** One response. `closed` resolves to its duration when it has ended, or when the sidecar has closed its connection. */
type Generation = { tokens: number; readonly closed: Promise<number> };

/**
 * Starts the server. With `x-silent-ms`, it sends a plain response after that time. `x-event` replaces the event with
 * URL-encoded JSON, which is sent `x-repeats` times at once. With `x-compresses`, it compresses its stream if the client accepts that.
 */
export async function startServer() {
  const clock = testClock();
  const generations: Generation[] = [];
  const serve = ({ url = '', headers }: IncomingMessage, response: ServerResponse): void => {
    const startMs = clock.nowMs();
    const generation = { tokens: 0, closed: once(response, 'close').then(() => clock.nowMs() - startMs) };
    generations.push(generation);
    const format = FORMATS.find(([path]) => path.test(url))?.[1] ?? CHAT;
    const events =
      headers['x-event'] &&
      `data: ${decodeURIComponent(String(headers['x-event']))}\n\n`.repeat(Number(headers['x-repeats'] ?? 1));
    const gzip =
      headers['x-compresses'] && headers['accept-encoding']?.includes('gzip')
        ? createGzip({ flush: constants.Z_SYNC_FLUSH })
        : undefined;
    gzip?.pipe(response);
    const head = {
      'content-type': format.type ?? 'text/event-stream',
      ...(gzip && { 'content-encoding': 'gzip' }),
    };
    const write = (): void => {
      if (!response.headersSent) response.writeHead(200, head);
      generation.tokens += EVENT_TOKENS;
      (gzip ?? response).write(events ?? format.text);
      if (generation.tokens < Number(headers['x-tokens'] ?? ENDLESS_TOKENS)) return;
      timer.cancel();
      (gzip ?? response).end(format.toEnd?.(generation.tokens));
    };
    const silentMs = headers['x-silent-ms'];
    const timer =
      silentMs === undefined
        ? clock.every(Number(headers['x-event-ms'] ?? EVENT_MS), write)
        : clock.after(Number(silentMs), () => response.end('{}'));
    response.on('close', () => timer.cancel());
  };
  const server = createServer((request, response) =>
    request.resume().on('end', () => serve(request, response)),
  );
  const url = `http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`;
  onTestFinished(() => void server.close().closeAllConnections());
  return { url, generations };
}

export type World = Governed & { readonly generations: readonly Generation[] };

/** Starts a sidecar whose providers are all at one such server. `gpu` and `llama` are self-hosted. */
export async function startWorld(options: GovernedOptions): Promise<World> {
  const { url, generations } = await startServer();
  const named = upstreamsParser().parse(
    `openai=${url}/v1,anthropic=${url},gemini=${url},gpu=vllm+${url}/v1,llama=ollama+${url},fast=groq+${url},aws=bedrock+${url},proxy=openai+${url}/v1,tools=${url}`,
  );
  if (named.kind === 'invalid') throw new Error('the upstreams are not valid');
  const settings = { grace: 0, upstreams: named.value, ...options.settings };
  const governed = await startGoverned({ ...options, settings });
  onTestFinished(() => governed.close());
  return { ...governed, generations };
}

type Chat = { readonly path?: string; readonly body?: object; readonly headers?: Record<string, string> };

/** Starts a streamed chat call, by default to the self-hosted server and without an output cap. */
export function chat({ url }: Pick<Governed, 'url'>, call: Chat = {}): Promise<Response> {
  const { path = '/upstream/gpu/chat/completions', body, headers } = call;
  return sendCall(url + path, { model: 'local', messages: MESSAGES, stream: true, ...body }, headers);
}

/** Reads a response to its end. Returns the reason of its error, or `complete`. */
export async function endOf(response: Response | Promise<Response>): Promise<string> {
  return /"reason":"(\w+)"/.exec(await (await response).text())?.[1] ?? 'complete';
}
