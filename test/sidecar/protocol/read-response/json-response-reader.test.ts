import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { messages } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { chat } from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import type { UsageReader } from '../../../../sidecar/protocol/protocol.ts';
import { bytewise, coarseAndFine, cutAt, cutsOf, everyCut, inPieces } from '../cuts.ts';
import { jsonText } from '../json-text.ts';
import { factsWith, PLAIN, readFixture, readThrough } from '../transcript.ts';

const openaiReader = (): UsageReader => chat.createUsageReader(factsWith(), PLAIN);
const anthropicReader = (): UsageReader => messages.createUsageReader(factsWith(), PLAIN);

/** Counts the bytes of all string values, with escapes as written. */
function stringBytes(value: unknown): number {
  if (typeof value === 'string') return Buffer.byteLength(JSON.stringify(value)) - 2;
  if (typeof value !== 'object' || value === null) return 0;
  return Object.values(value).reduce((sum: number, each) => sum + stringBytes(each), 0);
}

describe.each([
  [
    'openai-plain.json',
    openaiReader,
    {
      inputTokens: 20,
      cacheReadTokens: 128,
      cacheWriteTokens: 0,
      outputTokens: 23,
      model: 'gpt-5.4-mini-2026-03-17',
    },
    'choices',
  ],
  [
    'anthropic-plain.json',
    anthropicReader,
    {
      inputTokens: 2_095,
      cacheReadTokens: 100,
      cacheWriteTokens: 7,
      outputTokens: 503,
      id: 'msg_013',
      model: 'claude-sonnet-5',
    },
    'content',
  ],
] as const)('a non-streamed response (%s)', (fixture, createReader, usage, textField) => {
  const bytes = readFixture(fixture);
  const expected = {
    out: bytes.toString('latin1'),
    usage,
    outputBytes: stringBytes(JSON.parse(bytes.toString())[textField]),
  };

  it('parses the same for any chunking and is forwarded unchanged', () => {
    for (const chunks of everyCut(bytes)) expect(readThrough(createReader(), chunks)).toEqual(expected);
  });

  it('reports no more than the observed usage if it is truncated', () => {
    for (let at = 0; at < bytes.length; at += 1) {
      const { out, usage: seen, outputBytes } = readThrough(createReader(), [bytes.subarray(0, at)]);
      expect(out).toBe(expected.out.slice(0, at));
      // The model name may come after the usage.
      if (seen !== undefined) expect({ ...seen, model: usage.model }).toEqual(usage);
      expect(outputBytes).toBeLessThanOrEqual(expected.outputBytes + 'reasoning_content'.length);
    }
  });
});

