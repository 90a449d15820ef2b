// Tests the batch results parser on files that are split or corrupted at any offset.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { anthropicBatches } from '../../../../sidecar/protocol/anthropic/batches.ts';
import type { BatchApi } from '../../../../sidecar/protocol/batch/batch-api.ts';
import { ResultsReader } from '../../../../sidecar/protocol/batch/batch-readers.ts';
import { openaiBatches } from '../../../../sidecar/protocol/openai/batches.ts';

type Read = { readonly results: number | undefined; readonly outputTokens: number };

function read(api: BatchApi, text: string, cuts: readonly number[] = []): Read {
  const found = { results: undefined as number | undefined, outputTokens: 0 };
  const reader = new ResultsReader({
    api,
    endpoint: '/v1/chat/completions',
    onUsage: ({ outputTokens }) => {
      found.outputTokens += outputTokens;
    },
    onEnd: (results) => {
      found.results = results;
    },
  });
  const bytes = Buffer.from(text);
  const ends = [...cuts.map((cut) => cut % bytes.length).sort((a, b) => a - b), bytes.length];
  for (const [at, end] of ends.entries()) reader.push(bytes.subarray(ends[at - 1] ?? 0, end));
  reader.end();
  return found;
}

const TEXT = '"}}\n{"usage":{"output_tokens":1},"type":"errored"';
const toFile = (lines: readonly object[]): string => lines.map((line) => JSON.stringify(line)).join('\r\n\n');

const message = { content: [{ type: 'text', text: TEXT }], usage: { input_tokens: 3, output_tokens: 7 } };
const ANTHROPIC = toFile([
  { custom_id: TEXT, result: { type: 'succeeded', message } },
  { result: { type: 'errored', error: { type: 'error', error: { type: 'api_error' } } } },
  { result: { type: 'expired' } },
  { result: { message, type: 'succeeded' } },
]);

const body = { choices: [{ message: { content: TEXT } }], usage: { prompt_tokens: 3, completion_tokens: 7 } };
const OPENAI = toFile([
  { custom_id: TEXT, response: { status_code: 200, body }, error: null },
  { response: { status_code: 400, body: { error: { message: 'invalid' } } }, error: null },
  { response: null, error: { code: 'batch_expired' } },
  { error: null, response: { body } },
]);

const FILES = [
  ['Anthropic', anthropicBatches, ANTHROPIC],
  ['OpenAI', openaiBatches, OPENAI],
] as const;

it.each(FILES)('reads the same %s results for any chunking', async (_, api, file) => {
  await fc.assert(
    fc.property(fc.array(fc.nat(), { maxLength: 60 }), (cuts) => {
      expect(read(api, file, cuts)).toEqual({ results: 4, outputTokens: 14 });
    }),
  );
});

it.each(FILES)('never reports the full result count for a truncated %s file', (_, api, file) => {
  for (let length = 1; length < file.length; length++)
    expect(read(api, file.slice(0, length)).results ?? 0).toBeLessThan(4);
});

it.each([
  ['a success without usage', { result: { type: 'succeeded', message: {} } }],
  ['an unknown result type', { result: { type: 'deferred' } }],
  ['implausible usage', { result: { message: { usage: { input_tokens: 2 ** 40 } } } }],
])('treats a file with %s as unreadable', (_, line) => {
  expect(read(anthropicBatches, `${JSON.stringify(line)}\n${ANTHROPIC}`).results).toBeUndefined();
});

it('reads a line with more JSON values than the per-request limit', () => {
  const vectors = { data: [{ embedding: new Array(300_000).fill(0.5) }], usage: { prompt_tokens: 3 } };
  expect(read(openaiBatches, toFile([{ response: { body: vectors } }])).results).toBe(1);
});
