import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { responses } from '../../../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { UsageReader } from '../../../../../sidecar/protocol/protocol.ts';
import { cutsOf, everyCut, inPieces } from '../../cuts.ts';
import { factsWith, PLAIN, readFixture, readThrough, STREAM } from '../../transcript.ts';

const streamReader = (): UsageReader => responses.createUsageReader(factsWith({ stream: true }), STREAM);
const plainReader = (): UsageReader => responses.createUsageReader(factsWith(), PLAIN);

const USAGE = {
  input_tokens: 148,
  input_tokens_details: { cached_tokens: 128, cache_write_tokens: 5 },
  output_tokens: 23,
  output_tokens_details: { reasoning_tokens: 8 },
};
const COUNTS = {
  inputTokens: 15,
  cacheReadTokens: 128,
  cacheWriteTokens: 5,
  outputTokens: 23,
  reasoningTokens: 8,
};
const FIRST = { ...COUNTS, id: 'resp_1' };

function eventOf(type: string, response: object): string {
  return `event: ${type}\ndata: ${JSON.stringify({ type, sequence_number: 1, response })}\n\n`;
}

/** Feeds all bytes to the reader and returns its final state. */
function readAll(reader: UsageReader, bytes: Buffer) {
  const { out, ...reading } = readThrough(reader, [bytes]);
  expect(out).toBe(bytes.toString('latin1'));
  return { ...reading, job: reader.job };
}

describe('the stream openai-response.sse', () => {
  const bytes = readFixture('openai-response.sse');

  it('parses the same for any chunking and is forwarded unchanged', () => {
    for (const chunks of everyCut(bytes)) {
      const reader = streamReader();
      expect(readThrough(reader, chunks)).toEqual({
        out: bytes.toString('latin1'),
        usage: { ...COUNTS, id: 'resp_68d1', model: 'gpt-5-mini-2025-08-07' },
        // Reasoning, text, and the arguments of a tool.
        outputBytes: Buffer.byteLength('Steam.The governor, 蒸気.{\\"city\\":\\"Lyon\\"}'),
      });
      expect(reader.job).toEqual({ id: 'resp_68d1', isOver: true });
    }
  });
});

describe('a Responses API stream', () => {
  it.each([[[]], [['completed']]])(
    'completes at response.done and counts its usage once (earlier events: %j)',
    (before) => {
      const text = [
        eventOf('response.created', { id: 'resp_1', status: 'in_progress', usage: null }),
        ...before.map((status) => eventOf(`response.${status}`, { id: 'resp_1', status, usage: USAGE })),
        eventOf('response.done', { id: 'resp_1', usage: USAGE }),
      ].join('');
      expect(readAll(streamReader(), Buffer.from(text))).toMatchObject({
        usage: COUNTS,
        job: { isOver: true },
      });
    },
  );

  it.each(['completed', 'incomplete', 'failed', 'cancelled'])(
    'completes with the usage of response.%s',
    (status) => {
      const text = [
        eventOf('response.created', { id: 'resp_1', status: 'in_progress', usage: null }),
        eventOf(`response.${status}`, { id: 'resp_1', status, usage: USAGE }),
      ].join('');
      expect(readAll(streamReader(), Buffer.from(text))).toMatchObject({
        usage: COUNTS,
        job: { id: 'resp_1', isOver: true },
      });
    },
  );

  it.each(['queued', 'in_progress'])('is incomplete if it ends with the status %s', (status) => {
    const text = eventOf(`response.${status}`, { id: 'resp_1', status, usage: null });
    expect(readAll(streamReader(), Buffer.from(text))).toMatchObject({
      usage: undefined,
      job: { id: 'resp_1', isOver: false },
    });
  });

  it('may repeat half a megabyte of instructions in its first and last event', () => {
    const instructions = 'Be brief. '.repeat(50_000);
    const text = ['created', 'completed']
      .map((name) =>
        eventOf(`response.${name}`, {
          id: 'resp_1',
          status: name === 'created' ? 'in_progress' : name,
          instructions,
          usage: name === 'created' ? null : USAGE,
        }),
      )
      .join('');
    const reader = streamReader();
    const { usage } = readThrough(reader, inPieces(Buffer.from(text), 16_384));
    expect([usage, reader.job]).toEqual([FIRST, { id: 'resp_1', isOver: true }]);
  });

  it('is forwarded even with a 10 MiB line, and later events are still parsed', () => {
    const text = `${eventOf('response.created', { id: 'a', x: 'a'.repeat(10_485_760) })}${eventOf('response.completed', { id: 'b', status: 'completed', usage: USAGE })}`;
    const reader = streamReader();
    expect(readThrough(reader, inPieces(Buffer.from(text), 65_536)).usage).toEqual({ ...COUNTS, id: 'b' });
    expect(reader.job).toEqual({ id: 'b', isOver: true });
  });

  it('reports usage after a 2 MiB image, and in multi-line JSON', () => {
    const output = [{ type: 'image_generation_call', result: 'a'.repeat(2_097_152) }];
    const response = { id: 'resp_1', status: 'completed', output, usage: USAGE };
    const data = JSON.stringify({ type: 'response.completed', response }, null, 1);
    for (const text of [
      eventOf('response.completed', response),
      `event: response.completed\n${data.replace(/^/gm, 'data: ')}\n\n`,
    ]) {
      for (const chunks of [[Buffer.from(text)], inPieces(Buffer.from(text), 16_384)]) {
        const reader = streamReader();
        expect(readThrough(reader, chunks)).toEqual({ out: text, usage: FIRST, outputBytes: 0 });
        expect(reader.job).toEqual({ id: 'resp_1', isOver: true });
      }
    }
  });

  it.each([
    [
      'in text',
      'data: {"type":"response.output_text.delta","delta":"\\"response\\":{\\"usage\\":{\\"input_tokens\\":4}}"}',
    ],
    ['outside of the response', 'data: {"response":{"id":"a"},"usage":{"input_tokens":4}}'],
    ['in a part of the response', 'data: {"response":{"output":[{"usage":{"input_tokens":4}}]}}'],
    ['in a malformed event', 'data: {"response":{"usage":{"input_tokens":4}}'],
    ['as a list', 'data: {"response":{"usage":[4]}}'],
  ])('ignores usage %s', (_where, line) => {
    expect(readAll(streamReader(), Buffer.from(`${line}\n\n`)).usage).toBeUndefined();
  });
});

