import {
  brotliCompressSync,
  constants,
  deflateRawSync,
  deflateSync,
  gzipSync,
  zstdCompressSync,
} from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { decodeRequestBody } from '../../../sidecar/protocol/content-encoding.ts';

const MIB = 1_048_576;
const BODY = Buffer.from(
  JSON.stringify({ model: 'm', messages: Array.from({ length: 200 }, (_, n) => ({ content: `item ${n}` })) }),
);

const CODINGS: readonly (readonly [header: string, encode: (body: Buffer) => Buffer])[] = [
  ['gzip', gzipSync],
  ['x-gzip', gzipSync],
  ['GZIP ', gzipSync],
  ['deflate', deflateSync],
  ['deflate', deflateRawSync],
  ['br', brotliCompressSync],
  ['zstd', zstdCompressSync],
];

/** 64 MiB of zeros for building decompression bombs. */
const ZEROS = Buffer.alloc(64 * MIB);

describe('an encoded request body', () => {
  it.each(CODINGS)('is decoded from %s', async (header, encode) => {
    expect(await decodeRequestBody(encode(BODY), header, MIB)).toEqual({ kind: 'decoded', body: BODY });
  });

  it.each(['', 'identity', ' Identity'])(
    'is returned as the same buffer if the encoding is %j',
    async (header) => {
      const decoded = await decodeRequestBody(BODY, header, 1);
      expect(decoded.kind === 'decoded' && decoded.body === BODY).toBe(true);
    },
  );

  it.each(['compress', 'gzip, br', 'gzip, gzip', 'aes128gcm', 'constructor'])(
    'is rejected with a list of supported encodings if its encoding is %s',
    async (header) => {
      expect(await decodeRequestBody(gzipSync(BODY), header, MIB)).toEqual({
        kind: 'invalid',
        problem: expect.stringContaining('gzip, deflate, br or zstd'),
      });
    },
  );

  it.each(CODINGS)(
    'is rejected if it is truncated, empty or in another format (%s)',
    async (header, encode) => {
      const encoded = encode(BODY);
      for (const body of [encoded.subarray(0, encoded.length - 3), Buffer.alloc(0), BODY]) {
        expect(await decodeRequestBody(body, header, MIB)).toMatchObject({ kind: 'invalid' });
      }
    },
  );

  it.each(CODINGS)('is rejected if its decoded size would exceed the limit (%s)', async (header, encode) => {
    const encoded = encode(BODY);
    expect(await decodeRequestBody(encoded, header, BODY.length - 1)).toEqual({ kind: 'too-large' });
    expect(await decodeRequestBody(encoded, header, BODY.length)).toMatchObject({ kind: 'decoded' });
  });

  it.each(CODINGS)(
    'stops being decoded at 100 times its size if it is a decompression bomb (%s)',
    async (header, encode) => {
      const bomb = encode(ZEROS);
      expect(bomb.length).toBeLessThan(ZEROS.length / 500);
      const before = process.memoryUsage().arrayBuffers;
      expect(await decodeRequestBody(bomb, header, 32 * MIB)).toEqual({ kind: 'too-large' });
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(8 * MIB);
    },
  );

  it('may expand from a few bytes to 64 KiB', async () => {
    const body = Buffer.alloc(65_536, 0x20);
    expect(await decodeRequestBody(brotliCompressSync(body), 'br', MIB)).toMatchObject({ kind: 'decoded' });
    const longer = Buffer.alloc(65_537, 0x20);
    expect(await decodeRequestBody(brotliCompressSync(longer), 'br', MIB)).toEqual({ kind: 'too-large' });
  });

  it('is decoded as the concatenation of its gzip members', async () => {
    const body = Buffer.concat([gzipSync('{"model":'), gzipSync('"m"}', { level: constants.Z_BEST_SPEED })]);
    expect(await decodeRequestBody(body, 'gzip', MIB)).toEqual({
      kind: 'decoded',
      body: Buffer.from('{"model":"m"}'),
    });
  });
});
