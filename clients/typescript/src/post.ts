// Sends one request to the sidecar on a dedicated connection. Avoids `fetch`, which would use a proxy from the
// environment and abort a response that is idle for five minutes.

import { type IncomingMessage, request } from 'node:http';

export type PostOptions = {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string;
  /** The timeout for receiving the complete response. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
};

export type Reply = {
  /** Set if the response opens a reservation. Its connection then stays open until `close`. */
  readonly reservationId: string | undefined;
  readonly body: string;
  close(): void;
};

/** The maximum response length. Actual sidecar responses are at most 2 KiB. */
const MAX_BODY_LENGTH = 65_536;

/**
 * Sends a POST request.
 *
 * @throws Synchronously if a header is invalid, and as a rejection if no complete response arrives.
 */
export function post(url: string, { headers, body, timeoutMs, signal }: PostOptions): Promise<Reply> {
  const allHeaders = { 'content-type': 'application/json', ...headers };
  const sent = request(url, { method: 'POST', headers: allHeaders, agent: false });
  const close = (): void => void sent.destroy();
  const timer = setTimeout(() => sent.destroy(new Error(`no response within ${timeoutMs} ms`)), timeoutMs);
  // Do not use the `signal` option of `request`: it would also end the reservation while the wrapped function is still
  // running.
  signal?.addEventListener('abort', close);
  return new Promise<Reply>((resolve, reject) => {
    sent.on('error', reject).on('response', (response) => {
      response.on('error', reject);
      const id = response.headers['reservation-id'];
      if (response.statusCode === 201 && typeof id === 'string') {
        response.resume().socket.unref();
        resolve({ reservationId: id, body: '', close });
      } else
        readBody(response).then((text) => resolve({ reservationId: undefined, body: text, close }), reject);
    });
    sent.end(body);
  }).finally(() => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', close);
  });
}

async function readBody(response: IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    text += chunk;
    if (text.length > MAX_BODY_LENGTH) break;
  }
  return text;
}
