import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Usage } from '../../../../../core/call/usage.ts';
import { chat } from '../../../../../sidecar/protocol/openai/chat/endpoint.ts';
import type { UsageReader } from '../../../../../sidecar/protocol/protocol.ts';
import { bytewise, coarseAndFine, cutsOf, everyCut, inPieces } from '../../cuts.ts';
import { factsWith, readFixture, readThrough, STREAM } from '../../transcript.ts';

const reader = (usageSpliced: boolean): UsageReader =>
  chat.createUsageReader(factsWith({ stream: true, usageSpliced }), STREAM);

const usageOf = (input: number, cacheRead: number, cacheWrite: number, output: number): Usage => ({
  inputTokens: input,
  cacheReadTokens: cacheRead,
  cacheWriteTokens: cacheWrite,
  outputTokens: output,
});

/** Splits a stream into events, each with its terminating blank line. */
function eventsOf(text: string): string[] {
  return text.split(/(?<=\n\n|\r\n\r\n|\r\r)/);
}

function dataOf(event: string): Record<string, unknown> {
  const data = /^data: ?(\{.*)$/m.exec(event)?.[1];
  return data === undefined ? {} : JSON.parse(data);
}

/** The reference model: parses every event, and returns what a caller that did not request usage should receive. */
function referenceOf(text: string): { readonly out: string; readonly usage: unknown } {
  const events = eventsOf(text);
  const isExtra = (event: string) => {
    const { choices, usage } = dataOf(event);
    return Array.isArray(choices) && choices.length === 0 && typeof usage === 'object' && usage !== null;
  };
  return {
    // A blank line before an event is not part of any event.
    out: events.map((event) => (isExtra(event) ? (/^\n*/.exec(event)?.[0] ?? '') : event)).join(''),
    usage: events
      .map((event) => dataOf(event).usage)
      .findLast((usage) => typeof usage === 'object' && usage !== null),
  };
}

const SERVED = { model: 'gpt-5.4-mini-2026-03-17' };

const FIXTURES = [
  // The expected output is the raw bytes of all content, refusals and arguments.
  [
    'openai-text.sse',
    { ...usageOf(20, 128, 0, 23), ...SERVED },
    'The flyball governor keeps an engine at one speed, said \\"Watt\\".\\n 蒸気 🚂',
    true,
  ],
  [
    'openai-tools.sse',
    { ...usageOf(48, 0, 100, 41), ...SERVED },
    'functionget_weather{\\"city\\":\\"Lyon\\",\\"unit\\":\\"C\\"}'.replace('function', ''),
    true,
  ],
  ['python-server.sse', { ...usageOf(9, 0, 0, 4), model: 'qwen3-32b' }, 'One two three', false],
  ['azure.sse', { ...usageOf(20, 128, 0, 23), ...SERVED }, 'Yes.', true],
] as const;

describe.each(FIXTURES)('the stream %s', (name, usage, written, hasExtra) => {
  const bytes = readFixture(name);
  const text = bytes.toString('latin1');
  const expected = { usage, outputBytes: Buffer.byteLength(written) };

  it('parses the same for any chunking and is forwarded unchanged', () => {
    for (const chunks of everyCut(bytes)) {
      expect(readThrough(reader(false), chunks)).toEqual({ ...expected, out: text });
    }
  });

  it('drops only the usage event that the sidecar requested, for any chunking', () => {
    const { out } = referenceOf(text);
    expect(out !== text).toBe(hasExtra);
    for (const chunks of everyCut(bytes)) {
      expect(readThrough(reader(true), chunks)).toEqual({ ...expected, out });
    }
  });

  it('is also parsed with CRLF or CR line endings', () => {
    for (const end of ['\r\n', '\r']) {
      const other = Buffer.from(text.replaceAll('\n', end), 'latin1');
      const { out } = referenceOf(text);
      for (const chunks of everyCut(other)) {
        expect(readThrough(reader(true), chunks)).toEqual({ ...expected, out: out.replaceAll('\n', end) });
      }
    }
  });
});

const EXTRA = 'data: {"id":"x","choices":[],"usage":{"prompt_tokens":2,"completion_tokens":1}}';
const CONTENT = 'data: {"id":"x","choices":[{"index":0,"delta":{"content":"hi"}}],"usage":null}\n\n';

describe('the usage event that the sidecar requested', () => {
  it('is identified as accurately as by a full parse, for any chunking', async () => {
    const choices = fc.constantFrom(
      '[]',
      '[ ]',
      '[{"delta":{"content":"a"}}]',
      '[{"usage":{"prompt_tokens":5}}]',
      'null',
      '{}',
    );
    const usage = fc.constantFrom(
      'null',
      '{}',
      '{"prompt_tokens":7,"completion_tokens":1}',
      '{ "prompt_tokens" : 8 }',
      '7',
      '"usage"',
    );
    const data = fc
      .record({
        first: fc.constantFrom('', '"id":"choices",', '"text":"\\"choices\\":[{",'),
        choices,
        usage,
        isReversed: fc.boolean(),
      })
      .map(({ first, choices: c, usage: u, isReversed }) =>
        isReversed ? `{${first}"usage":${u},"choices": ${c}}` : `{${first}"choices":${c},"usage": ${u}}`,
      );
    const event = fc.oneof(
      data.map((json) => `data: ${json}\n\n`),
      data.map((json) => `event: message\nid: 7\ndata:${json}\n\n`),
      fc.constantFrom(': ping\n\n', 'data: [DONE]\n\n', '\n', 'event: x\n\n', 'data: broken {"usage":{\n\n'),
    );
    const cutStream = fc.array(event, { maxLength: 6 }).chain((events) => {
      const bytes = Buffer.from(events.join(''));
      return cutsOf(bytes).map((chunks) => ({ bytes, chunks }));
    });
    await fc.assert(
      fc.property(cutStream, ({ bytes, chunks }) => {
        const text = bytes.toString('latin1');
        const { out } = referenceOf(text.replaceAll('data: broken', 'ignored: '));
        const expected = out.replaceAll('ignored: ', 'data: broken');
        const whole = readThrough(reader(true), [bytes]);
        expect(whole.out).toBe(expected);
        expect(readThrough(reader(true), chunks)).toEqual(whole);
        expect(readThrough(reader(true), bytewise(bytes))).toEqual(whole);
        expect(readThrough(reader(false), chunks)).toEqual({ ...whole, out: text });
      }),
      { numRuns: 1_000 },
    );
  });

  it.each([
    [
      'it carries a moderation result',
      '{"choices":[],"usage":{"prompt_tokens":1},"moderation":{"flagged":true}}',
    ],
    ['it carries sources', '{"choices":[],"usage":{"prompt_tokens":1},"citations":["a"]}'],
    [
      "it carries Azure's filter results",
      '{"choices":[],"usage":{"prompt_tokens":1},"prompt_filter_results":[{}]}',
    ],
    ['it carries an error', '{"choices":[],"usage":{"prompt_tokens":1},"error":{"message":"x"}}'],
    ['its choices are not empty', '{"choices":[{}],"usage":{"prompt_tokens":1}}'],
    ['it has no choices at all', '{"usage":{"prompt_tokens":1}}'],
    ['it has no usage', '{"choices":[],"usage":null}'],
    ['it is not JSON', '{"choices":[],"usage":{"prompt_tokens":1}}}'],
    ['it is truncated', '{"choices":[],"usage":{"prompt_tokens":1}'],
  ])('is kept when %s', (_name, json) => {
    const bytes = Buffer.from(`data: ${json}\n\ndata: [DONE]\n\n`);
    for (const chunks of coarseAndFine(bytes)) {
      expect(readThrough(reader(true), chunks).out).toBe(bytes.toString());
    }
  });

  it.each(['"timings":{"prompt_n":1}', '"x":[1],"y":"z"', '"citations":[],"error":null'])(
    'is removed every time it arrives with %s',
    (more) => {
      const extra = `${EXTRA.slice(0, -1)},${more}}\n\n`;
      for (const chunks of coarseAndFine(Buffer.from(CONTENT + extra + CONTENT + extra)))
        expect(readThrough(reader(true), chunks).out).toBe(CONTENT + CONTENT);
    },
  );

  it.each([
    ['nothing after it', EXTRA],
    ['one line ending after it', `${EXTRA}\n`],
    ['a CR after it', `${EXTRA}\r`],
    ['two CRs after it', `${EXTRA}\r\r`],
    ['a field in front of it', `event: message\n${EXTRA}\n`],
  ])('is removed from a stream that ends with %s', (_name, end) => {
    const bytes = Buffer.from(CONTENT + end);
    for (const chunks of coarseAndFine(bytes)) {
      expect(readThrough(reader(true), chunks)).toEqual({
        out: CONTENT,
        usage: usageOf(2, 0, 0, 1),
        outputBytes: 2,
      });
    }
  });

  it.each([
    ['after', `${EXTRA}\ndata: more\n\n`],
    ['before', `data: more\n${EXTRA}\n\n`],
  ])('is kept if the event has another data line %s the usage', (_name, text) => {
    const bytes = Buffer.from(text);
    for (const chunks of coarseAndFine(bytes))
      expect(readThrough(reader(true), chunks).out).toBe(bytes.toString());
  });

  it('is removed every time it appears', () => {
    const text = `${EXTRA}\n\n${CONTENT}${EXTRA}\n\n`;
    expect(readThrough(reader(true), [Buffer.from(text)]).out).toBe(CONTENT);
  });

  it('is kept in non-streamed responses', () => {
    const facts = factsWith({ stream: true, usageSpliced: true });
    const text = '{"error":{"message":"no"}}';
    const head = { status: 400, contentType: 'application/json', contentEncoding: '' };
    expect(readThrough(chat.createUsageReader(facts, head), [Buffer.from(text)]).out).toBe(text);
  });
});

describe('a multi-line event', () => {
  const inLines = (json: string): string =>
    `${JSON.stringify(JSON.parse(json), null, 1).replace(/^/gm, 'data: ')}\n\n`;
  const content = inLines(CONTENT.slice('data: '.length));
  const text = content + inLines(EXTRA.slice('data: '.length));

  it('is parsed for any chunking, and is removed if it has usage that only the sidecar requested', () => {
    for (const chunks of everyCut(Buffer.from(text))) {
      const expected = { usage: usageOf(2, 0, 0, 1), outputBytes: 2 };
      expect(readThrough(reader(false), chunks)).toEqual({ ...expected, out: text });
      expect(readThrough(reader(true), chunks)).toEqual({ ...expected, out: content });
    }
  });
});

describe('an event with an image of 2 MiB', () => {
  it.each([
    ['a field', '', ',"usage":{"prompt_tokens":4,"completion_tokens":1}'],
    ['a choice', ',"usage":{"prompt_tokens":4,"completion_tokens":1}', ''],
  ])('is parsed for usage in %s after the image', (_where, inChoice, inChunk) => {
    const image = `{"images":[{"image_url":{"url":"data:image/png;base64,${'a'.repeat(2_097_152)}"}}]}`;
    const text = `data: {"choices":[{"delta":${image}${inChoice}}]${inChunk}}\n\n`;
    for (const chunks of [[Buffer.from(text)], inPieces(Buffer.from(text), 16_384)]) {
      expect(readThrough(reader(true), chunks)).toMatchObject({ usage: usageOf(4, 0, 0, 1), out: text });
    }
  });
});

describe('buffering', () => {
  it('never delays a complete event, or a partial one that cannot be the usage event', () => {
    const passing = reader(true);
    const first = Buffer.from(`${CONTENT}: ping\n\n`);
    expect(passing.push(first)).toBe(first);
    const cases: readonly (readonly [chunk: string, passes: string])[] = [
      [': pi', ': pi'],
      ['ng\n\n', 'ng\n\n'],
      ['data: {"id":"x","cho', ''],
      ['ices":[', ''],
      ['{"index"', 'data: {"id":"x","choices":[{"index"'],
      [':0}]}\n\ndata: [', ':0}]}\n\ndata: ['],
      ['DONE]\n\n', 'DONE]\n\n'],
      ['event: x\n', ''],
      ['data: {"choices":[', ''],
      ['],"usage":{"prompt_tokens":1}}\n\ndata: {"a', ''],
      ['":1}\n\n', 'data: {"a":1}\n\n'],
    ];
    expect(cases.map(([chunk]) => passing.push(Buffer.from(chunk)).toString())).toEqual(
      cases.map(([, passes]) => passes),
    );
    expect(passing.end()).toHaveLength(0);
  });

  it.each([
    ['a line', 'data: {"id":"', 'x'],
    ['fields', '', 'event: x\n'],
  ])('is limited to 64 KiB while reading %s', (_name, start, unit) => {
    const passing = reader(true);
    let pushed = passing.push(Buffer.from(start)).length - start.length;
    let most = 0;
    const chunk = Buffer.from(unit.repeat(1_000));
    for (let round = 0; round < 100; round += 1) {
      pushed += passing.push(chunk).length - chunk.length;
      most = Math.max(most, -pushed);
    }
    expect(most).toBeGreaterThan(0);
    expect(most).toBeLessThanOrEqual(65_536);
    expect(pushed).toBe(0);
  });
});

describe('a hostile stream', () => {
  it('is forwarded even with a 10 MiB line, and later events are still parsed', () => {
    const text = `data: {"choices":[],"usage":{"prompt_tokens":9},"x":"${'a'.repeat(10_485_760)}"}\n\n${EXTRA}\n\n`;
    const bytes = Buffer.from(text);
    const { out, usage } = readThrough(reader(true), inPieces(bytes, 65_536));
    expect(out).toBe(text.slice(0, text.length - EXTRA.length - 2));
    expect(usage).toEqual(usageOf(2, 0, 0, 1));
  });

  it('reaches the caller unchanged even if it contains arbitrary bytes', async () => {
    const pieces = fc.constantFrom(
      'data:',
      ' ',
      '{',
      '}',
      '"choices"',
      '"usage"',
      '"delta"',
      ':',
      '[',
      ']',
      '\n',
      '\r',
      '"',
      '\\',
      '\xff',
      '\xe2\x82',
      ':',
    );
    await fc.assert(
      fc.property(fc.array(pieces, { maxLength: 60 }), (each) => {
        const bytes = Buffer.from(each.join(''), 'latin1');
        expect(readThrough(reader(false), bytewise(bytes)).out).toBe(bytes.toString('latin1'));
        const swallowing = readThrough(reader(true), [bytes]);
        expect(readThrough(reader(true), bytewise(bytes))).toEqual(swallowing);
      }),
      { numRuns: 500 },
    );
  });

  it.each([
    ['twice, by using the last report', [EXTRA.replace('2', '5'), EXTRA], usageOf(2, 0, 0, 1)],
    [
      'and then null, by keeping the report',
      [EXTRA, 'data: {"choices":[],"usage":null}'],
      usageOf(2, 0, 0, 1),
    ],
    [
      'with a negative count, by using the other counts',
      ['data: {"choices":[],"usage":{"prompt_tokens":-1,"completion_tokens":4}}'],
      usageOf(0, 0, 0, 4),
    ],
    [
      'with huge counts, by ignoring it',
      ['data: {"choices":[],"usage":{"prompt_tokens":1e30,"completion_tokens":1e99}}'],
      undefined,
    ],
    [
      'inside the last choice, by using it',
      [
        'data: {"choices":[{"delta":{"content":"a"}}]}',
        'data: {"choices":[{"delta":{},"usage":{"prompt_tokens":4,"completion_tokens":1}}]}',
      ],
      usageOf(4, 0, 0, 1),
    ],
    [
      'in a vendor-specific field, by using it',
      [
        'data: {"choices":[{"delta":{},"finish_reason":"stop"}],"x_groq":{"usage":{"prompt_tokens":4,"completion_tokens":1}}}',
      ],
      usageOf(4, 0, 0, 1),
    ],
    [
      'elsewhere, by ignoring it',
      ['data: {"choices":[{"delta":{"usage":{"prompt_tokens":4}}}],"x":{"usage":{"prompt_tokens":4}}}'],
      undefined,
    ],
    [
      'in text, by ignoring it',
      ['data: {"choices":[{"delta":{"content":"\\"usage\\":{\\"prompt_tokens\\":4}"}}]}'],
      undefined,
    ],
  ])('is handled when it reports usage %s', (_name, lines, expected) => {
    expect(readThrough(reader(false), [Buffer.from(`${lines.join('\n\n')}\n\n`)]).usage).toEqual(expected);
  });
});
