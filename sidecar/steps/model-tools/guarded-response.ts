// Wraps a model response so that its tool calls are decided while it streams. It merges consecutive provider responses
// into one. If any tool rule is enforced, a response that cannot be parsed is blocked.

import { type Coding, decodeResponse, toCoding } from '../../protocol/content-encoding.ts';
import { COPIES, type ResponseMemory } from '../../protocol/response/response-memory.ts';
import { type ToolDialect, UnreadableResponse } from '../../protocol/tool-calls/tool-dialect.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { type Fields, fieldValue, NO_FIELDS, withoutFields } from '../../transport/http1/fields.ts';
import { READ_AHEAD_BYTES } from '../../transport/http1/incoming-body.ts';
import { latin1Of } from '../../transport/http1/latin1.ts';
import type { ResponseWriter } from '../../transport/http1/request-handler.ts';
import { ResponseFilter, type ToolJudge } from './response-filter.ts';

/** While output is buffered, the client gets a keep-alive after this many seconds without data. */
const KEEP_ALIVE_SECONDS = 5;

/** Nearly every response is smaller than this when decompressed. */
const SMALL_DECODED_BYTES = 4 * 2 ** 20;
const UNDECODABLE = 'its compressed body is corrupt or larger than --max-body';

export interface ResponseGuard extends ToolJudge {
  readonly dialect: ToolDialect;
  readonly maxBytes: number;
  /** Headers that are added to the response. */
  readonly fields: Fields;
  /**
   * Called when a response has ended, before the agent can act on it. Returns true if a follow-up response is
   * requested. That is possible only if `isWhole` is true.
   */
  onResponseEnd(latest: Pick<ResponseFilter, 'assemble' | 'providerCalls'>, isWhole: boolean): boolean;
  /** Ends the client's response with an error. */
  fail(cause: string): void;
}

type Head = { readonly status: number; readonly fields: Fields; readonly reason: string | undefined };

/**
 * The state of a guarded response.
 * - waiting: waiting for the headers of the first response.
 * - asking: waiting for the headers of a follow-up response.
 * - passing: a provider error, or a response that cannot be parsed, is forwarded unchanged.
 * - reading: a response is arriving.
 * - read: the entire response has arrived, and either a call is held or there is no memory to decode it.
 */
type State = 'waiting' | 'passing' | 'reading' | 'read' | 'asking' | 'done';

export class GuardedResponse implements ResponseWriter {
  readonly #out: ResponseWriter;
  readonly #guard: ResponseGuard;
  readonly #room: ResponseMemory;
  readonly #filter: ResponseFilter;
  #state: State = 'waiting';
  /** The response head, buffered until it is sent. */
  #head: Head | undefined;
  /** The compressed body from a server that ignored `accept-encoding: identity`. It is decoded once it is complete. */
  #packed: { readonly coding: Coding; text: string } | undefined;
  /** The bytes received but not yet sent. Kept only while the response may still be passed through unparsed. */
  #unsent: string | undefined;
  #trailers = NO_FIELDS;
  #quietSeconds = 0;
  #onDrain: (() => void) | undefined;

  constructor(out: ResponseWriter, guard: ResponseGuard, room: ResponseMemory) {
    this.#room = room;
    this.#out = out;
    this.#guard = guard;
    // Defer the callback, because the governor is in the middle of waking other calls.
    this.#filter = new ResponseFilter(guard.dialect, guard, guard.maxBytes, () =>
      queueMicrotask(() => this.#next()),
    );
  }

  get keepsAlive(): boolean {
    return this.#out.keepsAlive;
  }

  set keepsAlive(keepsAlive: boolean) {
    this.#out.keepsAlive = keepsAlive;
  }

  get hasBegun(): boolean {
    return this.#state !== 'waiting' && this.#state !== 'asking';
  }

  /** Whether the response has ended or was closed. */
  get isDone(): boolean {
    return this.#state === 'done';
  }

  get isBehind(): boolean {
    return this.#out.isBehind || (this.#state !== 'passing' && (this.#filter.isFull || !this.#mayGrow()));
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    if (event === 'drain') this.#onDrain = listener;
    this.#out.on(event, listener);
  }

  inform(status: number, fields: Fields): void {
    this.#out.inform(status, fields);
  }

