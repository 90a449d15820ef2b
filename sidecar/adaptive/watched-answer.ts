// Tells the calls of one forwarded request, whose target is watched, what becomes of its answer.

import type { WatchedCall } from '../../core/adaptive/watched-call.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { AllowedCall } from '../call/allowed-call.ts';
import type { Fields } from '../http1/fields.ts';
import type { UsageReader } from '../protocol/protocol.ts';
import { toTargetAnswer } from './target-answer.ts';

export class WatchedAnswer {
  readonly #calls: readonly WatchedCall[];
  readonly #clock: Clock;
  readonly #isModelStream: boolean;

  /** Undefined where no call is watched. When the request leaves. */
  static of(
    calls: readonly { readonly allowed: AllowedCall }[],
    clock: Clock,
    isModelStream: boolean,
  ): WatchedAnswer | undefined {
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

  head(status: number, fields: Fields): void {
    const answer = toTargetAnswer(status, fields, this.#clock.wallMs());
    for (const call of this.#calls) call.answered(answer, this.#clock.nowMs());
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

function isWatched({ allowed }: { readonly allowed: AllowedCall }): boolean {
  return allowed.watched !== undefined;
}
