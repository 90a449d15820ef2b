import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_EVENT_BYTES, SseEvents } from '../../../../sidecar/protocol/read-response/sse-events.ts';
import { bytewise, cutAt, cutsOf } from '../cuts.ts';

type Event = { readonly data: string; readonly isLong: boolean; readonly from: number; readonly to: number };

function eventsOf(chunks: readonly Buffer[]): Event[] {
  let long = '';
  const events = new SseEvents((piece) => {
    long += piece.toString('latin1');
  });
  const seen: Event[] = [];
  const note = () => {
    const { bytes, start, end, from, to, isLong } = events;
    seen.push({ data: long + bytes.toString('latin1', start, end), isLong, from, to });
    long = '';
  };
  for (const chunk of chunks) {
    // Simulate a socket that reuses its buffer.
    const own = Buffer.from(chunk);
    events.push(own);
    while (events.next()) note();
    own.fill('"');
  }
  if (events.flush()) note();
  return seen;
}

/** The reference model, which parses the entire text in one pass. */
function modelOf(bytes: Buffer): Event[] {
  const text = bytes.toString('latin1');
  const mark = text.startsWith('\xef\xbb\xbf') ? 3 : 0;
  const seen: Event[] = [];
  let from = -1;
  let data: string[] = [];
  const close = (to: number) => {
    const joined = data.join('\n');
    if (from >= 0) seen.push({ data: joined, isLong: joined.length > MAX_EVENT_BYTES, from, to });
    from = -1;
    data = [];
  };
  for (const { 0: line, 1: field = '', index } of text.slice(mark).matchAll(/([^\r\n]*)(?:\r\n|\r|\n|$)/g)) {
    if (field === '') close(mark + index + line.length);
    else if (!field.startsWith(':') && from < 0) from = mark + index;
    if (field.startsWith('data:')) data.push(field.slice('data:'.length));
  }
  return seen;
}

const streamText = fc
  .array(
    fc.constantFrom(
      ...['\r', '\n', '\r\n', '\n\n', 'data: x', 'data:', 'dat', ':', ': ping', 'é', '\ufeff', 'event: y'],
    ),
    { maxLength: 20 },
  )
  .map((pieces) => Buffer.from(pieces.join('')));

describe('the events of a stream', () => {
  it('are the same for any chunking', async () => {
    const cutStream = streamText.chain((bytes) => cutsOf(bytes).map((chunks) => ({ bytes, chunks })));
    await fc.assert(
      fc.property(cutStream, ({ bytes, chunks }) => {
        const expected = modelOf(bytes);
        expect(eventsOf([bytes])).toEqual(expected);
        expect(eventsOf(chunks)).toEqual(expected);
        expect(eventsOf(bytewise(bytes))).toEqual(expected);
      }),
      { numRuns: 3_000 },
    );
  });

  it.each([MAX_EVENT_BYTES - 1, MAX_EVENT_BYTES, MAX_EVENT_BYTES + 1, 1_048_576])(
    'are buffered up to 64 KiB and then streamed, without affecting other events (%i bytes)',
    (length) => {
      const half = 'x'.repeat(length / 2);
      for (const data of ['x'.repeat(length), `${half}\ndata:${'x'.repeat(length - half.length - 1)}`]) {
        const bytes = Buffer.from(`data:before\n\ndata:${data}\r\n\r\ndata:after\n\n`);
        const expected = modelOf(bytes);
        expect(expected[1]?.isLong).toBe(length > MAX_EVENT_BYTES);
        for (const cuts of [
          [],
          [20],
          [13, 14, 19],
          [length + 17, length + 18, length + 19],
          [40_000, 70_000],
        ]) {
          const inside = cuts.filter((cut) => cut < bytes.length);
          expect(eventsOf(cutAt(bytes, inside))).toEqual(expected);
        }
      }
    },
  );

  it('are buffered up to at most 64 KiB if unterminated', () => {
    let passedBytes = 0;
    const events = new SseEvents((piece) => {
      passedBytes += piece.length;
    });
    const chunk = Buffer.alloc(65_536, 'x');
    const before = process.memoryUsage().arrayBuffers;
    events.push(Buffer.from('data:'));
    for (let pushed = 0; pushed < 1_024; pushed += 1) {
      expect(events.next()).toBe(false);
      events.push(chunk);
    }
    expect(events.next()).toBe(false);
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(1_048_576);
    expect([events.flush(), events.isLong, passedBytes]).toEqual([true, true, 1_024 * 65_536]);
  });
});

it('interleaved streams with long events never mix their bytes', () => {
  const streams = ['a', 'b', 'c'].map((letter, at) => {
    const sent = [5_000, 10, 3_000 + 900 * at, 9_000, 2_000].map((length) => letter.repeat(length));
    const bytes = Buffer.from(sent.map((data) => `data:${data}\n\n`).join(''));
    return { sent, bytes, events: new SseEvents(() => undefined), seen: [] as string[] };
  });
  for (let at = 0; at < 25_000; at += 700)
    for (const { bytes, events, seen } of streams) {
      events.push(bytes.subarray(at, at + 700));
      while (events.next()) seen.push(events.bytes.toString('latin1', events.start, events.end));
    }
  for (const { sent, seen } of streams) expect(seen).toEqual(sent);
});
