// The memory that a response reports to the body memory budget, against what it really retains.

import { expect, it } from 'vitest';
import { tools as anthropic } from '../../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { tools as gemini } from '../../../../sidecar/protocol/gemini/generate/tools/dialect.ts';
import { tools as chat } from '../../../../sidecar/protocol/openai/chat/tools/dialect.ts';
import { tools as responses } from '../../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import { ResponseFilter } from '../../../../sidecar/steps/model-tools/response-filter.ts';
import { heapBytes } from '../../../core/heap-bytes.ts';

const name = 'write_file';
const toChat = (part: object) => ({
  choices: [{ index: 0, delta: { tool_calls: [{ index: 0, function: part }] } }],
});
const toGemini = (call: object) => ({
  candidates: [{ content: { parts: [{ functionCall: { ...call, willContinue: true } }] } }],
});

const ENDLESS = [
  { dialect: chat, start: toChat({ name }), toPiece: (text: string) => toChat({ arguments: text }) },
  {
    dialect: anthropic,
    start: { type: 'content_block_start', index: 0, content_block: { type: 'tool_use', name } },
    toPiece: (text: string) => ({ type: 'content_block_delta', index: 0, delta: { partial_json: text } }),
  },
  {
    dialect: responses,
    start: { type: 'response.output_item.added', output_index: 0, item: { type: 'function_call', name } },
    toPiece: (delta: string) => ({ type: 'response.function_call_arguments.delta', output_index: 0, delta }),
  },
  {
    dialect: gemini,
    start: toGemini({ name }),
    toPiece: (stringValue: string) => toGemini({ partialArgs: [{ jsonPath: '$.a', stringValue }] }),
  },
];

it.each(
  ENDLESS.flatMap((each) =>
    [1, 2_000].flatMap((length) => [false, true].map((passes) => ({ ...each, length, passes }))),
  ),
)(
  'an endless call retains no more than it reports: $dialect.name, pieces of $length, passed: $passes',
  (given) => {
    const { dialect, start, toPiece, length, passes } = given;
    const toFrame = (event: object): string => `data: ${JSON.stringify(event)}\n\n`;
    const piece = Buffer.from(toFrame(toPiece('x'.repeat(length))).repeat(Math.ceil(100 / length)));
    const judge = { isWatching: false, mayPass: () => passes, decide: () => expect.unreachable() };
    const before = heapBytes();
    const filter = new ResponseFilter(dialect, judge, 2 ** 25, () => undefined);
    filter.push(toFrame(start), false);
    for (let bytes = 0; bytes < 2 ** 22; bytes += piece.length) {
      filter.push(piece.toString('latin1'), false);
      filter.takeOutput();
    }
    const retained = heapBytes() - before;
    expect(retained).toBeLessThan(filter.bufferedBytes);
  },
);
