// A local price server, and helpers to check which prices a sidecar uses.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { digestOf } from '../lib/wire/digest.ts';
import { readRecord } from './sidecar/front-ends/http/books.ts';
import { askChat, chatBody } from './sidecar/front-ends/http/chat.ts';
import type { Governed } from './sidecar/governed.ts';

/** Serves `body` at `url` with an ETag, behind one redirect, until the test ends. A number is served as that status. */
export async function startPriceServer(body: string | number) {
  const served = { body, statuses: [] as number[] };
  const server = createServer((request, response) => {
    if (request.url !== '/data.json') return void response.writeHead(302, { location: '/data.json' }).end();
    const etag = `"${digestOf([String(served.body)])}"`;
    const fresh = request.headers['if-none-match'] === etag ? 304 : 200;
    const status = typeof served.body === 'number' ? served.body : fresh;
    served.statuses.push(status);
    response.writeHead(status, { etag }).end(status === 200 ? served.body : undefined);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/latest?token=secret`);
  return Object.assign(served, { url });
}

/**
 * Makes a call to gpt-5-mini, whose built-in prices are at most 2, and returns its price in dollars per million tokens.
 * Returns undefined while the sidecar has no policies.
 */
export async function dollarsAt(governed: Governed): Promise<number | undefined> {
  const before = governed.sidecar.usage()[0] ?? { spendMicros: 0, inputTokens: 0, outputTokens: 0 };
  const answer = await askChat(governed, chatBody({}));
  if (answer.status !== 200) return undefined;
  await readRecord(governed, answer);
  const now = governed.sidecar.usage()[0] ?? before;
  const tokens = now.inputTokens + now.outputTokens - before.inputTokens - before.outputTokens;
  return (now.spendMicros - before.spendMicros) / tokens;
}
