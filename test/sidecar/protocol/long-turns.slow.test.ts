import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { turns as anthropic } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { turns as gemini } from '../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { STEP_BYTES, scanOf } from '../../../sidecar/protocol/json/json-outline.ts';
import { KnownRuns } from '../../../sidecar/protocol/json/known-runs.ts';
import { chat as chatEndpoint } from '../../../sidecar/protocol/openai/chat/endpoint.ts';
import { turns as chat } from '../../../sidecar/protocol/openai/chat/turns.ts';
import { turns as responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { TurnDialect } from '../../../sidecar/protocol/turns/turn-dialect.ts';
import { readTurnInSteps } from '../../../sidecar/protocol/turns/turn-reader.ts';
import { historyOf, POLL, type Step } from '../steps/runaways/loops.ts';
import { withLastNote } from './last-note.ts';
import { turnSteps } from './turn-of.ts';

const DIALECTS = { anthropic, chat, responses, gemini };
const HALF = 'A "line" of 蒸\\\n'.repeat(20_000);
const long = (middle: string, end = ''): string => HALF + middle + HALF + end;
const toBody = (request: object): Buffer => Buffer.from(JSON.stringify(request));
const stepsOf = (request: object, dialect: TurnDialect) => turnSteps(toBody(request), dialect, STEP_BYTES);

describe.each(['anthropic', 'chat', 'responses', 'gemini'] as const)(
  'reading a conversation history with long strings (%s)',
  (api) => {
    const read = (step: Partial<Step>, task?: string) =>
      runToCompletion(stepsOf(historyOf(api, [{ ...POLL, ...step }], task), DIALECTS[api]));

    it('distinguishes first messages and arguments that differ by one letter in the middle', () => {
      const [a, again, b] = ['a', 'a', 'b'].map((letter) =>
        read({ args: { text: long(letter) } }, long(letter)),
      );
      expect([again?.opening, again?.news[0]?.same]).toEqual([a?.opening, a?.news[0]?.same]);
      expect(b?.opening).not.toBe(a?.opening);
      expect(b?.news[0]?.same).not.toBe(a?.news[0]?.same);
    });

    it('distinguishes results that differ by one letter anywhere, but ignores a timestamp near the end', () => {
      const printOf = (result: string) => read({ result })?.news[0]?.same;
      expect(printOf(long('a'))).toEqual(expect.any(Number));
      expect(printOf(long('b'))).not.toBe(printOf(long('a')));
      expect(printOf(long('a', ' 10:00:01'))).toBe(printOf(long('a', ' 10:00:02')));
      expect(printOf(long('a', 'x'))).not.toBe(printOf(long('a', 'y')));
      expect(printOf(long('ab'))).not.toBe(printOf(long('a')));
    });

    it('distinguishes results with the same start and end by their length', () => {
      const printOf = (length: number) => read({ result: 'x'.repeat(length) })?.news[0]?.same;
      expect(printOf(100_000 + STEP_BYTES)).not.toBe(printOf(100_000));
    });

    it('preserves long strings when adding a note', () => {
      expect(String(withLastNote(read({ result: long('middle') }), 'note'))).toContain(
        JSON.stringify(long('middle')).slice(1, -1),
      );
    });

    it('yields to the event loop while reading long strings', () => {
      const request = historyOf(api, [{ ...POLL, result: long('') }]);
      const pauses = Array.from(stepsOf(request, DIALECTS[api])).length;
      expect(pauses).toBeGreaterThan(toBody(request).length / STEP_BYTES / 2);
    });
  },
);

it('each large tool result in a message is counted as a new result, even when there are many', () => {
  const ids = Array.from({ length: 11 }, (_, at) => `call-${at}`);
  const content = 'x'.repeat(50_000);
  const messages = [
    { role: 'assistant', content: ids.map((id) => ({ type: 'tool_use', id, name: 'read', input: { id } })) },
    { role: 'user', content: ids.map((id) => ({ type: 'tool_result', tool_use_id: id, content })) },
  ];
  expect(runToCompletion(stepsOf({ messages }, anthropic))?.news).toHaveLength(11);
});

it('a message with a very large number of JSON values is treated as new, not as a repeat', () => {
  const messages = [{ role: 'assistant' }, { role: 'user', content: Array(40_000).fill({}) }];
  expect(runToCompletion(stepsOf({ messages }, chat))?.news).toHaveLength(1);
});

// These hashes must not change, because the ids of stored quarantines are derived from them.
it.each([
  ['a short text', 'Go.', 837_889_966],
  ['a long text', HALF + HALF, -1_934_357_376],
  [
    'an image',
    [
      { type: 'text', text: 'See.' },
      { type: 'image_url', image_url: { url: 'QUJD'.repeat(30_000) } },
    ],
    71_799_033,
  ],
])('the hash of a first message with %s is stable across versions', (_, content, hash) => {
  const opening = () => runToCompletion(stepsOf({ messages: [{ role: 'user', content }] }, chat))?.opening;
  expect([opening(), opening()]).toEqual([hash, hash]);
});

it('a long first message is parsed only once per conversation', () => {
  let parsed = 0;
  const counting: TurnDialect = {
    ...chat,
    piecesOf: (item) => {
      if (item.role === 'user') parsed += 1;
      return chat.piecesOf(item);
    },
  };
  const known = new KnownRuns();
  for (const polls of [2, 3, 4]) {
    const body = toBody(historyOf('chat', Array(polls).fill(POLL), HALF));
    const scan = runToCompletion(scanOf(body, () => known.within('')));
    const request = chatEndpoint.parseRequest(body);
    runToCompletion(
      readTurnInSteps(scan, counting, (request.kind === 'parsed' && request.facts.itemBounds) || []),
    );
  }
  expect(parsed).toBe(1);
});

it('a first message is not mistaken for another with the same length and checksum', () => {
  const [mine, other] = ['plumless', 'buckeroo'];
  expect(crc32(other)).toBe(crc32(mine));
  const opening = (word: string) =>
    runToCompletion(stepsOf(historyOf('chat', [], long(word)), chat))?.opening;
  expect(opening(other)).not.toBe(opening(mine));
});
