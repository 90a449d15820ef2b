import { describe, expect, it } from 'vitest';
import { createUsageReader } from '../../../../../sidecar/protocol/gemini/generate/endpoint.ts';
import type { UsageReader } from '../../../../../sidecar/protocol/protocol.ts';
import { coarseAndFine } from '../../cuts.ts';
import { factsWith, PLAIN, readThrough, STREAM } from '../../transcript.ts';

type Chunk = Readonly<Record<string, unknown>>;

const SIGNATURE = 'c2lnbmF0dXJl'.repeat(500);

function chunk(text: string, usageMetadata?: object, finishReason?: string): Chunk {
  const content = { role: 'model', parts: [{ text, thoughtSignature: SIGNATURE }] };
  return {
    candidates: [{ content, ...(finishReason && { finishReason }), index: 0 }],
    ...(usageMetadata && { usageMetadata }),
    modelVersion: 'gemini-4-neon-002',
  };
}

/** The formats in which the same chunks can arrive. */
const WAYS = {
  events: (chunks: readonly Chunk[]) =>
    chunks.map((each) => `data: ${JSON.stringify(each)}\r\n\r\n`).join(''),
  list: (chunks: readonly Chunk[]) => `[${chunks.map((each) => JSON.stringify(each)).join(',\r\n')}]`,
};
type Way = keyof typeof WAYS;

function readerOf(way: Way | 'plain', model = 'gemini-4-neon'): UsageReader {
  return createUsageReader(model, factsWith({ stream: way !== 'plain' }), way === 'events' ? STREAM : PLAIN);
}

function readPlain(answer: object, model?: string) {
  const reader = readerOf('plain', model);
  return { ...readThrough(reader, [Buffer.from(JSON.stringify(answer))]), ending: reader.ending };
}

describe('generateContent usage', () => {
  it('counts thoughts as output, tool results as input, and cached input once', () => {
    const usageMetadata = {
      promptTokenCount: 1000,
      cachedContentTokenCount: 800,
      toolUsePromptTokenCount: 50,
      candidatesTokenCount: 30,
      thoughtsTokenCount: 200,
      totalTokenCount: 1280,
      promptTokensDetails: [{ modality: 'TEXT', tokenCount: 1000 }],
      serviceTier: 'PRIORITY',
    };
    expect(readPlain(chunk('hello', usageMetadata, 'STOP'))).toMatchObject({
      usage: {
        inputTokens: 250,
        cacheReadTokens: 800,
        cacheWriteTokens: 0,
        outputTokens: 230,
        model: 'gemini-4-neon-002',
        tier: 'priority',
      },
      outputBytes: 5,
      ending: 'whole',
    });
  });

  it('includes output that appears only in the total', () => {
    const { usage } = readPlain(chunk('hello', { promptTokenCount: 10, totalTokenCount: 25 }));
    expect(usage).toMatchObject({ inputTokens: 10, outputTokens: 15 });
  });

  it('includes the input of a blocked prompt', () => {
    const usageMetadata = { promptTokenCount: 10, totalTokenCount: 10 };
    expect(readPlain({ promptFeedback: { blockReason: 'SAFETY' }, usageMetadata })).toMatchObject({
      usage: { inputTokens: 10, outputTokens: 0 },
      ending: 'whole',
    });
  });

  it.each([
    ['gemini-4-neon', 3],
    ['gemini-2.5-pro', 1],
  ])('includes the web searches that %s is billed for', (model, webSearches) => {
    const groundingMetadata = { webSearchQueries: ['a', 'b', 'c'], groundingChunks: [{ web: { uri: 'u' } }] };
    const candidates = [{ content: { parts: [{ text: 'hello' }] }, groundingMetadata }];
    const answer = { candidates, usageMetadata: { promptTokenCount: 10 } };
    expect(readPlain(answer, model).usage).toMatchObject({ webSearches });
  });
});

describe.each<Way>(['events', 'list'])('a stream in the %s format', (way) => {
  const chunks = [
    chunk('one ', { promptTokenCount: 10, totalTokenCount: 10 }),
    chunk('two ', { promptTokenCount: 10, candidatesTokenCount: 4, totalTokenCount: 14 }),
    chunk('end', { promptTokenCount: 10, candidatesTokenCount: 9, totalTokenCount: 19 }, 'STOP'),
  ];

  it('reports the usage of its last chunk for any chunking, and is forwarded unchanged', () => {
    const bytes = Buffer.from(WAYS[way](chunks));
    for (const pieces of coarseAndFine(bytes)) {
      const reader = readerOf(way);
      expect(readThrough(reader, pieces)).toMatchObject({
        out: bytes.toString('latin1'),
        usage: { inputTokens: 10, outputTokens: 9, model: 'gemini-4-neon-002' },
        outputBytes: 11,
      });
      expect(reader.ending).toBe('whole');
    }
  });

  it('counts as failed if an error follows the generated content', () => {
    const error = { error: { code: 503, message: 'overloaded', status: 'UNAVAILABLE' } };
    const reader = readerOf(way);
    const { usage, outputBytes } = readThrough(reader, [
      Buffer.from(WAYS[way]([...chunks.slice(0, 2), error])),
    ]);
    expect({ usage, outputBytes, ending: reader.ending }).toMatchObject({
      usage: { inputTokens: 10, outputTokens: 4 },
      outputBytes: 8,
      ending: 'failed',
    });
  });
});

describe('a stream of events', () => {
  it('counts as complete if the caller disconnects after the finish reason', () => {
    const reader = readerOf('events');
    reader.push(Buffer.from(WAYS.events([chunk('one')])));
    expect(reader.ending).toBe('open');
    reader.push(Buffer.from(WAYS.events([chunk('two', { promptTokenCount: 1 }, 'MAX_TOKENS')])));
    expect(reader.ending).toBe('whole');
  });

  it('counts as failed if an error appears between events', () => {
    const reader = readerOf('events');
    reader.push(Buffer.from(WAYS.events([chunk('one', { promptTokenCount: 10 })])));
    expect(reader.ending).toBe('open');
    reader.push(Buffer.from('{\n  "error": {\n    "code": 503,\n    "status": "UNAVAILABLE"\n  }\n}\n'));
    expect(reader.ending).toBe('failed');
  });

  it('counts the text, but not the media, of an event too long to buffer', () => {
    const data = 'A'.repeat(100_000);
    const candidates = [{ content: { parts: [{ inlineData: { data } }, { text: 'a picture' }] } }];
    const bytes = Buffer.from(WAYS.events([{ candidates, usageMetadata: { promptTokenCount: 3 } }]));
    expect(readThrough(readerOf('events'), [bytes])).toMatchObject({
      usage: { inputTokens: 3 },
      outputBytes: 9,
    });
  });
});