  begin(status: number, fields: Fields, reason?: string): void {
    const isSuccess = status < 300;
    if (this.#state === 'waiting' && !isSuccess) {
      this.#state = 'passing';
      this.#out.begin(status, [...fields, ...this.#guard.fields], reason);
    } else if (this.#state === 'waiting') {
      this.#head = { status, fields, reason };
      this.#unsent = this.#guard.isWatching ? '' : undefined;
      this.#beginResponse(fields);
    } else if (this.#state === 'asking' && isSuccess) {
      this.#filter.next();
      this.#beginResponse(fields);
    } else if (this.#state === 'asking') this.#finish(toBytes(this.#filter.end()));
  }

  flushHead(): void {
    this.#sendHead(undefined);
    this.#out.flushHead();
  }

  write(data: Buffer): void {
    if (this.#state === 'passing') this.#out.write(data);
    else if (this.#state === 'reading') this.#consume(data);
  }

  end(data: Buffer, trailers = NO_FIELDS): void {
    if (this.#state === 'passing') this.#out.end(data, trailers);
    if (this.#state !== 'reading') return;
    this.#state = 'read';
    this.#trailers = trailers;
    this.#consume(data);
  }

  destroy(): void {
    this.#out.destroy();
    this.close();
  }

  /** Stops writing. */
  close(): void {
    const isInResponse = this.#state === 'reading' || this.#state === 'read';
    this.#state = 'done';
    if (isInResponse) this.#guard.onResponseEnd(this.#filter, false);
    this.#filter.close();
  }

  /**
   * Sends a keep-alive if one is due. Call this every second. `mayBegin` allows one before the head of the response has
   * been sent.
   */
  tick(mayBegin = true): void {
    const isKeeping = this.#state !== 'done' && this.#state !== 'passing' && !this.#filter.isTransparent;
    if (isKeeping && ++this.#quietSeconds >= KEEP_ALIVE_SECONDS && (mayBegin || this.#head === undefined))
      this.#send(toBytes(this.#filter.takeKeepAlive()));
  }

  #beginResponse(fields: Fields): void {
    const coding = toCoding(fieldValue(fields, 'content-encoding') ?? '');
    this.#packed = coding === 'identity' ? undefined : { coding, text: '' };
    this.#state = 'reading';
  }

  #mayGrow(): boolean {
    return this.#room.mayGrow(() => this.#next());
  }

  #next(): void {
    if (this.#state !== 'reading' && this.#state !== 'read') return;
    this.#consume(NO_BYTES);
    this.#onDrain?.();
  }

  #consume(given: Buffer): void {
    try {
      const data = this.#unpack(given);
      if (data === undefined) return;
      this.#room.setResponseBytes(this.#filter.bufferedBytes + COPIES * data.length);
      const output = this.#toOutput(data);
      if (this.#state === 'read' && !this.#filter.isHeld) this.#endResponse(output);
      else this.#send(output);
    } catch (error) {
      // Other errors are possible too, for example if the JSON is nested too deeply to serialize.
      this.#giveUp(error instanceof UnreadableResponse ? error.message : 'it has an unexpected format');
    }
  }

  /** Filters this data, and returns what can go to the agent. */
  #toOutput(data: Buffer): Buffer {
    const filter = this.#filter;
    const piece = latin1Of(data);
    if (this.#unsent !== undefined) this.#unsent += piece;
    const wasTransparent = filter.isTransparent;
    filter.push(piece, this.#state === 'read');
    const text = filter.takeOutput();
    if (text === '') return NO_BYTES;
    this.#unsent = this.#unsent?.slice(text.length);
    if (!wasTransparent || filter.hasWithheld) return toBytes(text);
    return filter.isTransparent ? data : data.subarray(0, text.length);
  }

  #giveUp(cause: string): void {
    const [state, unsent] = [this.#state, this.#unsent];
    const isAsItCame = state !== 'asking' && this.#packed === undefined && !this.#filter.hasWithheld;
    this.close();
    if (unsent === undefined || !isAsItCame) this.#guard.fail(cause);
    else if (state === 'read') this.#finish(toBytes(unsent));
    else {
      this.#state = 'passing';
      this.#sendHead(undefined);
      this.#send(toBytes(unsent));
    }
  }

  /**
   * Decompresses the body. Returns undefined while the body is incomplete or no memory is available. Memory must be
   * reserved because even a small body can expand to any size.
   */
  #unpack(data: Buffer): Buffer | undefined {
    const packed = this.#packed;
    const { maxBytes } = this.#guard;
    if (packed === undefined) return data;
    packed.text += data.toString('latin1');
    this.#room.setResponseBytes(COPIES * (packed.text.length + READ_AHEAD_BYTES));
    if (this.#state === 'reading' ? packed.text.length <= maxBytes : !this.#mayGrow()) return undefined;
    if (this.#state === 'reading') throw new UnreadableResponse(UNDECODABLE);
    const bytes = toBytes(packed.text);
    let body = decodeResponse(packed.coding, bytes, Math.min(maxBytes, SMALL_DECODED_BYTES));
    if (body === undefined) {
      // The decompressed size is unknown, so reserve memory for the maximum before allocating.
      this.#room.setResponseBytes(COPIES * maxBytes);
      if (!this.#mayGrow()) return undefined;
      body = decodeResponse(packed.coding, bytes, maxBytes, { isLarge: true });
      // Release the memory reservation. Otherwise the maximum size would stay reserved while a tool call is held, which
      // would pause other responses.
      this.#room.setResponseBytes(0);
    }
    if (body === undefined) throw new UnreadableResponse(UNDECODABLE);
    this.#packed = undefined;
    return body;
  }

  #endResponse(output: Buffer): void {
    this.#state = 'asking';
    if (this.#guard.onResponseEnd(this.#filter, true)) this.#send(output);
    else if (this.#filter.isTransparent) this.#finish(output);
    else this.#finish(Buffer.concat([output, toBytes(this.#filter.end())]));
  }

  #send(output: Buffer): void {
    if (output.length === 0) return;
    this.#quietSeconds = 0;
    this.#sendHead(undefined);
    this.#out.write(output);
  }

  #finish(output: Buffer): void {
    this.#state = 'done';
    this.#sendHead(this.#trailers.length === 0 ? output.length : undefined);
    this.#out.end(output, this.#trailers);
  }

  #sendHead(bodyBytes: number | undefined): void {
    const head = this.#head;
    if (head === undefined) return;
    this.#head = undefined;
    const fields = withoutFields(head.fields, BODY_HEADERS);
    fields.push(...this.#guard.fields);
    if (bodyBytes !== undefined) fields.push('content-length', String(bodyBytes));
    this.#out.begin(head.status, fields, head.reason);
  }
}

const BODY_HEADERS = ['content-length', 'content-encoding'];

function toBytes(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}
