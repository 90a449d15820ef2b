import { describe, expect, it } from 'vitest';
import { JsonScan } from '../../../../sidecar/protocol/json/json-scan.ts';
import { responses } from '../../../../sidecar/protocol/openai/responses/endpoint.ts';
import { Echoes } from '../../../../sidecar/protocol/read-response/echoes.ts';

const LONG = 'Say "yes". '.repeat(200);

/** Returns whether each value was scanned, and asserts that its end offset is correct. */
function scanned(...values: readonly unknown[]): boolean[] {
  const echoes = new Echoes();
  return values.map((value) => {
    const json = JSON.stringify(value);
    const scan = new JsonScan(Buffer.from(`${json},"next":1`));
    echoes.skip(scan);
    expect(scan.pos).toBe(json.length);
    return scan.values > 0;
  });
}

describe('a long value repeated across stream events', () => {
  it('is scanned only the first time', () => {
    expect(scanned(LONG, [LONG], LONG, [LONG])).toEqual([true, true, false, false]);
  });

  it('is not mistaken for another value with the same prefix', () => {
    expect(scanned(LONG, `${LONG}"`, LONG.slice(0, -1), [LONG], [LONG, 1])).not.toContain(false);
  });

  it('is cached only up to a total of 64 KiB', () => {
    const [first, second] = ['a', 'b'].map((letter) => letter.repeat(40_000));
    expect(scanned(first, second, first, second)).toEqual([true, true, false, true]);
  });

  it('does not hide the usage that follows it', () => {
    const head = { status: 200, contentType: 'text/event-stream', contentEncoding: '' };
    const reader = responses.createUsageReader({ stream: true, usageSpliced: false }, head);
    for (const usage of [null, { input_tokens: 3, output_tokens: 7 }]) {
      const response = { instructions: LONG, tools: [{ description: LONG }], usage };
      reader.push(Buffer.from(`data: ${JSON.stringify({ response })}\n\n`));
    }
    expect(reader.usage()).toMatchObject({ inputTokens: 3, outputTokens: 7 });
  });
});
