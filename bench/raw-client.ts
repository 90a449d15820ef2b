// A raw-socket HTTP client that sends one request at a time and reads fixed-length or chunked responses. It is cheap
// enough to barely disturb the upstream on the same core, and sees each chunk as soon as it arrives.

import { connect, type Socket } from 'node:net';

/** The request that is repeated. */
export type Request = {
  readonly url: URL;
  readonly body: string;
};

const HEAD_END = '\r\n\r\n';
const LAST_CHUNK = '0\r\n\r\n';

/** Headers as an SDK sends them. */
const REQUEST_HEADERS: Readonly<Record<string, string>> = {
  accept: 'application/json',
  authorization: 'Bearer sk-bench',
  'content-type': 'application/json',
  'user-agent': 'flyball-bench',
  'x-stainless-retry-count': '0',
};

/** One keep-alive connection. */
export class RawClient {
  readonly #socket: Socket;
  readonly #message: Buffer;
  #onPiece: ((text: string) => void) | undefined;
  #onBroken: (() => void) | undefined;

  constructor({ url, body }: Request) {
    const headers = Object.entries({ host: url.host, ...REQUEST_HEADERS }).map(
      ([name, value]) => `${name}: ${value}\r\n`,
    );
    this.#message = Buffer.from(
      `POST ${url.pathname}${url.search} HTTP/1.1\r\n${headers.join('')}` +
        `content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
    );
    const { hostname, port } = url;
    this.#socket = connect({ host: hostname, port: Number(port), noDelay: true });
    this.#socket.on('data', (piece: Buffer) => this.#onPiece?.(piece.toString('latin1')));
    this.#socket.on('error', () => this.#socket.destroy());
    this.#socket.on('close', () => this.#onBroken?.());
  }

  /**
   * Sends the request, and resolves at the end of its response.
   *
   * @throws If the response is incomplete, or its status is not 200.
   */
  call(onPiece?: (text: string) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) throw new Error('the connection was closed between two calls');
      let seen = '';
      this.#onBroken = () => reject(new Error(`the connection broke after: ${seen.slice(0, 200)}`));
      this.#onPiece = (text) => {
        onPiece?.(text);
        seen += text;
        if (!isComplete(seen)) return;
        this.#onPiece = undefined;
        if (seen.startsWith('HTTP/1.1 200 ')) resolve();
        else reject(new Error(`not answered with 200: ${seen.slice(0, 200)}`));
      };
      this.#socket.write(this.#message);
    });
  }

  close(): void {
    this.#onBroken = undefined;
    this.#socket.destroy();
  }
}

/** Whether a fixed-length or chunked response is complete. */
export function isComplete(seen: string): boolean {
  const headEnd = seen.indexOf(HEAD_END);
  if (headEnd < 0) return false;
  const length = /\r\ncontent-length: *(\d+)/i.exec(seen.slice(0, headEnd))?.[1];
  if (length === undefined) return seen.endsWith(LAST_CHUNK);
  return seen.length >= headEnd + HEAD_END.length + Number(length);
}
