// Fakes of Ollama 0.24 and llama-server 9222, with their quirks, and a sidecar in front of one of them.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { createGunzip, gzipSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { upstreams } from '../../../lib/runtime/name-parsers.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { sendCall } from '../../send-call.ts';
import { folderOf } from '../../temporary-folder.ts';
import { untilNothingOpen } from '../front-ends/http/books.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { post } from './world.ts';

export type Body = Readonly<Record<string, unknown>>;

/** A status without a body, a plain response, or the chunks of a stream. */
export type StandIn = (body: Body, path: string) => number | Body | Body[];

/** The length of an uncapped response. */
export const UNCAPPED = 73;
export const PROMPT_TOKENS = 22;
/** A single token that is longer than the estimator assumes. */
const WORD = ' wonderful';

export function usageOf(outputTokens: number): Body {
  return { prompt_tokens: PROMPT_TOKENS, completion_tokens: outputTokens };
}

function lengthUnder(cap: unknown): number {
  return typeof cap === 'number' && cap > 0 ? Math.min(cap, UNCAPPED) : UNCAPPED;
}

/** The response with `choices` choices of `tokens` each. `report` is the usage of one of them. */
function answerOf(body: Body, choices: number, tokens: number, report: Body): Body | Body[] {
  const indexes = Array.from({ length: choices }, (_, index) => index);
  if (!body.stream)
    return {
      choices: indexes.map((index) => ({ index, message: { content: WORD.repeat(tokens) } })),
      ...report,
    };
  return indexes.flatMap((index) => [
    ...Array.from({ length: tokens }, () => ({ choices: [{ index, delta: { content: WORD } }] })),
    ...(body.stream_options ? [{ choices: [], ...report }] : []),
  ]);
}

/** A fake Ollama. It serves only paths under `/v1`, and honours only one cap field in each API. */
export const ollama: StandIn = (body, path) => {
  const tokens = lengthUnder(path === '/v1/responses' ? body.max_output_tokens : body.max_tokens);
  return path.startsWith('/v1/') ? answerOf(body, 1, tokens, { usage: usageOf(tokens) }) : 404;
};

/** A fake llama-server. It prefers its own cap fields, and reports usage separately for each choice. */
export const llamaServer: StandIn = (body) => {
  const tokens = lengthUnder(
    body.n_predict ?? body.max_completion_tokens ?? body.max_output_tokens ?? body.max_tokens,
  );
  const report = { usage: usageOf(tokens), timings: { predicted_n: tokens } };
  return answerOf(body, Number(body.n_cmpl ?? body.n ?? 1), tokens, report);
};

export type OwnServer = {
  readonly origin: string;
  /** The requests that the fake server has received. */
  readonly seen: readonly { readonly path: string; readonly body: Body }[];
  /** Calls the model `smol` at this path of the sidecar, and waits until the call is settled. */
  ask(body: Body, path?: string): Promise<{ readonly status: number; readonly text: string }>;
  /** Like `ask`, for a gzipped chat request. */
  askCompressed(body: Body): Promise<void>;
  usage(): readonly UsageRow[];
};

/**
 * `named` is the value of `--upstream`, with URL as a placeholder for the fake server. `models` are the entries of
 * a price table. Everything is stopped when the
 * test ends.
 */
export async function startOwnServer(
  standIn: StandIn,
  named: string,
  limit: string,
  models?: object,
): Promise<OwnServer> {
  const seen: { path: string; body: Body }[] = [];
  const server = createServer(async (request, response) => {
    const decoded = request.headers['content-encoding'] === 'gzip' ? request.pipe(createGunzip()) : request;
    const call = { path: request.url ?? '', body: (await json(decoded)) as Body }; // The tests send only JSON objects.
    seen.push(call);
    const answer = standIn(call.body, call.path);
    if (typeof answer === 'number') response.writeHead(answer).end();
    else if (Array.isArray(answer)) {
      const events = answer.map((chunk) => `data: ${JSON.stringify(chunk)}\n\n`);
      response
        .writeHead(200, { 'content-type': 'text/event-stream' })
        .end(`${events.join('')}data: [DONE]\n\n`);
    } else response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => server.close().closeAllConnections());
  // A TCP server's address is always an AddressInfo.
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const parsed = upstreams().parse(named.replace('URL', origin));
  if (parsed.kind === 'invalid') throw new Error(parsed.problem);
  const table = models && JSON.stringify({ extends: 'built-in', date: '2026-01-31', models });
  const prices = table && folderOf({ 'prices.json': table }).pathOf('prices.json');
  const governed = await startGoverned({
    policies: policyOf([limit]),
    settings: { grace: 0, upstreams: parsed.value, prices },
  });
  onTestFinished(() => governed.close());
  return {
    origin,
    seen,
    ask: async (body, path = '/openai/v1/chat/completions') => {
      const response = await post(governed.url + path, { model: 'smol', ...body });
      const text = await response.text();
      await untilNothingOpen(governed);
      return { status: response.status, text };
    },
    askCompressed: async (body) => {
      const response = await sendCall(
        `${governed.url}/openai/v1/chat/completions`,
        gzipSync(JSON.stringify({ model: 'smol', ...body })),
        { 'content-type': 'application/json', 'content-encoding': 'gzip' },
      );
      await response.text();
      await untilNothingOpen(governed);
    },
    usage: () => governed.sidecar.usage(),
  };
}
