// Handles the call for one `response.create` event. It sends the call once it is allowed, forwards the response events,
// and records the output.

import { crc32 } from 'node:zlib';
import type { Timer } from '../../../../lib/runtime/clock.ts';
import { LAST_TYPE } from '../../../protocol/openai/responses/tools/rewriter.ts';
import type { Endpoint, HttpResponse } from '../../../protocol/protocol.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { EventFields, TEXT_DELTA, typeOf } from '../event-fields.ts';
import { toFrames } from '../event-frames.ts';
import type { ProxiedSocket } from '../proxied-socket.ts';
import type { SocketCall } from '../socket-call.ts';
import type { StoredConversation } from './conversations.ts';
import { type CreateEvent, listItems } from './create-event.ts';
import { readErrorEvent } from './error-events.ts';
import { ERROR_TYPE } from './lane-turns.ts';

const ITEM_DONE = 'response.output_item.done';
/** Terminal events after which the agent can continue from the response. */
const CONTINUABLE = /^response\.(?:completed|incomplete|done)$/;

/** How long to wait after a mid-response error for `response.failed`, which carries the usage. */
const AFTER_ERROR_MS = 500;

/** The lane that a call runs in: the sequence of calls with the same `stream_id`. */
type CallLane = {
  /** Called before each request to the upstream. */
  sending(): void;
  /** Sends an event to the agent. */
  deliver(event: Buffer): void;
  deny(denial: HttpResponse): void;
  /**
   * Called once, when the call ends. `conversation` is set only if the agent can continue the conversation from this
   * response.
   */
  ended(conversation: StoredConversation | undefined): void;
};

export class LaneCall {
  readonly #socket: ProxiedSocket;
  readonly #event: CreateEvent;
  readonly #lane: CallLane;
  readonly #call: SocketCall;
  /** The items that the agent has received. Undefined if they no longer reflect the upstream's conversation. */
  #output: Buffer[] | undefined = [];
  #outputBytes = 0;
  /**
   * Checksums of the output received from the upstream and the output sent to the agent. They differ if a tool call was
   * withheld.
   */
  #receivedSum = 0;
  #deliveredSum = 0;
  #sends = 0;
  #model = '';
  #id = '';
  #afterError: Timer | undefined;

  constructor(socket: ProxiedSocket, event: CreateEvent, lane: CallLane) {
    this.#socket = socket;
    this.#event = event;
    this.#lane = lane;
    this.#call = socket.createCall({
      send: (body) => this.#send(body),
      deliver: (delivered) => this.#deliver(delivered),
      deny: lane.deny,
      ended: () => this.#ended(),
    });
  }

  get isRunning(): boolean {
    return this.#call.isRunning;
  }

  /** The model that was sent to the upstream, or '' before that. */
  get model(): string {
    return this.#model;
  }

  start(endpoint: Endpoint): void {
    this.#call.start(endpoint, this.#event.whole);
  }

  /**
   * Discards the recorded output. Call it when the agent modifies the running response, because the history can then no
   * longer be rebuilt from the events.
   */
  forgetOutput(): void {
    this.#output = undefined;
  }

  /** Handles an upstream event for the running call. */
  receive(type: string, event: Buffer): void {
    if (ERROR_TYPE.test(type)) {
      this.#receiveError(event);
      return;
    }
    const isLast = LAST_TYPE.test(type);
    if (isLast || type === ITEM_DONE) this.#receivedSum = crc32(event, this.#receivedSum);
    if (isLast) this.#afterError?.cancel();
    this.#call.receive(toFrames([event]), isLast);
  }

  /** Handles `TEXT_DELTA` events. */
  receiveText(events: readonly Buffer[]): void {
    this.#call.receive(toFrames(events), false);
  }

  #receiveError(event: Buffer): void {
    const call = this.#call;
    const { status, fields } = readErrorEvent(event);
    if (!call.hasBegun) call.reject(status ?? 400, fields, event);
    else if (status !== undefined) call.receive(toFrames([event]), true);
    else {
      this.#afterError ??= this.#socket.context.clock.after(AFTER_ERROR_MS, () =>
        call.receive(NO_BYTES, true),
      );
      call.receive(toFrames([event]), false);
    }
  }

  #send(body: Buffer): void {
    const { message, model } = this.#event.toSent(body, this.#sends > 0);
    this.#sends += 1;
    this.#model = model;
    this.#lane.sending();
    this.#socket.toUpstream({ data: message, isBinary: false });
  }

  #deliver(event: Buffer): void {
    this.#lane.deliver(event);
    const type = typeOf(event);
    if (type === TEXT_DELTA) return;
    if (type === ITEM_DONE || LAST_TYPE.test(type)) this.#deliveredSum = crc32(event, this.#deliveredSum);
    if (type === ITEM_DONE) this.#keep(EventFields.of(event)?.value('item') ?? NO_BYTES);
    else if (CONTINUABLE.test(type)) this.#readLast(event);
  }

  #readLast(event: Buffer): void {
    const response = EventFields.of(EventFields.of(event)?.value('response') ?? NO_BYTES);
    this.#id = /^(?:failed|cancelled)$/.test(response?.text('status') ?? '')
      ? ''
      : (response?.text('id') ?? '');
    // Some servers send the output items only in the final event.
    if (response !== undefined && this.#outputBytes === 0)
      this.#keep(listItems(response.value('output')) ?? NO_BYTES);
  }

  #keep(item: Buffer): void {
    this.#outputBytes += item.length;
    if (this.#outputBytes > this.#socket.context.maxBodyBytes) this.forgetOutput();
    this.#output?.push(item);
  }

  #ended(): void {
    this.#afterError?.cancel();
    const output = this.#output;
    if (output === undefined || this.#id === '') {
      this.#lane.ended(undefined);
      return;
    }
    const isAsItCame = this.#sends === 1 && this.#receivedSum === this.#deliveredSum;
    const { root } = this.#event;
    const items = this.#event.itemsWith(output);
    this.#lane.ended({ id: this.#id, items, root, model: isAsItCame ? this.#model : undefined });
  }
}
