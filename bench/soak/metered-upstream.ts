// The soak test's upstream, which counts requests and responses independently of the sidecar.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

/** The upstream behaviour that a request selects with the `x-answer` header. */
export type Behaviour =
  | 'complete'
  | 'late'
  | 'stream'
  | 'slow-stream'
  | 'late-usage'
  | '429'
  | '500'
  | 'reset'
  | 'not-http'
  | 'broken-stream'
  | 'stalled-stream'
  | 'endless-stream'
  | 'silent';

/** Calls that may be aborted before they arrive use this path, and are counted separately. */
export const UNCERTAIN_PATH = '/uncertain';

const LATE_MS = 2;
const SLOW_STREAM_MS = 50;
const WORDS = 'data: {"choices":[{"index":0,"delta":{"content":"Größe "}}]}\n\n'.repeat(4);
const FINISH = 'data: {"choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}\n\n';
const JSON_TYPE = { 'content-type': 'application/json' };
const STREAM_TYPE = { 'content-type': 'text/event-stream' };

export type Meter = {
  /** Call counts by requested behaviour. */
  readonly calls: Partial<Record<Behaviour, number>>;
  uncertainCalls: number;
  openCalls: number;
  /** The input tokens reported in complete responses. */
  inputTokens: number;
  outputTokens: number;
};

export class MeteredUpstream {
  readonly meter: Meter = { calls: {}, uncertainCalls: 0, openCalls: 0, inputTokens: 0, outputTokens: 0 };
  readonly #server = createServer({ noDelay: true, keepAliveTimeout: 60_000 }, (request, response) =>
    this.#serve(request, response),
  );
  readonly #awaited = new Map<string, () => void>();

  /** Starts listening, and resolves to the upstream's origin. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    // A TCP server's address is always an AddressInfo.
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Resolves when a call with the `silent` behaviour arrives with this number in its `x-call` header. */
  arrival(number: number): Promise<void> {
    return new Promise((resolve) => this.#awaited.set(String(number), resolve));
  }

  closeIdleConnections(): void {
    this.#server.closeIdleConnections();
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { meter } = this;
    // The cast is safe because only the soak test's callers use this port.
    const behaviour = request.headers['x-answer'] as Behaviour;
    if (request.url?.startsWith(UNCERTAIN_PATH)) meter.uncertainCalls += 1;
    else meter.calls[behaviour] = (meter.calls[behaviour] ?? 0) + 1;
    meter.openCalls += 1;
    response.on('close', () => {
      meter.openCalls -= 1;
    });
    request.resume().on('end', () => this.#answer(behaviour, String(request.headers['x-call']), response));
  }

  #answer(behaviour: Behaviour, number: string, response: ServerResponse): unknown {
    switch (behaviour) {
      case 'complete':
        return response.writeHead(200, JSON_TYPE).end(`{"choices":[],${this.#bill()}}`);
      case 'late':
        return setTimeout(() => this.#answer('complete', number, response), LATE_MS);
      case 'stream':
        response.writeHead(200, STREAM_TYPE).write(WORDS);
        return setImmediate(() => this.#endStream(response));
      case 'slow-stream':
        response.writeHead(200, STREAM_TYPE).write(WORDS);
        return setTimeout(() => this.#endStream(response), SLOW_STREAM_MS);
      case 'late-usage':
        response.writeHead(200, STREAM_TYPE).write(WORDS + FINISH);
        return setTimeout(() => this.#endStream(response, ''), SLOW_STREAM_MS);
      case '429':
      case '500':
        return response.writeHead(Number(behaviour), JSON_TYPE).end('{"error":{"message":"not now"}}');
      case 'reset':
        return response.socket?.resetAndDestroy();
      case 'not-http':
        return response.socket?.end('SSH-2.0\r\n\r\n');
      case 'broken-stream':
        return response.writeHead(200, STREAM_TYPE).write(WORDS, () => response.destroy());
      case 'stalled-stream':
        return response.writeHead(200, STREAM_TYPE).write(WORDS);
      case 'endless-stream': {
        response.writeHead(200, STREAM_TYPE);
        const writer = setInterval(() => response.write(WORDS.repeat(16)), LATE_MS);
        return response.on('close', () => clearInterval(writer));
      }
      case 'silent':
        this.#awaited.get(number)?.();
        return this.#awaited.delete(number);
    }
  }

  #endStream(response: ServerResponse, words = WORDS): void {
    response.end(`${words}data: {"choices":[],${this.#bill()}}\n\ndata: [DONE]\n\n`);
  }

  /** Returns the `usage` field, with amounts that never match an estimate. */
  #bill(): string {
    const { meter } = this;
    const [input, output] = [100 + (meter.inputTokens % 397), 1 + (meter.outputTokens % 89)];
    meter.inputTokens += input;
    meter.outputTokens += output;
    return `"usage":{"prompt_tokens":${input},"completion_tokens":${output},"total_tokens":${input + output}}`;
  }
}
