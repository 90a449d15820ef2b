// A provider of Anthropic's messages that reports the windows of a subscription.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { testClock } from '../../../time/test-clock.ts';
import { claudeWindow } from '../../protocol/subscriptions/headers.ts';

export const TOKEN = 'sk-ant-oat01-not-a-real-token';

/** Returns the headers of a window such as `5h`, which resets in an hour. */
export function readingOf(
  window: string,
  utilization: number | string,
  resetMs = testClock().wallMs() + 3_600_000,
) {
  return claudeWindow(window, utilization, Math.ceil(resetMs / 1_000));
}

/** Set `status` and `headers` to change the next responses. `bodies` has the requests so far. */
export async function startPlanProvider(headers: Record<string, string>) {
  const provider = { url: '', status: 200, headers, bodies: [] as string[] };
  const server = createServer(async (request, response) => {
    provider.bodies.push(await text(request));
    const usage = { input_tokens: 9, output_tokens: 3 };
    response.writeHead(provider.status, { 'content-type': 'application/json', ...provider.headers });
    response.end(JSON.stringify({ type: 'message', content: [{ type: 'text', text: 'hi' }], usage }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  provider.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return provider;
}
