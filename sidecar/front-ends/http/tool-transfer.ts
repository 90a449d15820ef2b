// Sends a tool request that occupies concurrency slots. Many servers continue a call that its client has cancelled, so
// the transfer can outlive its exchange, and keeps the slots until the server responds. The calls are still charged and
// recorded when the client leaves.

import type { AllowedCall } from '../../call/allowed-call.ts';
import { toCoding } from '../../protocol/content-encoding.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import type {
  Dispatcher,
  OutgoingRequest,
  ResponseHandler,
  Transfer,
} from '../../transport/http1/dispatcher.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import type { ResponseHead } from '../../transport/http1/head.ts';
import { READ_AHEAD_BYTES } from '../../transport/http1/incoming-body.ts';
import type { KeptSlots, SlotKeeper } from './kept-slots.ts';
import type { ProxiedRequest } from './proxied-request.ts';
import type { ReadRequest } from './read-request.ts';
import type { ToolProgress } from './tool-protocol.ts';

type ToolTransferParts = {
  readonly kept: KeptSlots;
  readonly dispatcher: Dispatcher;
  readonly calls: readonly AllowedCall[];
  /** Undefined for plain HTTP, where the response headers show that the server has responded. */
  readonly progress: ToolProgress | undefined;
  /** Whether the connection must close with the client's. No response can then free the slots early. */
  readonly mustClose: boolean;
};

export class ToolTransfer implements ResponseHandler, Transfer, SlotKeeper {
  readonly #parts: ToolTransferParts;
  /** Cleared when the client has left, which frees the exchange. */
  #handler: ResponseHandler | undefined;
  #transfer: Transfer | undefined;
  #state: 'unsent' | 'sent' | 'responded' = 'unsent';

  /** Returns undefined unless this is a request to a tool server under an enforced concurrency limit. */
  static of(
    kept: KeptSlots,
    { upstream, toolMessage, messages }: ProxiedRequest,
    read: ReadRequest,
    allowed: readonly AllowedCall[],
  ): ToolTransfer | undefined {
    // Keeping the connection of a model call open could keep it generating at the user's expense.
    if (upstream.service !== OTHER_SERVICE || read.endpoint !== undefined || read.isUnreadable)
      return undefined;
    const calls = allowed.filter(({ hasSlots }) => hasSlots);
    if (calls.length === 0) return undefined;
    const progress = toolMessage?.toProgress?.();
    if (toolMessage !== undefined && progress === undefined) return undefined;
    const mustClose =
      progress?.isCancelledByClose === true ||
      messages.connection.isTask === true ||
      // A joined sidecar may still hold the call, and must not send it.
      upstream.sidecarOrigin !== undefined ||
      // A transfer retains its body, which no longer counts toward the memory budget.
      (read.facts.body?.length ?? 0) > READ_AHEAD_BYTES;
    return new ToolTransfer({ kept, dispatcher: upstream.dispatcher, calls, progress, mustClose });
  }

  private constructor(parts: ToolTransferParts) {
    this.#parts = parts;
  }

  get hasSharedSlots(): boolean {
    return this.#parts.calls.some(({ hasSharedSlots }) => hasSharedSlots);
  }

  /** Sends the request. Call it once. */
  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    this.#handler = handler;
    this.#transfer = this.#parts.dispatcher.dispatch(request, this);
    return this;
  }

  /** Keeps the slots if the server may still be working. Call it when the client has left, before `abort`. */
  detach(): void {
    const { kept, calls, mustClose } = this.#parts;
    if (!this.#isRunning) return;
    this.#handler = undefined;
    for (const call of calls) call.keepSlots();
    if (mustClose || !kept.mayAwait) this.#close();
    kept.add(this);
    this.resume();
  }

  release(): void {
    this.#parts.kept.delete(this);
    this.#close();
    for (const call of this.#parts.calls) call.releaseSlots();
  }

  pause(): void {
    this.#transfer?.pause();
  }

  resume(): void {
    this.#transfer?.resume();
  }

  abort(): void {
    if (this.#handler !== undefined) this.#close();
  }

  onSent(): void {
    if (this.#state === 'unsent') this.#state = 'sent';
    this.#handler?.onSent();
  }

  onHead(head: ResponseHead): void {
    const mayPrecedeResult = this.#parts.progress !== undefined && isReadableStream(head.fields);
    if (head.status >= 200 && !mayPrecedeResult) this.#state = 'responded';
    if (this.#handler !== undefined) this.#handler.onHead(head);
    else if (!this.#isRunning) this.release();
  }

  onData(data: Buffer): void {
    if (this.#state === 'sent') this.#parts.progress?.push(data);
    if (this.#handler !== undefined) this.#handler.onData(data);
    else if (!this.#isRunning) this.release();
  }

  onEnd(data: Buffer, trailers: Fields): void {
    this.#state = 'responded';
    if (this.#handler !== undefined) this.#handler.onEnd(data, trailers);
    else this.release();
  }

  onError(error: unknown): void {
    this.#state = 'responded';
    if (this.#handler !== undefined) this.#handler.onError(error);
    else this.release();
  }

  get #isRunning(): boolean {
    return this.#state === 'sent' && this.#parts.progress?.isRunning !== false;
  }

  #close(): void {
    this.#transfer?.abort();
    this.#transfer = undefined;
  }
}

function isReadableStream(fields: Fields): boolean {
  return (
    fieldValue(fields, 'content-type')?.startsWith('text/event-stream') === true &&
    toCoding(fieldValue(fields, 'content-encoding') ?? '') === 'identity'
  );
}
