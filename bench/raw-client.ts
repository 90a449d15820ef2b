// A raw-socket HTTP client that sends one request at a time and reads fixed-length or chunked responses. It is cheap
// enough to barely disturb the upstream on the same core, and sees each chunk as soon as it arrives.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** The request that is repeated. */
export type Request = {
  readonly url: URL;
  readonly body: string;
  /** The forward proxy that gets the request. */
  readonly proxy?: URL;
  /** The transport. Defaults to plain HTTP/1.1. A tunnel goes through `proxy`. */
  readonly transport?: 'socket' | 'http2' | 'tunnel';
  /** Headers that extend or override the defaults. */
  readonly headers?: Readonly<Record<string, string>>;
};

const HEAD_END = '\r\n\r\n';
const LAST_CHUNK = '0\r\n\r\n';

/** Headers as an SDK sends them. */
export const REQUEST_HEADERS: Readonly<Record<string, string>> = {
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
  readonly #connect: string | undefined;
  #onPiece: ((text: string) => void) | undefined;
  #onBroken: (() => void) | undefined;

  constructor({ url, body, proxy, transport, headers: own }: Request) {
    const headers = Object.entries({ host: url.host, ...REQUEST_HEADERS, ...own }).map(
      ([name, value]) => `${name}: ${value}\r\n`,
    );
    if (transport === 'tunnel')
      this.#connect = `CONNECT ${url.host} HTTP/1.1\r\nhost: ${url.host}${HEAD_END}`;
    // The sidecar parses tunnel data that looks like HTTP. A lower-case method passes through unparsed, like TLS.
    const start = transport === 'tunnel' ? 'post ' : `POST ${proxy ? url.origin : ''}`;
    this.#message = Buffer.from(
      `${start}${url.pathname}${url.search} HTTP/1.1\r\n${headers.join('')}` +
        `content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
    );
    const { hostname, port } = proxy ?? url;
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

  /** Resolves when the client can make calls. */
  async open(): Promise<void> {
    if (this.#connect === undefined) return;
    this.#socket.write(this.#connect);
    const [answer] = await once(this.#socket, 'data');
    if (!String(answer).startsWith('HTTP/1.1 200 ')) throw new Error(`no tunnel: ${answer}`);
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
