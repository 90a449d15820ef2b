// Decodes compressed bodies (RFC 9110, section 8.4.1). The decoded copy has a bounded size, and is used only for
// parsing.

import type { Transform } from 'node:stream';
import { promisify } from 'node:util';
import {
  type BrotliOptions,
  brotliDecompress,
  brotliDecompressSync,
  constants,
  createBrotliDecompress,
  createGunzip,
  createInflate,
  createInflateRaw,
  createZstdDecompress,
  gunzip,
  gunzipSync,
  inflate,
  inflateRaw,
  inflateRawSync,
  inflateSync,
  type ZlibOptions,
  type ZstdOptions,
  zstdDecompress,
  zstdDecompressSync,
} from 'node:zlib';

/** The supported codings. `unknown` means any other coding, or multiple codings. */
export type Coding = 'identity' | 'gzip' | 'deflate' | 'br' | 'zstd' | 'unknown';

export type DecodedBody =
  | { readonly kind: 'decoded'; readonly body: Buffer }
  /** Larger than allowed, or compressed at a suspicious ratio. */
  | { readonly kind: 'too-large' }
  /** `problem` is a one-sentence error message with the fix. */
  | { readonly kind: 'invalid'; readonly problem: string };

/**
 * Text compresses 3 to 20 times. A body that expands more than 100 times is a decompression bomb, unless it stays
 * small.
 */
export const MAX_RATIO = 100;
const SMALL_REQUEST_BYTES = 65_536;
/**
 * Responses up to this size are exempt from the ratio check. If a model repeats itself until it reaches its output cap,
 * the response compresses 1000:1, and it is also the most expensive kind of response.
 */
const SMALL_RESPONSE_BYTES = 32 * 1_048_576;

/** The coding that a Content-Encoding header names; '' and `identity` are the same. */
export function toCoding(header: string): Coding {
  const name = header.trim().toLowerCase();
  switch (name) {
    case '':
    case 'identity':
      return 'identity';
    case 'gzip':
    case 'x-gzip':
      return 'gzip';
    case 'deflate':
    case 'br':
    case 'zstd':
      return name;
    default:
      return 'unknown';
  }
}

/**
 * Decodes a request body for parsing; the body to forward is the original. Runs off the event loop. Never rejects. The
 * result has at most `maxBytes`, and at most 100 times the bytes that were sent (64 KiB are always allowed).
 */
export async function decodeRequestBody(
  body: Buffer,
  encoding: string,
  maxBytes: number,
): Promise<DecodedBody> {
  const coding = toCoding(encoding);
  if (coding === 'identity') return { kind: 'decoded', body };
  if (coding === 'unknown') {
    return {
      kind: 'invalid',
      problem: 'content-encoding must be exactly one of gzip, deflate, br or zstd',
    };
  }
  try {
    return { kind: 'decoded', body: await decode(coding, body, maxDecodedBytes(body.length, maxBytes)) };
  } catch (error) {
    if (isTooLarge(error)) return { kind: 'too-large' };
    return { kind: 'invalid', problem: `the body must be valid ${coding}, as declared in content-encoding` };
  }
}

/** Returns the maximum size that `decodeRequestBody` can produce for a body of `sentBytes`. */
export function maxDecodedBytes(sentBytes: number, maxBytes: number): number {
  return Math.min(maxBytes, Math.max(SMALL_REQUEST_BYTES, MAX_RATIO * sentBytes));
}

/** Options for decoding a truncated body. They are functions, because constants would load zlib in every process. */
const cutZlib = (): ZlibOptions => ({ finishFlush: constants.Z_SYNC_FLUSH });
const cutBrotli = (): BrotliOptions => ({ finishFlush: constants.BROTLI_OPERATION_FLUSH });
const cutZstd = (): ZstdOptions => ({ finishFlush: constants.ZSTD_e_flush });

/**
 * Synchronously decodes as much of a response as has arrived. Returns undefined if the body is invalid in its coding,
 * or larger than `maxBytes` or `maxResponseBytes`. Set `isLarge` if the result is known to be megabytes in size.
 */
export function decodeResponse(
  coding: Coding,
  body: Buffer,
  maxBytes: number,
  { isLarge = false } = {},
): Buffer | undefined {
  const maxOutputLength = Math.min(maxBytes, maxResponseBytes(body.length));
  // Decode a large body into one chunk. Joining small chunks doubles the memory usage, whereas the unused end of a
  // large chunk is never allocated.
  const bounds = { maxOutputLength, chunkSize: constants.Z_DEFAULT_CHUNK + (isLarge ? maxOutputLength : 0) };
  try {
    switch (coding) {
      case 'gzip':
        return gunzipSync(body, { ...cutZlib(), ...bounds });
      case 'deflate':
        return (isZlib(body) ? inflateSync : inflateRawSync)(body, { ...cutZlib(), ...bounds });
      case 'br':
        return brotliDecompressSync(body, { ...cutBrotli(), ...bounds });
      case 'zstd':
        return zstdDecompressSync(body, { ...cutZstd(), ...bounds });
      case 'identity':
        return body;
      case 'unknown':
        return undefined;
    }
  } catch {
    return undefined;
  }
}

/**
 * Creates a stream that decodes a response off the event loop; undefined for identity and unknown codings. `first` is
 * the response's first bytes.
 */
export function createResponseDecoder(coding: Coding, first: Buffer): Transform | undefined {
  switch (coding) {
    case 'gzip':
      return createGunzip(cutZlib());
    case 'deflate':
      return (isZlib(first) ? createInflate : createInflateRaw)(cutZlib());
    case 'br':
      return createBrotliDecompress(cutBrotli());
    case 'zstd':
      return createZstdDecompress(cutZstd());
    case 'identity':
    case 'unknown':
      return undefined;
  }
}

type ReadableCoding = Exclude<Coding, 'identity' | 'unknown'>;

function decode(coding: ReadableCoding, body: Buffer, maxOutputLength: number): Promise<Buffer> {
  const options = { maxOutputLength };
  if (coding === 'gzip') return promisify(gunzip)(body, options);
  if (coding === 'br') return promisify(brotliDecompress)(body, options);
  if (coding === 'zstd') return promisify(zstdDecompress)(body, options);
  return promisify(isZlib(body) ? inflate : inflateRaw)(body, options);
}

/** Returns the maximum decoded size allowed for a response with `encodedBytes` compressed bytes. */
export function maxResponseBytes(encodedBytes: number): number {
  return Math.max(SMALL_RESPONSE_BYTES, MAX_RATIO * encodedBytes);
}

/**
 * Whether the body has a zlib header (RFC 1950, section 2.2). `deflate` means the zlib format, but raw deflate data is
 * sent under that name too.
 */
function isZlib(body: Buffer): boolean {
  const [method = 0, flags = 0] = body;
  return (method & 0x0f) === 8 && ((method << 8) | flags) % 31 === 0;
}

function isTooLarge(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ERR_BUFFER_TOO_LARGE';
}
