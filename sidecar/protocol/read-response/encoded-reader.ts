// Reads the usage from a copy of a compressed response. The client gets the original bytes.

import { finished, type Transform } from 'node:stream';
import type { Usage } from '../../../core/call/usage.ts';
import {
  type Coding,
  createResponseDecoder,
  decodeResponse,
  maxResponseBytes,
  toCoding,
} from '../content-encoding.ts';
import type { JobState, ResponseEnding, ResponseHeadInfo, UsageReader } from '../protocol.ts';
import { ChunkSpan } from './chunk-span.ts';

/**
 * An encoded response up to this size is buffered, and decoded in one step at its end. Most responses are far smaller.
 */
const MAX_ENCODED_BYTES = 524_288;
/** Maximum decoded size for one-step decoding. Decoding 2 MiB takes about 5 ms. */
const MAX_DECODED_BYTES = 2_097_152;

const EMPTY = Buffer.alloc(0);

/**
 * Decodes a response for an inner reader. The usage of a large response becomes available shortly after `end`. Before
 * decoding, or if decoding fails, `outputBytes` is the encoded size, because compression saves about as much as the
 * format adds.
 *
 * Events cannot be removed from an encoded stream, so if the sidecar asked for usage, it must send `accept-encoding:
 * identity`. If the response is encoded anyway, the client sees the extra event.
 */
export class EncodedReader implements UsageReader {
  private readonly coding: Coding;
  private readonly inner: UsageReader;
  private readonly hasText: boolean;
  private readonly copy = new ChunkSpan(MAX_ENCODED_BYTES);
  private encodedBytes = 0;
  private isDecoded = false;
  /** Used only for a large response. */
  private decoder: ResponseDecoder | undefined = undefined;

  /** If `hasText` is false, the response has no output, whatever its size. */
  constructor(coding: Coding, inner: UsageReader, hasText: boolean) {
    this.coding = coding;
    this.inner = inner;
    this.hasText = hasText;
    this.copy.begin(0);
  }

  get outputBytes(): number {
    if (!this.hasText) return 0;
    return this.isDecoded && this.decoder?.isBroken !== true ? this.inner.outputBytes : this.encodedBytes;
  }

  /** Until the response is decoded, the model may have finished at any point. */
  get possibleEndBytes(): number | undefined {
    return this.isDecoded ? this.inner.possibleEndBytes : this.outputBytes;
  }

  usage(): Usage | undefined {
    return this.inner.usage();
  }

  get ending(): ResponseEnding {
    return this.inner.ending ?? 'open';
  }

  get isBlank(): boolean {
    return this.isDecoded && this.inner.isBlank === true;
  }

  get job(): JobState | undefined {
    return this.inner.job;
  }

  get isBehind(): boolean {
    return this.decoder?.isBehind === true;
  }

  push(chunk: Buffer): Buffer {
    this.encodedBytes += chunk.length;
    if (this.decoder === undefined && this.encodedBytes > MAX_ENCODED_BYTES) this.startDecoder(chunk);
    if (this.decoder === undefined) this.copy.carry(chunk, chunk.length);
    else this.decoder.write(chunk);
    return chunk;
  }

  end(): Buffer {
    const { buffered: kept } = this.copy;
    if (this.decoder === undefined && kept !== undefined) {
      const decoded = decodeResponse(this.coding, kept, MAX_DECODED_BYTES);
      if (decoded === undefined) this.startDecoder(kept);
      else this.read(decoded);
    }
    this.decoder?.end();
    this.whenRead(() => this.inner.end());
    return EMPTY;
  }

  whenRead(done: () => void): void {
    if (this.decoder === undefined) done();
    else this.decoder.whenRead(done);
  }

  /** Starts decoding with the buffered bytes. If there are none, `next` is used to detect the format. */
  private startDecoder(next: Buffer): void {
    const kept = this.copy.buffered ?? EMPTY;
    const stream = createResponseDecoder(this.coding, kept.length > 0 ? kept : next);
    if (stream === undefined) return;
    this.decoder = new ResponseDecoder(stream, (decoded) => this.read(decoded));
    this.decoder.write(kept);
  }

  private read(decoded: Buffer): void {
    this.isDecoded = true;
    this.inner.push(decoded);
  }
}

/**
 * Wraps a reader so that it also reads compressed responses. `hasText` is false for responses that never have output.
 */
export function readerFor(
  { contentEncoding }: ResponseHeadInfo,
  decoded: UsageReader,
  hasText = true,
): UsageReader {
  const coding = toCoding(contentEncoding);
  return coding === 'identity' ? decoded : new EncodedReader(coding, decoded, hasText);
}

/** The decoder applies backpressure once more than this many encoded bytes are queued. */
const MAX_WAITING_BYTES = 1_048_576;

/** Decodes one response. Invalid data, or growth beyond `maxResponseBytes`, ends decoding early. */
class ResponseDecoder {
  /** Whether decoding ended early. */
  isBroken = false;
  private readonly stream: Transform;
  private encodedBytes = 0;
  private decodedBytes = 0;
  private waitingBytes = 0;
  private isOver = false;
  private isEnding = false;
  private waiting: (() => void)[] = [];

  /** `read` receives the decoded bytes in order. */
  constructor(stream: Transform, read: (decoded: Buffer) => void) {
    this.stream = stream;
    stream.on('data', (decoded: Buffer) => {
      this.decodedBytes += decoded.length;
      if (this.decodedBytes > maxResponseBytes(this.encodedBytes)) stream.destroy();
      else read(decoded);
    });
    finished(stream, (error) => {
      this.isBroken = error !== undefined && error !== null;
      this.isOver = true;
      this.wake();
    });
  }

  /** True if the queued bytes should be decoded before more are written. */
  get isBehind(): boolean {
    return this.waitingBytes > MAX_WAITING_BYTES && !this.isOver;
  }

  /** Copies the bytes, so the caller keeps its buffer. */
  write(bytes: Buffer): void {
    if (this.stream.destroyed) return;
    this.encodedBytes += bytes.length;
    this.waitingBytes += bytes.length;
    this.stream.write(Buffer.from(bytes), () => {
      this.waitingBytes -= bytes.length;
      if (this.waitingBytes === 0 && !this.isEnding) this.wake();
    });
  }

  end(): void {
    this.isEnding = true;
    this.stream.end();
  }

  /** Calls `done` once, when all written bytes are decoded. After `end`, waits until all output has been read. */
  whenRead(done: () => void): void {
    if (this.isOver || (this.waitingBytes === 0 && !this.isEnding)) done();
    else this.waiting.push(done);
  }

  private wake(): void {
    const { waiting } = this;
    this.waiting = [];
    for (const done of waiting) done();
  }
}
