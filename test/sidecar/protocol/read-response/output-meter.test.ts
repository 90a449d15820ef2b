import { describe, expect, it } from 'vitest';
import { OutputMeter } from '../../../../sidecar/protocol/read-response/output-meter.ts';

function bytesIn(event: string, ...more: readonly string[]): number {
  const meter = new OutputMeter();
  for (const each of [event, ...more]) {
    const bytes = Buffer.from(`data: ${each}\n\n`);
    meter.addEvent(bytes, 'data: '.length, bytes.length - 2);
  }
  return meter.outputBytes;
}

describe('the output meter for streamed responses', () => {
  it.each([
    ['the strings of a delta', '{"choices":[{"delta":{"role":"assistant","content":"four"}}]}', 4],
    ['a delta that is a string', '{"type":"response.output_text.delta","delta":"four","x":"more"}', 4],
    ['the text of a choice', '{"choices":[{"index":0,"text":"four","logprobs":null}]}', 4],
    ['text, without its type', '{"delta":{"type":"text_delta","text":"a\\"}"}}', 4],
    ['thinking', '{"delta":{"type":"thinking_delta","thinking":"four"}}', 4],
    ['the arguments of a tool', '{"delta":{"type":"input_json_delta","partial_json":"{\\"a"}}', 4],
    ['what follows the text in a delta', '{"delta":{"type":"text_delta","text":"four","more":"four"}}', 8],
    ['an empty delta', '{"delta":""}', 0],
    ['no other strings', '{"text":"four"}', 0],
  ])('counts %s', (_rule, event, bytes) => {
    expect(bytesIn(event)).toBe(bytes);
    expect(bytesIn(event, event)).toBe(2 * bytes);
  });

  // A broken connection or client disconnect may truncate an event anywhere.
  it.each([
    '{"choices":[{"index":0,"delta":{"content":"one two three"}}]}',
    '{"type":"response.output_text.delta","delta":"one two three"}',
    '{"type":"content_block_delta","delta":{"type":"text_delta","text":"one two three"}}',
  ])('counts at most the received part of a truncated event: %s', (event) => {
    for (let end = 0; end <= event.length; end += 1) {
      expect(bytesIn(event.slice(0, end))).toBeLessThanOrEqual('one two three"}}]}'.length);
    }
    expect(bytesIn(event.slice(0, event.indexOf(' three')))).toBe('one two'.length);
  });
});

// An event may lie in a reused buffer, so the bytes after its end are arbitrary.
it.each([
  '{"delta":{"type":"text_delta","text":"a\\"b"}}',
  '{"choices":[{"delta":{"role":"assistant","tool_calls":[{"function":{"name":"ls"}}]}}]}',
  '{"delta":"words"}',
])('the size of a truncated event does not depend on the bytes after it: %s', (whole) => {
  const sizeBefore = (event: string, after: string): number => {
    const meter = new OutputMeter();
    meter.addEvent(Buffer.from(event + after), 0, event.length);
    return meter.outputBytes;
  };
  for (let length = 0; length <= whole.length; length++) {
    const event = whole.slice(0, length);
    const tails = [whole.slice(length), '"', '""', '":"x"}', ' "x":"y"}', '\\"'];
    const sizes = tails.map((after) => sizeBefore(event, after));
    expect(sizes, event).toEqual(tails.map(() => sizeBefore(event, '')));
  }
});
