// Tests tool calls that a server splits or labels in an unusual way. § marks the argument of a denied call, and ¶ that
// of an allowed call.

import { describe, expect, it } from 'vitest';
import { tools as anthropic } from '../../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { tools as bedrock } from '../../../../sidecar/protocol/bedrock/converse/tools/dialect.ts';
import { tools as gemini } from '../../../../sidecar/protocol/gemini/generate/tools/dialect.ts';
import { tools as chat } from '../../../../sidecar/protocol/openai/chat/tools/dialect.ts';
import { tools as responses } from '../../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import type { ToolDialect } from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { openGuarded } from './recorded-response.ts';

const NOTICE = { id: '', text: 'NOTICE' };

function filter(dialect: ToolDialect, events: readonly object[], isWatching = false) {
  const frames = events.map((event) => `data: ${JSON.stringify(event)}\n\n`);
  const run = (isPassing: boolean) => {
    const judged: unknown[] = [];
    const { response, writes, failures } = openGuarded(
      dialect,
      ({ names, args }, decided) => {
        judged.push(args);
        decided(names[0] === 'delete' && !isWatching ? { notice: NOTICE } : undefined);
      },
      isWatching,
      ([name]) => isPassing && name !== 'delete',
    );
    for (const frame of frames) response.write(Buffer.from(frame));
    response.end(Buffer.alloc(0));
    return { given: frames.join(''), output: writes.join(''), judged, failures };
  };
  const buffered = run(false);
  // Passing on the allowed calls early must reveal no more of a denied one.
  if (!buffered.output.includes('§')) expect(run(true).output).not.toContain('§');
  return buffered;
}

type Index = number | undefined;

const BLOCKS = [
  {
    dialect: anthropic,
    start: (index: Index, name: string) => ({
      type: 'content_block_start',
      index,
      content_block: { type: 'tool_use', name },
    }),
    add: (index: Index, partial_json: string) => ({
      type: 'content_block_delta',
      index,
      delta: { type: 'input_json_delta', partial_json },
    }),
    stop: (index: Index) => ({ type: 'content_block_stop', index }),
  },
  {
    dialect: bedrock,
    start: (contentBlockIndex: Index, name: string) => ({
      contentBlockStart: { contentBlockIndex, start: { toolUse: { name } } },
    }),
    add: (contentBlockIndex: Index, input: string) => ({
      contentBlockDelta: { contentBlockIndex, delta: { toolUse: { input } } },
    }),
    stop: (contentBlockIndex: Index) => ({ contentBlockStop: { contentBlockIndex } }),
  },
];

describe.each(BLOCKS)('a $dialect.name stream', ({ dialect, start, add, stop }) => {
  const [denied, allowed, none] = ['{"a":"§"}', '{"a":"¶"}', undefined];
  const read = (index: Index) => [start(index, 'read'), add(index, allowed), stop(index)];

  it.each(
    Object.entries({
      'without indexes': [start(none, 'delete'), add(none, denied), stop(none), ...read(none)],
      'with an index only at the start': [start(1, 'delete'), add(none, denied), stop(none), ...read(2)],
      'with one index and no stop': [start(0, 'delete'), add(0, denied), ...read(0)],
      interleaved: [start(0, 'delete'), start(1, 'read'), add(0, denied), add(1, allowed), stop(0), stop(1)],
      'with arguments before the start': [add(0, denied), start(0, 'delete'), stop(0), ...read(1)],
      'with arguments after the stop': [start(0, 'delete'), stop(0), add(0, denied), ...read(1)],
      'with arguments under another index': [start(0, 'delete'), add(7, denied), stop(0), ...read(1)],
    }),
  )('replaces only the denied call with a notice, and is unchanged in Shadow mode: %s', (_name, events) => {
    const { output } = filter(dialect, events);
    expect(output.match(/delete|§|NOTICE|read|¶/g)).toEqual(['NOTICE', 'read', '¶']);
    const watched = filter(dialect, events, true);
    expect(watched.output).toBe(watched.given);
  });

  it('drops a fragment that could belong to either a denied or an allowed call', () => {
    const { output, judged } = filter(dialect, [
      start(0, 'delete'),
      start(0, 'read'),
      add(0, denied),
      stop(0),
      stop(0),
    ]);
    expect([output.match(/§|NOTICE|read/g), judged]).toEqual([
      ['NOTICE', 'read'],
      [undefined, undefined],
    ]);
  });

  it('drops arguments that arrive after their call was allowed', () => {
    expect(filter(dialect, [start(0, 'read'), stop(0), add(0, denied)]).output).not.toContain('§');
  });
});

