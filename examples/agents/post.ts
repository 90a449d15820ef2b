// A minimal HTTP POST. It is much cheaper than `fetch`, so that many agents fit on one small machine.

import { once } from 'node:events';
import { type IncomingMessage, type RequestOptions, request } from 'node:http';

/**
 * Resolves when the whole response has arrived, and discards its body.
 *
 * @throws If the connection breaks or `options.signal` aborts.
 */
export async function post(url: string, body: string, options: RequestOptions): Promise<IncomingMessage> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method: 'POST', ...options }, resolve)
      .on('error', reject)
      .end(body);
  });
  await once(response.resume(), 'end');
  return response;
}