describe('a non-streamed response', () => {
  const tokens = fc.oneof(fc.nat(1_000), fc.constant(null));
  const document = fc.tuple(
    fc.record({ prompt_tokens: tokens, completion_tokens: tokens }, { requiredKeys: [] }),
    fc.array(fc.tuple(fc.constantFrom('"id"', '"choices"', '"x"', '"usage "'), jsonText()), { maxLength: 3 }),
    fc.nat(3),
  );

  it('reports its top-level usage, for any content and chunking', async () => {
    const cutDocument = document.chain(([usage, members, at]) => {
      const written = members.map(([key, value]) => `${key}:${value}`);
      written.splice(at, 0, `"usage":${JSON.stringify(usage)}`);
      const bytes = Buffer.from(`{${written.join(',')}}`);
      return cutsOf(bytes).map((chunks) => ({ usage, bytes, chunks }));
    });
    await fc.assert(
      fc.property(cutDocument, ({ usage, bytes, chunks }) => {
        const whole = readThrough(openaiReader(), [bytes]);
        const { prompt_tokens: prompt, completion_tokens: completion } = usage;
        expect(whole.usage).toEqual(
          typeof prompt !== 'number' && typeof completion !== 'number'
            ? undefined
            : {
                inputTokens: prompt ?? 0,
                cacheReadTokens: 0,
                cacheWriteTokens: 0,
                outputTokens: completion ?? 0,
              },
        );
        expect(readThrough(openaiReader(), chunks)).toEqual(whole);
        expect(readThrough(openaiReader(), bytewise(bytes))).toEqual(whole);
      }),
      { numRuns: 500 },
    );
  });

  it.each([
    [
      'cache reads are counted separately',
      '{"prompt_tokens":10,"completion_tokens":5,"prompt_tokens_details":{"cached_tokens":4}}',
      [6, 4, 0, 5],
    ],
    [
      'cache writes are counted separately',
      '{"prompt_tokens":10,"completion_tokens":5,"prompt_tokens_details":{"cached_tokens":4,"cache_write_tokens":3}}',
      [3, 4, 3, 5],
    ],
    [
      'cache counts never exceed the prompt',
      '{"prompt_tokens":10,"completion_tokens":5,"prompt_tokens_details":{"cached_tokens":99,"cache_write_tokens":9}}',
      [0, 10, 0, 5],
    ],
    [
      'reasoning that appears only in the total',
      '{"prompt_tokens":32,"completion_tokens":9,"total_tokens":4135,"completion_tokens_details":{"reasoning_tokens":4094}}',
      [32, 0, 0, 4_103],
    ],
    [
      'reasoning that neither the completion nor the total includes',
      '{"prompt_tokens":32,"completion_tokens":9,"total_tokens":41,"completion_tokens_details":{"reasoning_tokens":40}}',
      [32, 0, 0, 49],
    ],
    [
      'reasoning outside the completion, without details',
      '{"prompt_tokens":32,"completion_tokens":9,"reasoning_tokens":40,"total_tokens":41}',
      [32, 0, 0, 49],
    ],
    [
      'reasoning within the completion counts once',
      '{"prompt_tokens":32,"completion_tokens":50,"total_tokens":82,"completion_tokens_details":{"reasoning_tokens":40}}',
      [32, 0, 0, 50],
    ],
    [
      'output is never less than the completion, whatever the total',
      '{"prompt_tokens":32,"completion_tokens":9,"total_tokens":3}',
      [32, 0, 0, 9],
    ],
    ['an explicit zero counts as zero', '{"prompt_tokens":0,"completion_tokens":0}', [0, 0, 0, 0]],
    ['a missing completion counts as zero', '{"prompt_tokens":7}', [7, 0, 0, 0]],
    ['null details', '{"prompt_tokens":7,"completion_tokens":1,"prompt_tokens_details":null}', [7, 0, 0, 1]],
    ['no usage without counts', '{"total_tokens":7}', undefined],
    ['no usage for null', 'null', undefined],
    ['no usage for a string', '"many"', undefined],
    ['no usage for negative counts', '{"prompt_tokens":-7}', undefined],
    ['no usage for fractional counts', '{"prompt_tokens":1.5}', undefined],
    ['no usage for counts beyond safe integers', '{"prompt_tokens":1e300}', undefined],
    ['no usage for duplicate counts', '{"prompt_tokens":1,"prompt_tokens":2}', undefined],
    ['no usage for malformed JSON', '{"prompt_tokens":1 2}', undefined],
  ])('is parsed for token counts: %s', (_name, usage, expected) => {
    const bytes = Buffer.from(`{"choices":[],"usage":${usage},"id":"x"}`);
    for (const chunks of coarseAndFine(bytes)) {
      const seen = readThrough(openaiReader(), chunks).usage;
      expect(
        seen && [seen.inputTokens, seen.cacheReadTokens, seen.cacheWriteTokens, seen.outputTokens],
      ).toEqual(expected);
    }
  });

  it.each([
    ['a choice', '{"choices":[{"message":{"content":"a"}},{"usage":{"prompt_tokens":3}}]}'],
    ['a vendor-specific field', '{"x_groq":{"id":"x","usage":{"prompt_tokens":3}},"choices":[]}'],
  ])('may report usage in %s', (_name, text) => {
    for (const chunks of everyCut(Buffer.from(text))) {
      expect(readThrough(openaiReader(), chunks).usage?.inputTokens).toBe(3);
    }
  });

  it.each([
    ['an array', '[{"usage":{"prompt_tokens":1}}]'],
    ['usage inside something else', '{"error":{"usage":{"prompt_tokens":1}}}'],
    [
      'text that looks like usage',
      '{"choices":[{"message":{"content":"{\\"usage\\":{\\"prompt_tokens\\":1}}"}}]}',
    ],
    ['a second document', '{"id":1}{"usage":{"prompt_tokens":1}}'],
    ['invalid JSON', '<html>"usage":{"prompt_tokens":1}</html>'],
    ['nothing', ''],
  ])('reports no usage for %s', (_name, text) => {
    const bytes = Buffer.from(text);
    for (const chunks of coarseAndFine(bytes)) {
      expect(readThrough(openaiReader(), chunks)).toMatchObject({ usage: undefined, out: text });
    }
  });

  it('may contain arbitrary bytes', async () => {
    const hostile = fc.array(
      fc.constantFrom('{', '}', '[', ']', '"', '\\', ':', ',', '"usage"', '"choices"', '1', '\xff', '\n'),
      { maxLength: 40 },
    );
    await fc.assert(
      fc.property(hostile, (pieces) => {
        const bytes = Buffer.from(pieces.join(''), 'latin1');
        expect(readThrough(openaiReader(), bytewise(bytes)).out).toBe(bytes.toString('latin1'));
        expect(readThrough(anthropicReader(), [bytes]).out).toBe(bytes.toString('latin1'));
      }),
    );
  });

  it.each([
    ['a string of 10 MiB', `{"choices":["${'a'.repeat(10_485_760)}"],"usage":{"prompt_tokens":3}}`],
    [
      'a million brackets',
      `{"x":${'['.repeat(1_000_000)}${']'.repeat(1_000_000)},"usage":{"prompt_tokens":3}}`,
    ],
  ])('is read in bounded memory even with %s', (_name, text) => {
    const bytes = Buffer.from(text);
    const chunks = inPieces(bytes, 65_536);
    const reader = openaiReader();
    const before = process.memoryUsage().arrayBuffers;
    for (const chunk of chunks) expect(reader.push(chunk)).toBe(chunk);
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(1_048_576);
    expect(reader.usage()?.inputTokens).toBe(3);
  });

  it.each([
    [65_536, 3],
    [65_537, undefined],
  ])(
    'has its usage object parsed up to 64 KiB, for any chunking (bytes: %i, input tokens: %s)',
    (length, expected) => {
      const [before, behind] = ['{"x":"', '","prompt_tokens":3}'];
      const usage = `${before}${'a'.repeat(length - before.length - behind.length)}${behind}`;
      for (const cuts of [[], [30_000], [30_000, 65_000]]) {
        const chunks = cutAt(Buffer.from(`{"usage":${usage}}`), cuts);
        expect(readThrough(openaiReader(), chunks).usage?.inputTokens).toBe(expected);
      }
    },
  );
});
