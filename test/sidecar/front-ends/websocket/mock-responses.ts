// A mock of the Responses API over WebSocket that follows OpenAI's published rules: each lane runs one response at a
// time, events name their lane, and a connection remembers only a lane's latest response unless the response is stored.

import type { WebSocket } from 'ws';
import { type Fields, fieldsOf, parseFields, stringOf } from '../../../../examples/provider/fields.ts';
import type { Answered } from '../../../../examples/provider/provider.ts';
import { toBytes } from '../../../../examples/provider/reply.ts';
import { sleep } from '../../../../lib/runtime/wait.ts';
import { testClock } from '../../../time/test-clock.ts';

const NO_TOKENS = { input: 0, cacheRead: 0, cacheWrite: 0, output: 0 };

type AnswerCreate = (body: Buffer) => Answered;

export class ResponsesSocket {
  readonly #socket: WebSocket;
  readonly #answer: AnswerCreate;
  readonly #sent: string[];
  readonly #gone = new AbortController();
  readonly #lanes = new Map<unknown, Promise<void>>();
  /** The latest response of each lane. */
  readonly #latest = new Map<unknown, string>();
  /** The responses with `store: false`. */
  readonly #unstored = new Set<string>();

  /** Every event that the mock sends is appended to `sent`. */
  constructor(socket: WebSocket, answer: AnswerCreate, sent: string[]) {
    this.#sent = sent;
    this.#socket = socket;
    this.#answer = answer;
    socket.on('close', () => this.#gone.abort()).on('error', () => undefined);
    socket.on('message', (message: Buffer) => {
      const event = parseFields(message.toString()) ?? {};
      const before = this.#lanes.get(event.stream_id) ?? Promise.resolve();
      this.#lanes.set(
        event.stream_id,
        before.then(() => this.#serve(event)),
      );
    });
  }

  async #serve(event: Fields): Promise<void> {
    const { type, stream_id } = event;
    const previous = stringOf(event.previous_response_id);
    if (this.#gone.signal.aborted) return;
    if (type !== 'response.create') return this.#fail(stream_id, 400, { code: 'invalid_event' });
    if (this.#unstored.has(previous) && ![...this.#latest.values()].includes(previous))
      return this.#fail(stream_id, 400, { code: 'previous_response_not_found' });
    const { reply, behaviour, call } = this.#answer(Buffer.from(JSON.stringify({ ...event, stream: true })));
    const isThere = await this.#pause(behaviour.thinkMs);
    if (isThere) call.answer(reply.status);
    if (reply.body.kind === 'plain') {
      const { error } = parseFields(toBytes(reply.body)) ?? {};
      await this.#fail(stream_id, reply.status, fieldsOf(error), { ...reply.headers, ...behaviour.headers });
      call.end('completed');
    } else call.end(isThere && (await this.#stream(event, { reply, behaviour, call })) ? 'completed' : 'cut');
  }

  /** Streams a response. Resolves to true if all events were sent. */
  async #stream(event: Fields, { reply, behaviour, call }: Answered): Promise<boolean> {
    const { body, charge } = reply;
    if (body.kind === 'plain' || charge === undefined) return false;
    call.bill(charge);
    if ('x-codex-primary-used-percent' in behaviour.headers)
      await this.#send(toRateLimits(behaviour.headers));
    for (const [at, { data, outputTokens }] of [...body.events].entries()) {
      if (!(await this.#awaitEvent(at, behaviour))) return false;
      call.bill({ model: charge.model, tokens: { ...NO_TOKENS, output: outputTokens } });
      const fields = typeof data === 'string' ? (parseFields(data) ?? {}) : fieldsOf(data);
      this.#remember(event, stringOf(fieldsOf(fields.response).id));
      await this.#send({ ...fields, stream_id: event.stream_id });
    }
    return true;
  }

  /** Applies the delay or fault before an event. Returns false if the connection has closed. */
  async #awaitEvent(at: number, { fault, eventDelayMs }: Answered['behaviour']): Promise<boolean> {
    const isCut = (fault.kind === 'abort' || fault.kind === 'stall') && at === (fault.afterEvents ?? 0);
    if (isCut && fault.kind === 'abort') this.#socket.terminate();
    return this.#pause(isCut ? 2 ** 30 : Math.min(at, 1) * eventDelayMs);
  }

  #remember({ stream_id, store }: Fields, id: string): void {
    if (id === '') return;
    this.#latest.set(stream_id, id);
    if (store === false) this.#unstored.add(id);
  }

  #fail(stream_id: unknown, status: number, error: Fields, headers = {}): Promise<void> {
    const whole = {
      type: 'invalid_request_error',
      message: 'The event was rejected.',
      param: null,
      ...error,
    };
    return this.#send({ type: 'error', status, error: whole, headers, stream_id });
  }

  #send(event: Fields): Promise<void> {
    // Add whitespace, so that re-serialization by a proxy is detectable.
    const text = `${JSON.stringify(event).slice(0, -1)} }`;
    this.#sent.push(text);
    return new Promise((resolve) => this.#socket.send(text, () => resolve()));
  }

  /** Resolves to false if the caller disconnects first. */
  async #pause(waitMs: number): Promise<boolean> {
    const { signal } = this.#gone;
    if (waitMs > 0) await sleep(testClock(), waitMs, { signal });
    return !signal.aborted;
  }
}

/** The event in which ChatGPT reports over a socket what these headers report over HTTP. */
function toRateLimits(headers: Answered['behaviour']['headers']): Fields {
  const toWindow = (name: string) => ({
    used_percent: Number(headers[`x-codex-${name}-used-percent`]),
    window_minutes: Number(headers[`x-codex-${name}-window-minutes`]),
    reset_at: Number(headers[`x-codex-${name}-reset-at`]),
  });
  return {
    type: 'codex.rate_limits',
    rate_limits: { primary: toWindow('primary'), secondary: toWindow('secondary') },
  };
}
