// One request's claim on the body memory budget (body-memory.ts). The claim starts before the body is read, and lasts
// until the response is sent.
//
// The body's buffer is reused only if the body had been fully written when the upstream responded, and no follow-up
// request is in progress. Otherwise the buffer is left to the garbage collector.

import type { Call } from '../../../core/call/call.ts';
import { subjectOf } from '../../../core/call/subject.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Timer } from '../../../lib/runtime/clock.ts';
import { stopping } from '../../call/denials.ts';
import { maxDecodedBytes } from '../../protocol/content-encoding.ts';
import { COPIES, type ResponseMemory } from '../../protocol/response/response-memory.ts';
import { fieldValue, sizeOf } from '../../transport/http1/fields.ts';
import { type BodyGate, READ_AHEAD_BYTES } from '../../transport/http1/incoming-body.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { Claim, Claimant, ClaimState } from './body-memory.ts';
import { tooMuchBuffered } from './http-denials.ts';
import type { ProxyContext } from './proxy-context.ts';

/**
 * Deadlines that apply while other requests wait for memory: a client has STARTING_SECONDS to start, and
 * SENDING_SECONDS more to send or read all its bytes.
 */
const STARTING_SECONDS = 2;
const SENDING_SECONDS = 10;

/**
 * A request counts as held from this tick of its wait on, which is after 1 to 2 s. A shorter wait is usually for an
 * owner's reply or for the disk, and frees its memory sooner than the client could retry.
 */
const HELD_FROM_TICK = 2;

/** The data that a request retains in addition to its outgoing body. */
export type BodyCopies = {
  /** The size of the decompressed body. */
  readonly decodedBytes?: number | undefined;
  /** The size of the body, if parsed values or edited copies of it are retained. */
  readonly copiedBytes?: number | undefined;
};

/** The current owner of the request. */
type ClaimHost = {
  identify(): Call;
  /** How long the request may wait for memory. */
  maxWaitMs(): number;
  waited?(ms: number): void;
  deny(denial: Denial): void;
};

export class BodyClaim implements BodyGate, Claimant, ResponseMemory {
  readonly #context: ProxyContext;
  readonly #messages: Messages;
  #host: ClaimHost;
  #claim: Claim | undefined;
  #responseClaim: Claim | undefined;
  #isOver = false;
  #deadline: Timer | undefined;
  /** The bytes reserved for the body while it is being read; 0 at other times. */
  #expectedBytes = 0;
  #pressureSeconds = 0;
  #unreadSeconds = 0;
  #waitingTicks = 0;
  #retainedBytes = 0;
  #work: Promise<unknown> | undefined;
  /** Releases the body. Set while the claim is in the `spare` state. */
  #drop: (() => void) | undefined;
  /** The buffer returned by `allocate`. Cleared once it can no longer be reused. */
  #buffer: Buffer<ArrayBuffer> | undefined;
  /** The capacity of `#buffer` that the body does not use. */
  #unusedBytes = 0;

  /** Returns the request's claim. An existing claim is transferred to `host`. */
  static of(context: ProxyContext, messages: Messages, host: ClaimHost): BodyClaim {
    const { body } = messages;
    const claim = body.gate instanceof BodyClaim ? body.gate : new BodyClaim(context, messages, host);
    claim.#host = host;
    body.gate = claim;
    return claim;
  }

  private constructor(context: ProxyContext, messages: Messages, host: ClaimHost) {
    this.#context = context;
    this.#messages = messages;
    this.#host = host;
  }

