import { randomBytes } from 'node:crypto';
import {
  brotliCompressSync,
  constants,
  createBrotliCompress,
  createGzip,
  createZstdCompress,
  deflateSync,
  gzipSync,
  zstdCompressSync,
} from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { messages } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { chat } from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import { embeddings } from '../../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import type { Endpoint, UsageReader } from '../../../../sidecar/protocol/protocol.ts';
import { whenRead } from '../../../../sidecar/protocol/when-read.ts';
import { coarseAndFine, cutAt, inPieces } from '../cuts.ts';
import { factsWith, PLAIN, readFixture, readThrough, STREAM } from '../transcript.ts';

const CODINGS = [
  ['gzip', gzipSync],
  ['deflate', deflateSync],
  // Use a fast quality setting, as servers do. The default takes seconds for a large response.
  ['br', (plain: Buffer) => brotliCompressSync(plain, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } })],
  ['zstd', zstdCompressSync],
] as const;

const ANSWERS = [
  ['openai-plain.json', chat, PLAIN],
  ['openai-text.sse', chat, STREAM],
  ['anthropic-plain.json', messages, PLAIN],
  ['anthropic-text.sse', messages, STREAM],
] as const;

function createReader(endpoint: Endpoint, head: typeof PLAIN, coding: string): UsageReader {
  // A compressed stream passes through unchanged, even if usage was spliced into the request.
  return endpoint.createUsageReader(factsWith({ usageSpliced: true }), { ...head, contentEncoding: coding });
}

const SENTENCE = 'The governor holds the engine at one speed, and never asks why it should. ';

const untilRead = (reader: UsageReader): Promise<void> => new Promise((done) => whenRead(reader, done));

describe.each(CODINGS)('a response encoded with %s', (coding, encode) => {
  it.each(ANSWERS)('is parsed like the unencoded %s and forwarded unchanged', (fixture, endpoint, head) => {
    const plain = readFixture(fixture);
    const encoded = encode(plain);
    const { usage, outputBytes } = readThrough(endpoint.createUsageReader(factsWith(), head), [plain]);
    for (const chunks of coarseAndFine(encoded)) {
      expect(readThrough(createReader(endpoint, head, coding), chunks)).toEqual({
        out: encoded.toString('latin1'),
        usage,
        outputBytes,
      });
    }
  });

  it('uses bounded memory and reports no usage if it is a decompression bomb', async () => {
    const bomb = encode(Buffer.alloc(64 * 1_048_576));
    const reader = createReader(chat, PLAIN, coding);
    const before = process.memoryUsage().arrayBuffers;
    expect(reader.push(bomb)).toBe(bomb);
    reader.end();
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(8 * 1_048_576);
    await untilRead(reader);
    expect([reader.usage(), reader.outputBytes]).toEqual([undefined, bomb.length]);
  });

  it('is forwarded and estimated from its byte count if it is corrupt', () => {
    const garbage = Buffer.from(`not ${coding} at all`);
    expect(readThrough(createReader(chat, STREAM, coding), [garbage])).toEqual({
      out: garbage.toString(),
      usage: undefined,
      outputBytes: garbage.length,
    });
  });

  it('is estimated from its byte count without buffering if it is corrupt and large', async () => {
    const reader = createReader(chat, PLAIN, coding);
    const chunk = Buffer.alloc(65_536, 1);
    const before = process.memoryUsage().arrayBuffers;
    for (let pushed = 0; pushed < 100; pushed += 1) {
      expect(reader.push(chunk)).toBe(chunk);
      if (reader.isBehind) await untilRead(reader);
    }
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(4 * 1_048_576);
    reader.end();
    await untilRead(reader);
    expect([reader.usage(), reader.outputBytes, reader.isBehind]).toEqual([undefined, 6_553_600, false]);
  });

  it.each([
    ['dense', Array.from({ length: 25_000 }, () => randomBytes(8).toString('hex') + SENTENCE).join('')],
    ['repetitive model output', SENTENCE.repeat(8_000)],
    ['extremely repetitive model output', SENTENCE.repeat(30_000)],
    ['nearly incompressible output', randomBytes(600_000).toString('base64')],
  ])(
    'is fully read and forwarded unchanged even if its encoded or decoded size is large: %s',
    async (_how, content) => {
      const usage = { prompt_tokens: 7, completion_tokens: 900_000 };
      const encoded = encode(Buffer.from(JSON.stringify({ choices: [{ message: { content } }], usage })));
      const reader = createReader(chat, PLAIN, coding);
      for (const chunk of inPieces(encoded, 65_536)) {
        // Simulate a socket that reuses its buffer.
        const own = Buffer.from(chunk);
        expect(reader.push(own)).toBe(own);
        own.fill(0);
        if (reader.isBehind) await untilRead(reader);
      }
      reader.end();
      await untilRead(reader);
      expect(reader.usage()).toMatchObject({ inputTokens: 7, outputTokens: 900_000 });
      expect([reader.outputBytes, reader.ending]).toEqual([content.length, 'whole']);
    },
  );
});

describe('a truncated encoded stream', () => {
  it.each([
    ['gzip', () => createGzip({ flush: constants.Z_SYNC_FLUSH })],
    ['br', () => createBrotliCompress({ flush: constants.BROTLI_OPERATION_FLUSH })],
    ['zstd', () => createZstdCompress({ flush: constants.ZSTD_e_flush })],
  ] as const)('reports the data flushed before the truncation (%s)', async (coding, createEncoder) => {
    const plain = readFixture('anthropic-text.sse');
    const encoder = createEncoder();
    const sent: Buffer[] = [];
    encoder.on('data', (bytes: Buffer) => sent.push(bytes));
    for (const chunk of cutAt(plain, [400, 800]))
      await new Promise((resolve) => encoder.write(chunk, resolve));
    encoder.destroy();
    const { usage } = readThrough(createReader(messages, STREAM, coding), sent);
    expect(usage).toMatchObject({ inputTokens: 25, cacheReadTokens: 2_048 });
  });
});

describe('an undecodable embeddings response', () => {
  it('does not count as output', () => {
    const reader = createReader(embeddings, PLAIN, 'compress');
    expect(readThrough(reader, [Buffer.alloc(100_000)])).toMatchObject({ usage: undefined, outputBytes: 0 });
  });
});

describe('a response with an unsupported encoding', () => {
  it.each(['compress', 'gzip, br', 'dcz'])('is forwarded and estimated from its byte count: %s', (coding) => {
    const bytes = readFixture('openai-plain.json');
    expect(readThrough(createReader(chat, PLAIN, coding), [bytes])).toEqual({
      out: bytes.toString('latin1'),
      usage: undefined,
      outputBytes: bytes.length,
    });
  });
});
