// Reads an encoded answer beside its way; the caller gets the very bytes that came.

import type { Usage } from '../../../core/call/usage.ts';
import { AnswerDecoder } from './answer-decoder.ts';
import { ChunkSpan } from './chunk-span.ts';
import { type Coding, createAnswerDecoder, decodeAnswer, toCoding } from '../content-encoding.ts';
import type { AnswerEnd, AnswerHead, JobState, UsageReader } from '../protocol.ts';

/** Of an encoded answer so much is kept, and decoded at its end in one step. Most answers of models are far smaller. */
const MAX_ENCODED_BYTES = 524_288;
/** 2 MiB take about 5 ms. */
const MAX_DECODED_BYTES = 2_097_152;

const EMPTY = Buffer.alloc(0);

/**
 * A reader over the reader of the decoded answer. Usage is known once it is read, which of a large one is a moment after
 * `end`. Until something is decoded, and for what cannot be, `outputBytes` is the number of encoded bytes: text shrinks
 * about as much as the format around it adds.
 *
 * Nothing can be taken out of an encoded stream. Where usage was spliced into the request, the proxy must therefore send
 * `accept-encoding: identity`; if the answer is encoded all the same, the caller sees the extra event.
 */
export class EncodedReader implements UsageReader {
  private readonly coding: Coding;
  private readonly inner: UsageReader;
  private readonly hasText: boolean;
  private readonly copy = new ChunkSpan(MAX_ENCODED_BYTES);
  private encodedBytes = 0;
  private isDecoded = false;
  /** Of a large answer. */
  private decoder: AnswerDecoder | undefined = undefined;

  /** Without text in the answer there is no output, whatever its size. */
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

  usage(): Usage | undefined {
    return this.inner.usage();
  }

  get ending(): AnswerEnd {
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
    const { kept } = this.copy;
    if (this.decoder === undefined && kept !== undefined) {
      const decoded = decodeAnswer(this.coding, kept, MAX_DECODED_BYTES);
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

  /** What is kept goes first. `next` shows what it is when nothing was. */
  private startDecoder(next: Buffer): void {
    const kept = this.copy.kept ?? EMPTY;
    const stream = createAnswerDecoder(this.coding, kept.length > 0 ? kept : next);
    if (stream === undefined) return;
    this.decoder = new AnswerDecoder(stream, (decoded) => this.read(decoded));
    this.decoder.write(kept);
  }

  private read(decoded: Buffer): void {
    this.isDecoded = true;
    this.inner.push(decoded);
  }
}

/** A reader of the answer as it comes, from one of the decoded answer. `hasText` is false where there is never any output. */
export function readerFor(
  { contentEncoding }: AnswerHead,
  decoded: UsageReader,
  hasText = true,
): UsageReader {
  const coding = toCoding(contentEncoding);
  return coding === 'identity' ? decoded : new EncodedReader(coding, decoded, hasText);
}
