import { expect, it } from 'vitest';
import { InterruptibleResponse } from '../../../../sidecar/protocol/response/interruptible-response.ts';
import type { Fields } from '../../../../sidecar/transport/http1/fields.ts';
import { testClock } from '../../../time/test-clock.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';

useVirtualTime();

const EVENTS = ['content-type', 'text/event-stream'];
const INTERRUPTION = { response: { status: 403, headers: [], body: 'denied' }, event: 'data: last\n\n' };

/** `text` is what the caller receives, with markers for the status and how the response ends. */
function open(fields?: Fields) {
  const seen = { text: '', ends: 0 };
  const add = (text: unknown): void => {
    seen.text += String(text);
  };
  const nothing = (): void => undefined;
  const response = new InterruptibleResponse(
    {
      keepsAlive: true,
      hasBegun: false,
      isBehind: false,
      on: nothing,
      inform: nothing,
      flushHead: nothing,
      begin: (status) => add(`<${status}>`),
      write: add,
      end: (data) => add(`${data}<end>`),
      destroy: () => add('<broken>'),
    },
    testClock(),
  );
  if (fields !== undefined) response.begin(200, fields);
  const write = (text: string): void => response.write(Buffer.from(text));
  return { response, seen, write, interrupt: () => response.interrupt(INTERRUPTION, () => (seen.ends += 1)) };
}

it.each(['\n', '\r\n', '\r'])(
  'a stream interrupted at any byte ends with complete events (line ending: %j)',
  async (end) => {
    const events = [
      `event: a${end}data: 1${end}${end}`,
      `data: 2${end}data: 3${end}${end}`,
      `data: 4${end}${end}`,
    ];
    const stream = events.join('');
    for (let cut = 0; cut <= stream.length; cut++) {
      for (const size of [1, stream.length]) {
        const { seen, write, interrupt } = open(EVENTS);
        write(stream.slice(0, cut));
        interrupt();
        for (let at = cut; at < stream.length; at += size) write(stream.slice(at, at + size));
        await Promise.resolve();
        const begun = events.filter((_, at) => events.slice(0, at).join('').length < cut);
        expect(seen).toEqual({ text: `<200>${begun.join('')}data: last\n\n<end>`, ends: 1 });
      }
    }
  },
);

it('a stream of JSON lines that is interrupted at any byte ends with complete lines', () => {
  const stream = '{"a":1}\n{"b":2}\r\n';
  for (let cut = 1; cut <= stream.length; cut++) {
    const { seen, write, interrupt } = open(['content-type', 'application/x-ndjson']);
    write(stream.slice(0, cut));
    interrupt();
    write(stream.slice(cut));
    expect(seen.text).toBe(`<200>${stream.slice(0, stream.indexOf('\n', cut - 1) + 1)}data: last\n\n<end>`);
  }
});

it('aborts a stream whose current event does not complete in time', async () => {
  const { seen, write, interrupt } = open(EVENTS);
  write('data: {');
  interrupt();
  await advance(250);
  write('}\n\n');
  expect(seen).toEqual({ text: '<200>data: {<broken>', ends: 1 });
});

it('replaces a response that has not begun, ignoring later upstream data', () => {
  const { response, seen, interrupt } = open();
  interrupt();
  response.begin(200, []);
  response.end(Buffer.from('late'));
  expect(seen).toEqual({ text: '<403>denied<end>', ends: 1 });
});

it.each([
  [['content-type', 'application/json']],
  [[...EVENTS, 'content-encoding', 'gzip']],
  [[...EVENTS, 'content-length', '99']],
])('aborts the response instead of appending an event when the headers are %j', (fields) => {
  const { seen, interrupt } = open(fields);
  interrupt();
  expect(seen).toEqual({ text: '<200><broken>', ends: 1 });
});
