// Tells the calls of one forwarded request, whose target is watched, what becomes of its answer.

import type { WatchedCall } from '../../core/adaptive/watched-call.ts';
import { hashString } from '../../core/common/hash-string.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { AllowedCall } from '../call/allowed-call.ts';
import type { OutgoingRequest } from '../http1/dispatcher.ts';
import { type Fields, fieldValue } from '../http1/fields.ts';
import type { UsageReader } from '../protocol/protocol.ts';
import { toTargetAnswer } from './target-answer.ts';

/** Where providers and most tools take an API key. */
const KEY_HEADERS = ['authorization', 'x-api-key', 'api-key', 'x-goog-api-key'];

type MaybeWatched = { readonly allowed: Pick<AllowedCall, 'watched'> };

export class WatchedAnswer {
  readonly #calls: readonly WatchedCall[];
  readonly #clock: Clock;
  readonly #isModelStream: boolean;

  /** Undefined where no call is watched. When the request leaves. */
  static of(calls: readonly MaybeWatched[], clock: Clock, isModelStream: boolean): WatchedAnswer | undefined {
    if (!calls.some(isWatched)) return undefined;
    const watched = calls.flatMap(({ allowed }) => allowed.watched ?? []);
    return new WatchedAnswer(watched, clock, isModelStream);
  }

  private constructor(calls: readonly WatchedCall[], clock: Clock, isModelStream: boolean) {
    this.#calls = calls;
    this.#clock = clock;
    this.#isModelStream = isModelStream;
    if (isModelStream) for (const call of calls) call.time();
  }

  head(request: Pick<OutgoingRequest, 'method' | 'fields'>, status: number, fields: Fields): void {
    const answer = toTargetAnswer(status, fields, this.#clock.wallMs());
    const key = hashString(KEY_HEADERS.map((name) => fieldValue(request.fields, name)).join('\n'));
    for (const call of this.#calls) call.answered(answer, key, this.#clock.nowMs());
    // Who only listens, as clients of MCP do, may get no event for hours.
    if (request.method === 'GET' && fieldValue(fields, 'content-type')?.startsWith('text/event-stream'))
      for (const call of this.#calls) call.served(this.#clock.nowMs());
  }

  /** Bytes have come, and the reader has seen them. The first events of a model come before it has written anything. */
  data(reader: UsageReader | undefined): void {
    if (this.#isModelStream && reader?.outputBytes === 0) return;
    for (const call of this.#calls) call.served(this.#clock.nowMs());
  }

  /** All of it has come, and is read. A model may say within a stream that it is overloaded. */
  end(reader: UsageReader | undefined): void {
    if (this.#isModelStream && reader?.ending === 'failed') for (const call of this.#calls) call.fail();
  }
}

function isWatched({ allowed }: MaybeWatched): boolean {
  return allowed.watched !== undefined;
}
