import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseTask } from '../../../core/tasks/parse-task.ts';
import { toStatusMessage } from '../../../core/tasks/task-text.ts';
import { EventCursor, toOutcome } from '../../../sidecar/mcp/resumable-response.ts';
import { markLongTools, offerTasks, withoutTask } from '../../../sidecar/mcp/tasks.ts';
import { parsePrefer } from '../../../sidecar/tasks/http/prefer.ts';
import { sampleTask } from '../../core/tasks/sample-task.ts';

const textOf = (...pieces: string[]) =>
  fc.string({ unit: fc.oneof(fc.constantFrom(...pieces), fc.string({ maxLength: 1 })) });

test('a task with arbitrary field values is either rejected or displayable', async () => {
  const sample = sampleTask(1, 0, {
    state: 'failed',
    reason: 'X',
    result: { status: 200, fields: [], bytes: 0 },
  });
  expect(parseTask(JSON.stringify(sample))).toEqual(sample);
  await fc.assert(
    fc.property(fc.constantFrom(...Object.keys(sample), '__proto__'), fc.jsonValue(), (name, value) => {
      const task = parseTask(JSON.stringify({ ...sample, [name]: value }));
      if (task === undefined) return;
      expect(`${task.caller}/${task.id}`).toMatch(/^\w{32}\/\w{36}$/);
      expect(toStatusMessage(task, true)).not.toContain('undefined');
      for (const ms of [task.createdMs, task.updatedMs]) expect(new Date(ms).getTime()).toBe(ms);
    }),
  );
});

test('any Prefer header yields a bounded wait, and task preferences are not forwarded', async () => {
  await fc.assert(
    fc.property(textOf('respond-async', 'wait=', 'wait=99999', '1', ',', ';', '"', '\\', ' '), (header) => {
      const { waitMs = 0, others } = parsePrefer(header);
      expect(waitMs).toBeLessThanOrEqual(3_600_000);
      expect(parsePrefer(others)).toMatchObject({ isAsync: false, waitMs: undefined });
    }),
  );
});

test('quoted text is not parsed as a preference', async () => {
  await fc.assert(
    fc.property(textOf(',', 'respond-async', ',wait=1,', '"'), fc.nat(3_600), (text, seconds) => {
      const others = `note=${JSON.stringify(text)}`;
      expect(parsePrefer(`${others}, Wait=${seconds}`)).toEqual({
        isAsync: false,
        waitMs: seconds * 1_000,
        others,
      });
    }),
  );
});

test('removing the task field from a call preserves its arguments and numbers exactly', async () => {
  await fc.assert(
    fc.property(fc.json(), fc.bigInt(), (json, number) => {
      const args = `"arguments":{"a":${json},"n":${number}.10}`;
      expect(String(withoutTask(Buffer.from(`{"params":{"task":{},${args}}}`)))).toBe(`{"params":{${args}}}`);
    }),
  );
});

test("finds a call's result after any number of other events", async () => {
  await fc.assert(
    fc.property(fc.array(fc.json()), fc.constantFrom('\n\n', '\r\n\r\n'), fc.json(), (others, gap, json) => {
      const answer = `{"id":"ours","result":{"content":${json}}}`;
      const body = Buffer.from([...others, answer].map((data) => `data: ${data}${gap}`).join(''));
      const outcome = toOutcome('ours', { status: 200, fields: ['content-type', 'text/event-stream'], body });
      expect([outcome.state, String(outcome.response?.body)]).toEqual(['succeeded', answer]);
    }),
  );
});

test('reads each complete event once and skips a partial one, for any chunking', async () => {
  const kinds = fc.array(fc.constantFrom('"method":"ping"', '"result":{}', '"other":1'));
  const cuts = fc.array(fc.nat(300));
  await fc.assert(
    fc.property(kinds, fc.constantFrom('\n', '\r\n', '\r'), cuts, (fields, end, lengths) => {
      const events = fields.map((field, at) => `id: ${at}${end}data: {"id":${at},${field}}${end}${end}`);
      const body = Buffer.from(`${events.join('')}id: partial${end}data: {"id":0,"result":{}}${end}`);
      const asked: unknown[] = [];
      const cursor = new EventCursor(0, (id) => asked.push(id));
      for (const length of lengths.toSorted((a, b) => a - b)) cursor.advance(body.subarray(0, length));
      expect([cursor.advance(body), cursor.lastId, asked]).toEqual([
        fields[0] === '"result":{}',
        fields.length === 0 ? '' : String(fields.length - 1),
        fields.flatMap((field, at) => (field.includes('ping') ? at : [])),
      ]);
    }),
  );
});

test('the readers never throw on any server response', async () => {
  const key = fc.constantFrom('result', 'error', 'capabilities', 'extensions', 'tools', 'name', 'execution');
  const message = fc.object({ key }).map((result) => JSON.stringify({ id: 1, result }));
  await fc.assert(
    fc.property(fc.oneof(message, fc.json(), fc.uint8Array()), (text) => {
      const body = Buffer.from(text);
      new EventCursor(1, () => undefined).advance(
        Buffer.concat([Buffer.from('data: '), body, Buffer.from('\n\n')]),
      );
      toOutcome(1, { status: 200, fields: [], body });
      markLongTools(offerTasks(body), () => true);
    }),
    { examples: [[`{"id":1,"result":${'['.repeat(20_000)}${']'.repeat(20_000)}}`]] },
  );
});
