// Request buffers are reused, so check that an upstream receives only its own caller's bytes, however other calls end.

import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import * as fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { BufferPool } from '../../../../sidecar/front-ends/http/buffer-pool.ts';
import { policyOf } from '../../governed.ts';
import { HEADERS, noDeletes, STREAMED, start } from '../../steps/model-tools/forms.ts';
import { until } from '../../until.ts';
import { everyUpstream } from './scripted-upstream.ts';

const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 100G, period: Total}}';
const STREAM = { 'content-type': 'text/event-stream' };
const DONE = 'data: [DONE]\n\n';
const DELETE = { index: 0, id: 'c', type: 'function', function: { name: 'delete_file', arguments: '{}' } };
const CHOICE = { index: 0, delta: { role: 'assistant', tool_calls: [DELETE] }, finish_reason: 'tool_calls' };
/** Larger than the socket buffers, so that a write stays pending while the upstream does not read. */
const HUGE_BYTES = 6_000_000;

type Attempt = { readonly incoming: IncomingMessage; readonly response: ServerResponse };

/** A sidecar whose upstream reads and responds only when the test tells it to. */
async function startWorld(policies: string) {
  const attempts = new Map<unknown, Attempt[]>();
  const server = createServer((incoming, response) => {
    attempts
      .get(incoming.headers.caller)
      ?.push({ incoming: incoming.on('error', () => undefined), response });
  });
  const upstreams = everyUpstream({ url: `http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}` });
  onTestFinished(() => server.close().closeAllConnections());
  const { url, sidecar } = await start({ policies, settings: { upstreams, grace: 0 } });

  function open(bytes: number) {
    const caller = `<${attempts.size}>`;
    const arrived = attempts.getOrInsert(caller, []);
    const content = ''.padEnd(bytes, caller);
    const body = Buffer.from(
      JSON.stringify({ ...STREAMED.chat.body, messages: [{ role: 'user', content }] }),
    );
    const headers = { ...HEADERS, caller, 'content-length': body.length };
    const client = request(url + STREAMED.chat.path, { method: 'POST', agent: false, headers });
    client.on('error', () => undefined).on('response', (response) => response.resume());
    const closed = new Promise((resolve) => client.on('close', resolve));
    const next = () => until(() => arrived.shift(), Boolean) as Promise<Attempt>;
    /** Reads the body of an attempt and checks that it is the one that the caller sent. */
    const verify = async ({ incoming, response }: Attempt) => {
      const { messages } = JSON.parse(String(Buffer.concat(await incoming.toArray())));
      expect(messages[0].content === content, `the body of ${caller} is intact`).toBe(true);
      return response;
    };
    const send = () => {
      client.end(body);
      return next();
    };
    return { client, body, closed, send, next, verify };
  }
  return { open, idle: () => until(() => sidecar.openCalls === 0, Boolean) };
}

type Call = ReturnType<Awaited<ReturnType<typeof startWorld>>['open']>;

/** At each `yield`, other calls may run. */
type Script = (call: Call) => AsyncGenerator<void>;

const SCRIPTS: Record<string, Script> = {
  async *complete({ send, verify }) {
    (await verify(await send())).writeHead(200, STREAM).end(DONE);
    yield;
  },
  async *slowUpstream({ send, verify }) {
    const attempt = await send();
    yield;
    (await verify(attempt)).writeHead(200, STREAM).end(DONE);
  },
  async *responseBeforeBody({ client, send, verify }) {
    const attempt = await send();
    attempt.response.writeHead(200, STREAM).flushHeaders();
    await once(client, 'response');
    yield;
    (await verify(attempt)).end(DONE);
  },
  async *slowClient({ client, body, next, verify }) {
    await new Promise((resolve) => client.write(body.subarray(0, -1_000), resolve));
    yield;
    client.end(body.subarray(-1_000));
    (await verify(await next())).writeHead(200, STREAM).end(DONE);
  },
  async *abortedUpload({ client, body }) {
    await new Promise((resolve) => client.write(body.subarray(0, -1_000), resolve));
    yield;
    client.destroy();
  },
  async *abortedBeforeResponse({ client, send }) {
    const { response } = await send();
    client.destroy();
    yield;
    response.destroy();
  },
  async *abortedStream({ client, send, verify }) {
    const response = (await verify(await send())).writeHead(200, STREAM);
    response.flushHeaders();
    await once(client, 'response');
    client.destroy();
    yield;
    response.destroy();
  },
  // The sidecar retries without its usage option. After a successful retry it would never add that option again.
  async *retried({ send, next, verify }) {
    (await verify(await send())).writeHead(400).end();
    yield;
    (await verify(await next())).writeHead(400).end();
  },
};

const followUp: Script = async function* ({ client, send, next, verify }) {
  const response = (await verify(await send())).writeHead(200, STREAM);
  response.flushHeaders();
  await once(client, 'response');
  yield;
  response.end(`data: ${JSON.stringify({ id: 'a', choices: [CHOICE] })}\n\n${DONE}`);
  yield;
  (await verify(await next())).writeHead(200, STREAM).end(DONE);
};

it.each<[string, string, Record<string, Script>]>([
  ['limits', policyOf([TOKENS]), SCRIPTS],
  ['tool rules', noDeletes([TOKENS], '  anomaly: {action: Alert}\n'), { ...SCRIPTS, followUp }],
])(
  'every body arrives intact despite aborts, retries and slow peers (policy: %s)',
  async (_, policies, scripts) => {
    const { open, idle } = await startWorld(policies);
    const released = vi.spyOn(BufferPool.prototype, 'release');
    onTestFinished(() => released.mockRestore());
    async function* play(name: string, bytes: number) {
      const call = open(bytes);
      yield* scripts[name]?.(call) ?? [];
      await call.closed;
    }
    const names = fc.array(fc.constantFrom(...Object.keys(scripts)), { minLength: 3, maxLength: 6 });
    const sizes = fc.constantFrom(100_000, 100_000, 250_000, 600_000, 600_000, HUGE_BYTES);
    await fc.assert(
      fc.property(names, sizes, fc.array(fc.nat(), { minLength: 18 }), async (chosen, bytes, order) => {
        // Later bodies are shorter, so that a reused buffer still contains the tail of an earlier body.
        const running = chosen.map((name, at) => play(name, bytes - 1_000 * at));
        for (let step = 0; running.length > 0; step++) {
          const at = (order[step] ?? 0) % running.length;
          if ((await running[at]?.next())?.done) running.splice(at, 1);
        }
        await idle();
      }),
      {
        numRuns: 40,
        endOnFailure: true,
        examples: Object.keys(scripts).map((name) => [[name, 'complete'], HUGE_BYTES, [0, 1]]),
      },
    );
    expect(released.mock.calls.length).toBeGreaterThan(30);
  },
);
