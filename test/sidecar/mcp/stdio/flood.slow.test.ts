// What an MCP client gets from the stdio relay when there is no capacity for its calls.

import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { tooMuchBuffered } from '../../../../sidecar/front-ends/http/http-denials.ts';
import { Relay } from '../../../../sidecar/mcp/stdio/relay.ts';
import { SidecarClient } from '../../../../sidecar/mcp/stdio/sidecar-client.ts';
import { toDenialResponse } from '../../../../sidecar/protocol/http/denial-response.ts';
import { rpc, toolCall } from '../sdks/messages.ts';

const KEY = 'flyball.dev/backpressure';

/** Sends the lines to a server that never responds. Returns the relay's first `count` responses, and its warnings. */
async function send(lines: readonly string[], count: number, sidecars: readonly SidecarClient[] = []) {
  const client = { from: new PassThrough(), to: new PassThrough() };
  const server = { from: new PassThrough(), to: new PassThrough().resume() };
  const warnings: string[] = [];
  const ended = new Relay({ client, server, sidecars, warn: (text) => warnings.push(text) }).run();
  client.from.write(`${lines.join('\n')}\n`);
  const responses = [];
  for await (const line of createInterface(client.to)) if (responses.push(JSON.parse(line)) === count) break;
  server.from.end();
  await ended;
  return { responses, warnings };
}

const calls = (length: number): string[] => Array.from({ length }, (_, id) => toolCall('query', {}, id));

it('spreads the retries of 8,000 identical calls beyond the bound, and warns once', async () => {
  const { responses, warnings } = await send(calls(8_512), 8_000);
  expect(responses[0].result).toMatchObject({
    isError: true,
    content: [
      { text: expect.stringMatching(/^\[RATE_LIMITED wait_ms=\d+ reason=TOO_MANY_CALLS executed=false]/) },
    ],
    _meta: { [KEY]: { reason: 'TOO_MANY_CALLS', action: 'wait', executed: false } },
  });
  const bySecond = Map.groupBy(responses, ({ result }) => Math.floor(result._meta[KEY].retryAfterMs / 1_000));
  expect([...bySecond.keys()].sort()).toEqual([1, 2, 3, 4]);
  for (const { length } of bySecond.values()) expect(length).toBeGreaterThan(1_600);
  expect(warnings).toHaveLength(1);
});

it('denies other methods and task requests with an error, also in a batch', async () => {
  const batch = `[${rpc('resources/read', {}, 'a')},${rpc('tools/call', { name: 'query', task: {} }, 'b')}]`;
  const { responses } = await send([...calls(512), batch], 1);
  const error = { code: 42_901, data: { reason: 'TOO_MANY_CALLS', retryAfterMs: expect.any(Number) } };
  expect(responses[0]).toMatchObject([
    { id: 'a', error },
    { id: 'b', error },
  ]);
});

it('passes on the backpressure of a sidecar that had no memory to read the call', async () => {
  const denial = tooMuchBuffered();
  const { status, body } = toDenialResponse(denial, { decisionId: 'D1', attempt: 1, wallClockMs: 0 });
  const sidecar = createServer((_, response) => response.writeHead(status).end(body));
  const url = new URL(`http://127.0.0.1:${await listen(sidecar, '127.0.0.1', 0)}`);
  onTestFinished(() => sidecar.close().closeAllConnections());
  const { responses } = await send(calls(1), 1, [new SidecarClient(url, 'db')]);
  expect(responses[0].result).toMatchObject({
    content: [{ text: expect.stringContaining(`NOT run. ${denial.detail} Continue`) }],
    _meta: { [KEY]: JSON.parse(body).flyball },
  });
});
