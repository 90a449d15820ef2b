// Valid and corrupted random events. JSON.parse is the reference model.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import * as ws from 'ws';
import { EventFields, typeOf } from '../../../../sidecar/front-ends/websocket/event-fields.ts';
import { messagesOf, toFrames } from '../../../../sidecar/front-ends/websocket/event-frames.ts';
import { RealtimeUsage } from '../../../../sidecar/front-ends/websocket/realtime/realtime-call.ts';
import { CreateEvent, listItems } from '../../../../sidecar/front-ends/websocket/responses/create-event.ts';
import { readErrorEvent } from '../../../../sidecar/front-ends/websocket/responses/error-events.ts';
import {
  MAX_BATCH_BYTES,
  MAX_HEAD_BYTES,
  toServerFrames,
} from '../../../../sidecar/front-ends/websocket/server-frames.ts';

/** The package exports Sender, but its type declarations do not. */
const { Sender } = ws as unknown as { Sender: { frame(data: Buffer, options: object): Buffer[] } };

const value = fc.jsonValue({ maxDepth: 2 });
const indent = fc.constantFrom(undefined, 1, '\t');
const toBytes = (data: unknown, space?: number | string): Buffer =>
  Buffer.from(JSON.stringify(data, null, space));
const plain = (data: unknown): unknown => JSON.parse(JSON.stringify(data));

it('event fields match JSON.parse, and corrupt input never throws', async () => {
  const event = fc.dictionary(
    fc.constantFrom('type', 'stream_id', 'input', 'a"b'),
    fc.oneof(value, fc.string()),
  );
  await fc.assert(
    fc.property(event, indent, fc.nat(), fc.nat(255), (fields, space, at, byte) => {
      const bytes = toBytes(fields, space);
      for (const [name, given] of Object.entries(fields))
        expect(JSON.parse(String(EventFields.of(bytes)?.value(name)))).toEqual(plain(given));
      expect(typeOf(bytes)).toBe(typeof fields.type === 'string' ? fields.type : '');
      bytes[at % bytes.length] = byte;
      typeOf(bytes);
      readErrorEvent(bytes);
    }),
  );
});

it('messages round-trip through frames', async () => {
  const message = fc.string({ unit: fc.constantFrom(...'data: \n{}ü'), minLength: 1 });
  await fc.assert(
    fc.property(fc.array(message, { minLength: 1, maxLength: 4 }), (messages) => {
      const frames = toFrames(messages.map((text) => Buffer.from(text)));
      expect(messagesOf(frames).map(String)).toEqual(messages);
    }),
  );
});

it('batched frames match those that the ws library writes', async () => {
  const length = fc.oneof(fc.constantFrom(0, 125, 126, 127), fc.nat(MAX_BATCH_BYTES / 4 - MAX_HEAD_BYTES));
  const message = fc.tuple(length, fc.nat(255), fc.boolean());
  await fc.assert(
    fc.property(fc.array(message, { maxLength: 4 }), (given) => {
      const batch = given.map(([bytes, byte, isBinary]) => ({ data: Buffer.alloc(bytes, byte), isBinary }));
      const expected = batch.flatMap(({ data, isBinary }) =>
        Sender.frame(data, { fin: true, opcode: isBinary ? 2 : 1 }),
      );
      expect(toServerFrames(batch)).toBe(Buffer.concat(expected).toString('latin1'));
    }),
  );
});

it('a create event is expanded with the conversation history, and the history is removed again before the edited event is sent', async () => {
  const items = fc.array(fc.record({ content: value }), { maxLength: 3 });
  const input = fc.option(fc.oneof(items, fc.string()), { nil: undefined });
  await fc.assert(
    fc.property(items, input, indent, fc.boolean(), (earlier, given, space, isInputFirst) => {
      const rest = { model: 'm', previous_response_id: 'r' };
      const bytes = toBytes(isInputFirst ? { input: given, ...rest } : { ...rest, input: given }, space);
      const kept = { id: 'r', root: 'null', model: 'm', items: listItems(toBytes(earlier, space)) as Buffer };
      const event = new CreateEvent(EventFields.of(bytes) as EventFields, kept, 2 ** 20);
      const added = typeof given === 'string' ? [{ role: 'user', content: given }] : (given ?? []);
      const whole = { model: 'm', previous_response_id: null, input: [...earlier, ...added] };
      expect(JSON.parse(String(event.whole))).toEqual(plain(whole));
      expect(event.toSent(event.whole, false).message).toBe(bytes);
      const edited = Buffer.concat([event.whole.subarray(0, -1), Buffer.from(',"cap":1}')]);
      expect(JSON.parse(String(event.toSent(edited, false).message))).toEqual(
        plain({ ...rest, input: added, cap: 1 }),
      );
    }),
  );
});

it('any realtime usage report yields either non-negative integer counts or no counts', async () => {
  const count = fc.oneof(value, fc.double());
  const details = fc.record({ audio_tokens: count, cached_tokens: count, cached_tokens_details: value });
  const total = fc.oneof(count, fc.nat(), fc.nat());
  const usage = fc.record({ input_tokens: total, output_tokens: total, input_token_details: details });
  await fc.assert(
    fc.property(usage, (given) => {
      const reader = new RealtimeUsage();
      reader.finish({ usage: plain(given) });
      const { inputTokens = 0, cacheReadTokens = 0, outputTokens = 0, media } = reader.usage() ?? {};
      for (const tokens of [inputTokens, cacheReadTokens, outputTokens, ...Object.values(media?.audio ?? {})])
        expect(Number.isSafeInteger(tokens) && Number(tokens) >= 0).toBe(true);
    }),
  );
});