  /** Sets aside `COPIES` times a large body's size before it is read. A compressed body counts as fully expanded. */
  reserve(sentBytes: number, granted: () => void): void {
    const { bodyMemory, maxBodyBytes, clock } = this.#context;
    const { request, body } = this.#messages;
    const encoding = fieldValue(request.fields, 'content-encoding');
    const bytes = Math.max(sentBytes, encoding ? maxDecodedBytes(sentBytes, maxBodyBytes) : 0);
    const start = (): void => {
      this.#expectedBytes = sentBytes;
      granted();
    };
    if (this.mayCopy(bytes)) {
      start();
      return;
    }
    const sinceMs = clock.nowMs();
    this.release();
    this.#deadline = clock.after(this.#host.maxWaitMs(), () => this.evicted());
    this.#claim = bodyMemory.wait(this, COPIES * bytes, Math.max(READ_AHEAD_BYTES, body.waitingBytes), () => {
      this.#deadline?.cancel();
      this.#host.waited?.(clock.nowMs() - sinceMs);
      start();
    });
  }

  /** The whole buffer counts toward the budget, although a reused buffer can be twice as large as the body. */
  allocate(length: number): Buffer {
    this.#buffer = this.#context.bodyMemory.allocate(length);
    this.#unusedBytes = this.#buffer.buffer.byteLength - length;
    return this.#buffer;
  }

  /** Reserves the memory needed to edit a body of this size. Returns false if it is not available now. */
  mayCopy(bodyBytes: number): boolean {
    if (bodyBytes <= READ_AHEAD_BYTES) return true;
    const claim = this.#context.bodyMemory.reserve(this, COPIES * bodyBytes, this.#claim);
    if (claim === undefined) return false;
    this.#claim = claim;
    this.#retainedBytes = COPIES * bodyBytes;
    this.#drop = undefined;
    return true;
  }

  /** Call after reading the body, with the sizes of the outgoing bytes and of the retained copies. */
  keep(sentBytes: number, { decodedBytes = 0, copiedBytes = 0 }: BodyCopies): void {
    this.#retainedBytes = Math.max(sentBytes + this.#unusedBytes + decodedBytes, COPIES * copiedBytes);
    this.#waitingTicks = 0;
    this.#count('busy');
  }

  /** Call this when the request begins to wait for its decision. A large body keeps its busy claim for now. */
  onWait(): void {
    if (this.#claim === undefined) this.#count('deciding');
  }

  /** Call this every second while the request waits for its decision. */
  onWaitTick(): void {
    this.#waitingTicks += 1;
    if (this.#waitingTicks === HELD_FROM_TICK) this.#count('held');
  }

  /** Call this before the body is sent. From then on, it cannot be evicted. */
  onAllowed(): void {
    this.#count('busy');
  }

  /**
   * Call when the response begins. Releases the body, unless it is kept for a follow-up request. In that case `drop`
   * may be called later. Set `mayReuse` only if no write of the body is pending, and nothing will read the body after
   * it is released.
   */
  onResponse(drop: (() => void) | undefined, { mayReuse }: { readonly mayReuse: boolean }): void {
    if (!mayReuse) this.#buffer = undefined;
    if (this.#claim === undefined || this.#messages.body.isRetained) return;
    if (drop === undefined) {
      this.#recycle();
      this.release();
    } else this.#count('spare');
    this.#drop = drop;
  }

  setResponseBytes(bytes: number): void {
    const { bodyMemory } = this.#context;
    const isSmall = this.#isOver || bytes <= COPIES * READ_AHEAD_BYTES;
    if (isSmall) bodyMemory.release(this.#responseClaim);
    this.#responseClaim = isSmall ? undefined : bodyMemory.countResponse(this, bytes, this.#responseClaim);
  }

  mayGrow(resume: () => void): boolean {
    return this.#responseClaim === undefined || this.#context.bodyMemory.mayGrow(this.#responseClaim, resume);
  }

  /** Call when the response is no longer referenced. */
  endResponse(): void {
    this.#isOver = true;
    this.setResponseBytes(0);
  }

  release(): void {
    if (this.#drop !== undefined) this.#recycle();
    this.#buffer = undefined;
    this.#endClaim();
  }

  #recycle(): void {
    const buffer = this.#buffer;
    this.#buffer = undefined;
    // Deferred, because functions that are on the stack may still read the body.
    if (buffer !== undefined) queueMicrotask(() => this.#context.bodyMemory.recycle(buffer));
  }

  #endClaim(): void {
    this.#expectedBytes = 0;
    if (this.#claim === undefined) return;
    this.#deadline?.cancel();
    const [{ bodyMemory }, claim] = [this.#context, this.#claim];
    if (this.#work === undefined) bodyMemory.release(claim);
    else void this.#work.then(() => bodyMemory.release(claim));
    this.#claim = undefined;
    this.#drop = undefined;
  }

  during<T>(work: Promise<T>): Promise<T> {
    this.#work = work;
    return work.finally(() => {
      this.#work = undefined;
    });
  }

  subject(): ReturnType<Claimant['subject']> {
    return subjectOf(this.#host.identify());
  }

  evicted(): void {
    const drop = this.#drop;
    const { body, connection } = this.#messages;
    this.release();
    if (drop !== undefined) {
      drop();
      return;
    }
    body.unwatch();
    this.#host.deny(this.#context.admissions.isDraining ? stopping(connection.id) : tooMuchBuffered());
  }

  onPressure(): void {
    const { body, response } = this.#messages;
    this.#unreadSeconds = this.#responseClaim && response.isBehind ? this.#unreadSeconds + 1 : 0;
    if (this.#unreadSeconds > STARTING_SECONDS + SENDING_SECONDS) response.destroy();
    if (this.#expectedBytes === 0 || body.isComplete) return;
    this.#pressureSeconds += 1;
    const dueBytes = (this.#expectedBytes * (this.#pressureSeconds - STARTING_SECONDS)) / SENDING_SECONDS;
    if (body.waitingBytes < dueBytes) this.evicted();
  }

  /** A small body is treated as per-connection overhead and is not counted, unless its call is waiting. */
  #count(state: ClaimState): void {
    const bytes = this.#retainedBytes;
    this.#endClaim();
    const isWaiting = state === 'deciding' || state === 'held';
    const headBytes = isWaiting ? sizeOf(this.#messages.request.fields, 32) : 0;
    if (isWaiting || bytes > READ_AHEAD_BYTES)
      this.#claim = this.#context.bodyMemory.count(this, state, bytes + headBytes);
  }
}
