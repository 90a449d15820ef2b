// A cleartext HTTP/2 client that sends one request at a time. Unlike the AWS SDK for JavaScript, it reuses its
// connection.

import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { REQUEST_HEADERS, type Request } from './raw-client.ts';

export class Http2Client {
  readonly #session: ClientHttp2Session;
  readonly #request: Request;

  constructor(request: Request) {
    this.#session = connect(request.url.origin);
    this.#request = request;
  }

  async open(): Promise<void> {
    await once(this.#session, 'connect');
  }

  /**
   * Sends the request, and resolves at the end of its response.
   *
   * @throws If the status is not 200.
   */
  async call(): Promise<void> {
    const { url, body, headers } = this.#request;
    const head = { ':method': 'POST', ':path': url.pathname, 'content-length': Buffer.byteLength(body) };
    const stream = this.#session.request({ ...head, ...REQUEST_HEADERS, ...headers }).end(body);
    const [[answer]] = await Promise.all([once(stream, 'response'), once(stream.resume(), 'end')]);
    if (answer[':status'] !== 200) throw new Error(`not answered with 200: ${answer[':status']}`);
  }

  close(): void {
    this.#session.destroy();
  }
}
