// Calls that work without Flyball must also work through it, including calls to upstreams that are stricter or more
// lenient than the official ones.

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { afterEach, describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../../core/common/time-units.ts';
import { sendCall } from '../../../send-call.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { readUsed } from './books.ts';
import { askChat, type ChatOutcome } from './chat.ts';

const clock = useVirtualTime();

const REQUESTS = '{name: requests, unit: Requests, rates: [{limit: 1k, window: 744h}]}';
const ROOMY = '{name: requests, unit: Requests, rates: [{limit: 1M, window: 1h}]}';
const TOKENS = '{name: tokens, unit: TotalTokens, rates: [{limit: 100k, window: 744h}]}';
const STREAMED = { model: 'local', stream: true, messages: [{ role: 'user', content: 'hi' }] };
const DELTA = 'data: {"choices":[{"index":0,"delta":{"content":"ok"}}]}\n\n';
const DONE = 'data: [DONE]\n\n';
const USAGE = 'data: {"choices":[],"usage":{"prompt_tokens":500,"completion_tokens":2}}\n\n';

type Seen = { readonly line: string; readonly headers: IncomingMessage['headers']; readonly body: Buffer };

const closers: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

/** Starts a sidecar in front of a server with this handler, and records the server's requests. */
async function startWith(
  limits: readonly string[],
  answer: (seen: Seen, response: ServerResponse) => void,
  settings: GovernedOptions['settings'] = {},
): Promise<{ readonly governed: Governed; readonly seen: readonly Seen[]; readonly origin: string }> {
  const seen: Seen[] = [];
  const server = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk);
    const call = {
      line: `${request.method} ${request.url}`,
      headers: request.headers,
      body: Buffer.concat(chunks),
    };
    seen.push(call);
    answer(call, response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  closers.push(() => new Promise((resolve) => server.close(() => resolve()).closeAllConnections()));
  // A TCP server's address is always an AddressInfo.
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const upstreams = new Map([
    ['openai', new URL(`${origin}/v1`)],
    ['mail', new URL(`${origin}/tools`)],
  ]);
  const governed = await startGoverned({
    policies: policyOf(limits),
    settings: { upstreams, grace: 0, ...settings },
  });
  closers.push(() => governed.close());
  return { governed, seen, origin };
}

function sendJson(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

function sendEvents(response: ServerResponse, events: string): void {
  response.writeHead(200, { 'content-type': 'text/event-stream' }).end(events);
}

function asksForUsage({ body }: Seen): boolean {
  return body.includes('include_usage');
}

describe('the usage event of a stream', () => {
  it.each([
    ['requested if a limit counts tokens', [REQUESTS, TOKENS], true],
    ['not requested if no limit needs it', [REQUESTS], false],
  ])('is %s', async (_what, limits, isAsked) => {
    const { governed, seen } = await startWith(limits, (_seen, response) =>
      sendEvents(response, DELTA + DONE),
    );
    expect((await askChat(governed, STREAMED)).text).toBe(DELTA + DONE);
    expect(seen.map(asksForUsage)).toEqual([isAsked]);
  });

  describe('with a compressed request', () => {
    const body = gzipSync(JSON.stringify(STREAMED));
    const ask = async ({ openaiBaseUrl }: Governed): Promise<string> => {
      return (
        await sendCall(`${openaiBaseUrl}/chat/completions`, body, { 'content-encoding': 'gzip' })
      ).text();
    };
    const codingOf = ({ headers }: Seen) => headers['content-encoding'];

    it('is requested in the decoded body if a limit counts tokens', async () => {
      const { governed, seen } = await startWith([TOKENS], (call, response) =>
        sendEvents(response, DELTA + (asksForUsage(call) ? USAGE : '') + DONE),
      );
      expect(await ask(governed)).toBe(DELTA + DONE);
      expect(await readUsed(governed)).toEqual({ tokens: 502 });
      expect(seen.map((call) => [codingOf(call), JSON.parse(String(call.body))])).toEqual([
        [undefined, { ...STREAMED, stream_options: { include_usage: true } }],
      ]);
    });

    it('is not requested if nothing needs the token counts', async () => {
      const { governed, seen } = await startWith([REQUESTS], (_call, response) => sendEvents(response, DONE));
      await ask(governed);
      expect(seen.map((call) => [codingOf(call), call.body])).toEqual([['gzip', body]]);
    });

    it('is no longer requested after the upstream rejects the usage option', async () => {
      const { governed, seen } = await startWith([TOKENS], (call, response) => {
        if (asksForUsage(call)) sendJson(response, 400, { error: { message: 'unknown field' } });
        else sendEvents(response, DONE);
      });
      expect([await ask(governed), await ask(governed)]).toEqual([DONE, DONE]);
      expect(seen.map(codingOf)).toEqual([undefined, undefined, 'gzip']);
    });
  });

  it.each([400, 422])(
    'is not requested again after the upstream rejects the usage option with %s',
    async (status) => {
      const { governed, seen } = await startWith([TOKENS], (call, response) => {
        if (asksForUsage(call)) sendJson(response, status, { error: { message: 'unknown field' } });
        else sendEvents(response, DELTA + DONE);
      });
      const answers: ChatOutcome[] = [];
      for (let call = 0; call < 3; call += 1) answers.push(await askChat(governed, STREAMED));
      expect(answers.map(({ text }) => text)).toEqual(Array(3).fill(DELTA + DONE));
      expect(seen.map(asksForUsage)).toEqual([true, false, false, false]);
      expect(await readUsed(governed)).toMatchObject({ tokens: expect.any(Number) });
    },
  );

  it('is still requested after an unrelated upstream error, and that error reaches the caller', async () => {
    const { governed, seen } = await startWith([TOKENS], (_call, response) =>
      sendJson(response, 400, { error: { message: 'no such model' } }),
    );
    for (const _ of [1, 2]) {
      const answer = await askChat(governed, STREAMED);
      expect([answer.status, answer.text]).toEqual([400, '{"error":{"message":"no such model"}}']);
    }
    expect(seen.map(asksForUsage)).toEqual([true, false, true, false]);
  });

  it('is forwarded intact if it also carries other data', async () => {
    const sources =
      'data: {"choices":[],"usage":{"prompt_tokens":5,"completion_tokens":2},"citations":["a"]}\n\n';
    const { governed } = await startWith([TOKENS], (_call, response) =>
      sendEvents(response, DELTA + sources + DONE),
    );
    expect((await askChat(governed, STREAMED)).text).toBe(DELTA + sources + DONE);
    expect(await readUsed(governed)).toEqual({ tokens: 7 });
  });
});

describe('concurrent calls', () => {
  it('are not capped at a thousand', { timeout: 240_000 }, async () => {
    const waiting: ServerResponse[] = [];
    const { governed } = await startWith([ROOMY], (_call, response) => waiting.push(response));
    const asks: Promise<Response>[] = [];
    while (asks.length < 1_100) {
      for (let each = 0; each < 100; each += 1) asks.push(fetch(`${governed.url}/upstream/mail/x`));
      await idle();
      expect(waiting).toHaveLength(asks.length);
    }
    for (const each of waiting) sendJson(each, 200, {});
    const statuses = (await Promise.all(asks)).map(({ status }) => status);
    expect(new Set(statuses)).toEqual(new Set([200]));
  });
});

describe('a call whose upstream is idle for a long time', () => {
  it('keeps its slot and completes normally', async () => {
    const waiting: ServerResponse[] = [];
    const { governed } = await startWith(['{name: slots, unit: Concurrency, max: 4}'], (_call, response) =>
      waiting.push(response),
    );
    const answer = askChat(governed, { ...STREAMED, stream: false });
    await idle();
    expect(waiting).toHaveLength(1);
    for (let minutes = 0; minutes < 60; minutes++) {
      clock.skip(MINUTE_MS);
      await advance(1);
    }
    expect(await readUsed(governed)).toEqual({ slots: 1 });
    for (const each of waiting) sendJson(each, 200, {});
    expect((await answer).status).toBe(200);
    expect(await readUsed(governed)).toEqual({ slots: 0 });
  });
});

describe('a text completion', () => {
  it.each([false, true])('has its tokens counted like a chat completion (stream: %s)', async (stream) => {
    const usage = { prompt_tokens: 900, completion_tokens: 30 };
    const answer = { choices: [{ index: 0, text: 'return a + b' }], usage };
    const { governed } = await startWith([TOKENS], (_call, response) => {
      if (stream) sendEvents(response, `data: ${JSON.stringify(answer)}\n\n${DONE}`);
      else sendJson(response, 200, answer);
    });
    const body = JSON.stringify({ model: 'coder', prompt: 'def add(a, b):', max_tokens: 64, stream });
    const { status } = await sendCall(`${governed.openaiBaseUrl}/completions`, body);
    expect(status).toBe(200);
    await idle();
    expect((await readUsed(governed)).tokens).toBe(930);
  });
});

describe('a Responses API call that specifies a stored prompt instead of a model', () => {
  const ask = (governed: Governed): Promise<Response> =>
    sendCall(`${governed.openaiBaseUrl}/responses`, '{"prompt":{"id":"pmpt_1"}}');

  it('is priced by the model that the provider reports', async () => {
    const spend = '{name: spend, unit: USD, budget: {limit: "100.00", period: Month}}';
    const usage = { input_tokens: 8_000, output_tokens: 1_000 };
    const { governed } = await startWith([spend], (_call, response) =>
      sendJson(response, 200, { id: 'resp_1', status: 'completed', model: 'gpt-5', output: [], usage }),
    );
    expect((await ask(governed)).status).toBe(200);
    await idle();
    expect(governed.sidecar.usage()[0]?.spendMicros).toBe(20_000);
  });

  it('cannot bypass a model-specific limit', async () => {
    const limit =
      '{name: none, match: {models: ["gpt-5*"]}, unit: Requests, rates: [{limit: 0, window: 1h}]}';
    const { governed, seen } = await startWith([limit], () => undefined);
    expect((await ask(governed)).status).toBe(403);
    expect(seen).toEqual([]);
  });
});

describe('a redirect', () => {
  const usage = { prompt_tokens: 8, completion_tokens: 2, total_tokens: 10 };

  it.each([
    [307, (): string => '/v2/chat/completions'],
    [308, (origin: string): string => `${origin}/elsewhere?a=b`],
    [307, (): string => 'completions/'],
  ])(
    'is followed through the sidecar with the API key, and counts as one call, if its target is the same upstream (%s)',
    async (status, locationAt) => {
      const { governed, seen, origin } = await startWith([REQUESTS, TOKENS], ({ line }, response) => {
        if (line !== 'POST /v1/chat/completions') sendJson(response, 200, { choices: [], usage });
        else response.writeHead(status, { location: locationAt(origin) }).end();
      });
      expect((await askChat(governed, { ...STREAMED, stream: false })).status).toBe(200);
      const { pathname, search } = new URL(locationAt(origin), `${origin}/v1/chat/completions`);
      expect(seen.map(({ line }) => line)).toEqual([
        'POST /v1/chat/completions',
        `POST ${pathname}${search}`,
      ]);
      expect(seen[1]?.headers.authorization).toBe('Bearer key');
      expect(await readUsed(governed)).toEqual({ requests: 1, tokens: 10 });
    },
  );

  /** A server that responds to a POST with this status, and serves the result at another location. */
  const answerElsewhere =
    (status: number, answer: (response: ServerResponse) => void) =>
    ({ line }: Seen, response: ServerResponse): void => {
      if (line.startsWith('GET')) answer(response);
      else response.writeHead(status, { location: '/results/1' }).end();
    };

  it.each([
    [301, '/chat/completions', { choices: [], usage }],
    [302, '/embeddings', { data: [], usage }],
    [303, '/responses', { output: [], usage: { input_tokens: 8, output_tokens: 2 } }],
  ])(
    'continues the original model call when it is followed with GET (status %s, %s)',
    async (status, path, answer) => {
      const { governed, seen } = await startWith(
        [REQUESTS, TOKENS.replace('unit', 'match: {models: [local]}, unit')],
        answerElsewhere(status, (response) => sendJson(response, 200, answer)),
      );
      const body = JSON.stringify({ model: 'local', input: 'hi', messages: [] });
      const response = await sendCall(governed.openaiBaseUrl + path, body);
      expect([response.status, await response.json()]).toEqual([200, answer]);
      expect(seen.map(({ line, body }) => [line, body.length])).toEqual([
        [`POST /v1${path}`, body.length],
        ['GET /results/1', 0],
      ]);
      expect(await readUsed(governed)).toEqual({ requests: 1, tokens: 10 });
    },
  );

  it('does not expose the usage event that the sidecar requested, even after two hops', async () => {
    const { governed } = await startWith([TOKENS], ({ line }, response) => {
      if (line === 'GET /second') sendEvents(response, DELTA + USAGE + DONE);
      else response.writeHead(303, { location: line === 'GET /first' ? '/second' : '/first' }).end();
    });
    expect((await askChat(governed, STREAMED)).text).toBe(DELTA + DONE);
    expect(await readUsed(governed)).toEqual({ tokens: 502 });
  });

  it("is followed under the same strict limit if the call's output cap was lowered", async () => {
    const { governed } = await startWith(
      ['{name: output, unit: OutputTokens, reserve: Strict, budget: {limit: 1000, period: Total}}'],
      answerElsewhere(303, (response) => sendJson(response, 200, { choices: [], usage })),
    );
    expect((await askChat(governed, { ...STREAMED, stream: false, max_tokens: 4_000 })).status).toBe(200);
    expect(await readUsed(governed)).toEqual({ output: 2 });
  });

  it('does not bypass tool rules', async () => {
    const tool_calls = [{ id: 'c', type: 'function', function: { name: 'delete_file', arguments: '{}' } }];
    const choices = [{ index: 0, message: { role: 'assistant', tool_calls }, finish_reason: 'tool_calls' }];
    const { governed } = await startWith(
      [TOKENS],
      answerElsewhere(303, (response) => sendJson(response, 200, { choices, usage })),
    );
    governed.change(policyOf([TOKENS], '  restrictedTools: [delete_file]\n'));
    const { text } = await askChat(governed, { ...STREAMED, stream: false });
    expect(JSON.parse(text).choices[0].message).toEqual({
      role: 'assistant',
      content: expect.stringContaining('delete_file'),
    });
  });

  it('fails a model call without charging it if it points to another host', async () => {
    const location = 'http://elsewhere.invalid/v1/chat/completions';
    const { governed } = await startWith([REQUESTS, TOKENS], (_call, response) =>
      response.writeHead(302, { location }).end(),
    );
    const answer = await fetch(`${governed.openaiBaseUrl}/chat/completions`, {
      method: 'POST',
      body: JSON.stringify(STREAMED),
      redirect: 'manual',
    });
    expect([answer.status, answer.headers.get('location')]).toEqual([502, null]);
    expect(await answer.text()).toContain('another origin');
    expect(await readUsed(governed)).toEqual({ requests: 0, tokens: 0 });
  });

  it.each(['/openai/v1/files/a/content', '/upstream/mail/attachment'])(
    'lets a download leave for another host, and counts it: %s',
    async (path) => {
      const location = 'http://elsewhere.invalid/a?signature=1';
      const { governed } = await startWith([REQUESTS], (_call, response) =>
        response.writeHead(307, { location }).end(),
      );
      const answer = await fetch(governed.url + path, { redirect: 'manual' });
      expect([answer.status, answer.headers.get('location')]).toEqual([307, location]);
      expect(await readUsed(governed)).toEqual({ requests: 1 });
    },
  );

  it('leaves the original call charged if a tool ran before redirecting', async () => {
    const { governed } = await startWith([REQUESTS], ({ line }, response) =>
      response.writeHead(line.startsWith('POST') ? 303 : 200, { location: '/tools/result' }).end(),
    );
    const answer = await fetch(`${governed.url}/upstream/mail/send`, { method: 'POST' });
    expect(answer.status).toBe(200);
    expect(await readUsed(governed)).toEqual({ requests: 2 });
  });
});

describe('a body above the read limit', () => {
  const BYTES = 200_000;
  const body = JSON.stringify({ ...STREAMED, messages: [{ role: 'user', content: 'x'.repeat(BYTES) }] });
  const inPieces = (): ReadableStream<Uint8Array> =>
    new Blob([body]).stream() as unknown as ReadableStream<Uint8Array>;

  async function send(governed: Governed, given: string | ReadableStream<Uint8Array>): Promise<Response> {
    // Streaming bodies need `duplex`, which the type declarations lack.
    const init = { method: 'POST', body: given, duplex: 'half' } as RequestInit;
    return fetch(`${governed.openaiBaseUrl}/chat/completions`, init);
  }

  it.each([
    ['with Content-Length', (): string => body],
    ['chunked', inPieces],
  ])('is forwarded in full if no limit depends on its content: %s', async (_how, given) => {
    const slots = '{name: slots, unit: Concurrency, max: 4}';
    const { governed, seen } = await startWith(
      [REQUESTS, slots],
      (_call, response) => sendJson(response, 200, {}),
      { maxBody: 65_536 },
    );
    expect((await send(governed, given())).status).toBe(200);
    expect(seen.map((call) => call.body.toString() === body)).toEqual([true]);
    expect(await readUsed(governed)).toEqual({ requests: 1, slots: 0 });
  });

  it('is denied under a token limit, and the denial names the setting to change', async () => {
    const { governed, seen } = await startWith([REQUESTS, TOKENS], () => undefined, { maxBody: 65_536 });
    const answer = await send(governed, body);
    expect([answer.status, await answer.text()]).toEqual([413, expect.stringContaining('--max-body')]);
    expect(seen).toEqual([]);
  });
});

describe('a model id in the path', () => {
  it.each(['/models/..%2f..%2fadmin', '/models/a%2eb', '/models/x%252fy', '/%6dodels/x', '/x%2fresponses'])(
    'is not recognized if servers could parse it as another path: %s',
    async (path) => {
      const { governed, seen } = await startWith([REQUESTS], (_call, response) =>
        sendJson(response, 200, {}),
      );
      expect((await fetch(governed.openaiBaseUrl + path)).status).toBe(400);
      expect(seen).toEqual([]);
    },
  );

  it('cannot be used to disguise the path of a POST to a model or tool with an encoded slash', async () => {
    const { governed, seen } = await startWith([REQUESTS], (_call, response) => sendJson(response, 200, {}));
    for (const path of ['/openai/v1/chat%2fcompletions', '/upstream/mail/a%2fb'])
      expect((await sendCall(governed.url + path, '{}')).status).toBe(400);
    expect((await fetch(`${governed.url}/upstream/mail/a%2fb`)).status).toBe(400);
    expect(seen).toEqual([]);
  });
});
