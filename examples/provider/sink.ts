// Writes a body to the socket, optionally encoded or byte by byte, and with backpressure.

import type { ServerResponse } from 'node:http';
import {
  brotliCompressSync,
  constants,
  createBrotliCompress,
  createGzip,
  createZstdCompress,
  gzipSync,
  zstdCompressSync,
} from 'node:zlib';
import type { Behaviour } from './behaviour.ts';

/** A response in progress. `gone` is aborted when the caller disconnects or the response ends. */
export type Exchange = {
  readonly response: ServerResponse;
  readonly gone: AbortSignal;
  readonly sleep: Sleep;
};

/** Settles after `waitMs`, or when the signal is aborted. */
export type Sleep = (waitMs: number, signal: AbortSignal) => Promise<void>;

export interface Sink {
  /** Resolves to true once the operating system has the bytes, or to false if the caller has disconnected. */
  write(bytes: Buffer): Promise<boolean>;
  /** Ends the body. */
  end(): Promise<void>;
}

type Encoding = Behaviour['encoding'];

/** Resolves to true after `waitMs`, or to false if the caller disconnects first. */
export async function pause(waitMs: number, { gone, sleep }: Exchange): Promise<boolean> {
  if (waitMs !== 0) await sleep(waitMs, gone).catch(() => undefined);
  return !gone.aborted;
}

/** Compresses a complete body with this content encoding. */
export function encodeBody(body: Buffer, encoding: Encoding): Buffer {
  switch (encoding) {
    case 'identity':
      return body;
    case 'gzip':
      return gzipSync(body);
    case 'br':
      return brotliCompressSync(body);
    case 'zstd':
      return zstdCompressSync(body);
  }
}

/**
 * Creates a sink that writes bytes unchanged. With `gapMs`, it writes one byte at a time, with that pause in between.
 */
export function createPlainSink(exchange: Exchange, gapMs: number | undefined): Sink {
  const { response, gone } = exchange;
  const write = (bytes: Buffer): Promise<boolean> => writeTo(response, bytes, gone);
  const drip = async (bytes: Buffer): Promise<boolean> => {
    for (let index = 0; index < bytes.length; index += 1) {
      if (!(await write(bytes.subarray(index, index + 1)))) return false;
      if (!(await pause(gapMs ?? 0, exchange))) return false;
    }
    return true;
  };
  return {
    write: gapMs === undefined ? write : drip,
    end: async () => {
      response.end();
    },
  };
}

/** A sink that encodes a stream and flushes the encoder at each write, so that every event is sent immediately. */
export function createEncodingSink(
  target: Sink,
  encoding: Exclude<Encoding, 'identity'>,
  gone: AbortSignal,
): Sink {
  const encoder = createEncoder(encoding);
  gone.addEventListener('abort', () => encoder.destroy(), { once: true });
  const encoded: Buffer[] = [];
  encoder.on('data', (bytes: Buffer) => encoded.push(bytes));
  const forward = async (): Promise<boolean> => {
    const bytes = Buffer.concat(encoded.splice(0));
    return bytes.length === 0 || target.write(bytes);
  };
  return {
    write: async (bytes) => {
      await new Promise((resolve) => encoder.write(bytes, resolve));
      return forward();
    },
    end: async () => {
      const closed = new Promise((resolve) => encoder.on('close', resolve));
      encoder.end();
      await closed;
      if (await forward()) await target.end();
    },
  };
}

function createEncoder(encoding: Exclude<Encoding, 'identity'>): ReturnType<typeof createGzip> {
  switch (encoding) {
    case 'gzip':
      return createGzip({ flush: constants.Z_SYNC_FLUSH });
    case 'br':
      return createBrotliCompress({ flush: constants.BROTLI_OPERATION_FLUSH });
    case 'zstd':
      return createZstdCompress({ flush: constants.ZSTD_e_flush });
  }
}

function writeTo(response: ServerResponse, bytes: Buffer, gone: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    if (gone.aborted) {
      resolve(false);
      return;
    }
    const leave = (): void => resolve(false);
    gone.addEventListener('abort', leave, { once: true });
    response.write(bytes, () => {
      gone.removeEventListener('abort', leave);
      resolve(!gone.aborted);
    });
  });
}