/** A non-streaming response with extra fields before and after those that are read. */
const plain = {
  id: 'resp_1',
  object: 'response',
  status: 'completed',
  output: [
    { id: 'msg_1', status: 'in_progress', content: [{ type: 'output_text', text: '{"status":"x"}' }] },
  ],
  usage: USAGE,
  metadata: { id: 'other', status: 'queued', usage: { input_tokens: 1 } },
};

describe('a non-streamed response', () => {
  it('yields its id and completes, for any chunking', () => {
    const bytes = Buffer.from(JSON.stringify(plain, null, 1));
    for (const chunks of everyCut(bytes)) {
      const reader = plainReader();
      expect(readThrough(reader, chunks).usage).toEqual(FIRST);
      expect(reader.job).toEqual({ id: 'resp_1', isOver: true });
    }
  });

  it('is incomplete while it runs in the background', () => {
    const bytes = Buffer.from(JSON.stringify({ ...plain, status: 'queued', usage: null }));
    for (const chunks of everyCut(bytes)) {
      const reader = plainReader();
      expect(readThrough(reader, chunks).usage).toBeUndefined();
      expect(reader.job).toEqual({ id: 'resp_1', isOver: false });
    }
  });

  it('is incomplete if it is truncated, regardless of its status', () => {
    const text = JSON.stringify(plain);
    for (let end = 1; end < text.length; end += 1) {
      const reader = plainReader();
      readThrough(reader, [Buffer.from(text.slice(0, end))]);
      expect(reader.job?.isOver ?? false).toBe(false);
    }
  });

  it('yields an id of bounded length for any content', async () => {
    const id = fc.oneof(
      fc.string(),
      fc.constantFrom('a'.repeat(2_048), 'a'.repeat(2_049)),
      fc.integer(),
      fc.constant(null),
    );
    await fc.assert(
      fc.property(
        id.chain((value) => {
          const bytes = Buffer.from(JSON.stringify({ id: value, status: 'completed' }));
          return fc.tuple(fc.constant(value), cutsOf(bytes));
        }),
        ([value, chunks]) => {
          const reader = plainReader();
          readThrough(reader, chunks);
          const isSane = typeof value === 'string' && JSON.stringify(value).length - 2 <= 2_048;
          expect(reader.job).toEqual(isSane ? { id: value, isOver: true } : undefined);
        },
      ),
    );
  });
});