it.each([
  ...BLOCKS.map(({ dialect, start }) => ({ dialect, most: 128, start: (at: number) => start(at, 'read') })),
  {
    dialect: gemini,
    most: 128,
    start: (at: number) => ({
      candidates: [
        { content: { parts: [{ functionCall: { id: `c${at}`, name: 'read', willContinue: true } }] } },
      ],
    }),
  },
  {
    dialect: responses,
    most: 128,
    start: (at: number) => ({
      output_index: at,
      item: { type: 'function_call', id: `c${at}`, name: 'read' },
    }),
  },
  {
    dialect: chat,
    most: 1_024,
    start: (index: number) => ({
      choices: [{ delta: { tool_calls: [{ index, function: { name: 'read' } }] } }],
    }),
  },
])('a $dialect.name response fails with more than $most unfinished calls', ({ dialect, most, start }) => {
  const starts = Array.from({ length: most + 1 }, (_, at) => start(at));
  expect(filter(dialect, starts).failures).toEqual([`it has more than ${most} unfinished tool calls`]);
});

describe('a call that Vertex AI streams in pieces', () => {
  const toEvents = (calls: object[]) =>
    calls.map((functionCall) => ({ candidates: [{ content: { parts: [{ functionCall }] } }] }));
  const start = (name: string, id?: string) => ({ name, id, willContinue: true });
  const add = (jsonPath: string, value: object, id?: string) => ({
    id,
    partialArgs: [{ jsonPath, ...value }],
    willContinue: true,
  });
  const [denied, allowed] = [{ stringValue: '§' }, { stringValue: '¶' }];

  it('is decided once on its concatenated arguments, and forwarded unchanged', () => {
    const { given, output, judged } = filter(
      gemini,
      toEvents([
        start('read'),
        add('$.a', { stringValue: 'r', willContinue: true }),
        add('$.a', { stringValue: 'm', willContinue: true }),
        add('$.a', {}),
        add("$.b[0]['c.d']", { boolValue: false }),
        add('$.b[1]', { nullValue: null }),
        { partialArgs: [{ jsonPath: '$.constructor.n', numberValue: 0 }] },
      ]),
    );
    expect(judged).toEqual([{ a: 'rm', b: [{ 'c.d': false }, null], constructor: { n: 0 } }]);
    expect(output).toBe(given);
  });

  it.each(
    Object.entries({
      sequential: [start('delete'), add('$.a', denied), {}, start('read'), add('$.a', allowed), {}],
      'interleaved, by ids': [
        start('delete', 'x'),
        start('read', 'y'),
        add('$.a', denied, 'x'),
        add('$.a', allowed, 'y'),
      ],
      'with its name in each piece': [
        start('delete'),
        { ...add('$.a', denied), name: 'delete' },
        {},
        { name: 'read', args: { a: '¶' } },
      ],
      'with a piece after its end': [
        { name: 'delete' },
        add('$.a', denied),
        {},
        { name: 'read', args: { a: '¶' } },
      ],
    }),
  )('is replaced by one notice if it is denied: %s', (_name, calls) => {
    expect(filter(gemini, toEvents(calls)).output.match(/delete|§|NOTICE|read|¶/g)).toEqual([
      'NOTICE',
      'read',
      '¶',
    ]);
  });

  it.each(['$.a', '$.a.b', '$.b[999999999]', '$.__proto__.b', '$..b', 'b'])(
    'has its arguments treated as unreadable if a second value arrives at the path %s',
    (path) => {
      const calls = [start('read'), add('$.a', allowed), add(path, allowed), {}];
      expect(filter(gemini, toEvents(calls)).judged).toEqual([undefined]);
    },
  );
});
