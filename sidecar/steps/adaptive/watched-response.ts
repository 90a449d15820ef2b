// Reports the progress of an upstream response to the adaptive limits that observe the request.

import type { WatchedCall } from '../../../core/adaptive/watched-call.ts';
import { hashString } from '../../../core/common/hash-string.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import type { UsageReader } from '../../protocol/protocol.ts';
import type { OutgoingRequest } from '../../transport/http1/dispatcher.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import { RpcFailureReader } from './rpc-failure-reader.ts';
import { StatedWaitReader } from './stated-wait.ts';
import { toTargetResponse } from './target-response.ts';

/** The headers in which providers and most tools expect an API key. */
const KEY_HEADERS = ['authorization', 'x-api-key', 'api-key', 'x-goog-api-key'];

/** Other errors may quote the caller's input, in which a wait means nothing. */
const OVERLOAD_STATUSES = [429, 503, 529];

type MaybeWatched = { readonly allowed: Pick<AllowedCall, 'watched'> };

export class WatchedResponse {
  readonly #calls: readonly WatchedCall[];
  readonly #clock: Clock;
  readonly #isModelStream: boolean;
  #body: RpcFailureReader | StatedWaitReader | undefined;

  /**
   * Starts observing a request's response; call it when the request is sent. Returns undefined if no adaptive limit
   * observes any of its calls.
   */
  static of(
    calls: readonly MaybeWatched[],
    clock: Clock,
    isModelStream: boolean,
  ): WatchedResponse | undefined {
    if (!calls.some(isWatched)) return undefined;
    const watched = calls.flatMap(({ allowed }) => allowed.watched ?? []);
    return new WatchedResponse(watched, clock, isModelStream);
  }

  private constructor(calls: readonly WatchedCall[], clock: Clock, isModelStream: boolean) {
    this.#calls = calls;
    this.#clock = clock;
    this.#isModelStream = isModelStream;
    if (isModelStream) for (const call of calls) call.time();
  }

  head(request: Pick<OutgoingRequest, 'method' | 'fields'>, status: number, fields: Fields): void {
    const response = toTargetResponse(status, fields, this.#clock.wallMs());
    const key = hashString(KEY_HEADERS.map((name) => fieldValue(request.fields, name)).join('\n'));
    for (const call of this.#calls) call.recordResponse(response, key, this.#clock.nowMs());
    // As with an error status, a failure applies to all calls of a batch.
    if (request.method === 'POST' && status < 300 && !this.#isModelStream)
      this.#body = new RpcFailureReader(fields, () => this.#fail());
    if (response.retryAfterMs === 0 && OVERLOAD_STATUSES.includes(status))
      this.#body = new StatedWaitReader(fields, (ms) => {
        for (const call of this.#calls) call.recordWait(ms, this.#clock.nowMs());
      });
    // A client that only listens on an event stream, as MCP clients do, may receive no event for hours.
    if (request.method === 'GET' && fieldValue(fields, 'content-type')?.startsWith('text/event-stream'))
      for (const call of this.#calls) call.served(this.#clock.nowMs());
  }

  /** Call this with each chunk of the body, before `data` or `end`. A body may report overload, or ask for a wait. */
  push(chunk: Buffer): void {
    this.#body?.push(chunk);
  }

  /**
   * Call this after the reader has consumed new bytes. A model's first events do not count as progress, because they
   * precede any output.
   */
  data(reader: UsageReader | undefined): void {
    if (this.#isModelStream && reader?.outputBytes === 0) return;
    for (const call of this.#calls) call.served(this.#clock.nowMs());
  }

  /** Call this when the whole response is read. A model may report overload inside a stream. */
  end(reader: UsageReader | undefined): void {
    this.#body?.end();
    if (this.#isModelStream && reader?.ending === 'failed') this.#fail();
  }

  #fail(): void {
    for (const call of this.#calls) call.fail(this.#clock.nowMs());
  }
}

function isWatched({ allowed }: MaybeWatched): boolean {
  return allowed.watched !== undefined;
}
