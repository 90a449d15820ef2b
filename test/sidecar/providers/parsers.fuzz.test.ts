// Fuzzes the parsers for Ollama's native API, Vertex AI embeddings and reported costs against JSON.parse.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { applySplices } from '../../../sidecar/protocol/json/body-splice.ts';
import { chat, generate } from '../../../sidecar/protocol/ollama/native/endpoint.ts';
import { tools } from '../../../sidecar/protocol/ollama/native/tools/dialect.ts';
import { embeddings } from '../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import type { Endpoint, UsageReader } from '../../../sidecar/protocol/protocol.ts';
import { UnreadableResponse } from '../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { predictEmbeddings } from '../../../sidecar/protocol/vertex/embeddings/endpoint.ts';
import { IncomingResponse } from '../../../sidecar/steps/model-tools/incoming-response.ts';
import { damaged } from '../../damaged-text.ts';
import { cutsOf } from '../protocol/cuts.ts';

const HEAD = { status: 200, contentType: 'application/json', contentEncoding: '' };

function read(endpoint: Endpoint, chunks: readonly Buffer[]): UsageReader {
  const reader = endpoint.createUsageReader({ stream: false, usageSpliced: false }, HEAD);
  for (const chunk of chunks) expect(reader.push(chunk)).toBe(chunk);
  reader.end();
  return reader;
}

function withCuts<Case extends { readonly text: string }>(cases: fc.Arbitrary<Case>) {
  return cases.chain((each) => cutsOf(Buffer.from(each.text)).map((chunks) => ({ ...each, chunks })));
}

/** Model output that imitates a usage report. */
const content = fc.oneof(
  fc.string({ unit: 'grapheme' }),
  fc.constantFrom('"eval_count":1}\n', '\\', '\\"done":true'),
);
const args = fc.dictionary(
  fc.constantFrom('eval_count', 'error', 'done', 'a'),
  fc.jsonValue({ maxDepth: 2 }),
);
const message = fc.record({
  role: fc.constant('assistant'),
  content,
  tool_calls: fc.option(
    fc.array(
      args.map((given) => ({ function: { name: 'a', arguments: given } })),
      { maxLength: 2 },
    ),
    { nil: undefined },
  ),
});

const answers = fc
  .record({ messages: fc.array(message, { minLength: 1, maxLength: 4 }), input: fc.nat(), output: fc.nat() })
  .map((answer) => {
    const last = { done: true, prompt_eval_count: answer.input, eval_count: answer.output };
    const lines = answer.messages.map((each, at, all) => ({
      message: each,
      ...(at === all.length - 1 ? last : { done: false }),
    }));
    return { ...answer, text: lines.map((line) => `${JSON.stringify(line)}\n`).join('') };
  });

it("reads Ollama's usage from the last line, for any chunking", async () => {
  await fc.assert(
    fc.property(withCuts(answers), ({ chunks, text, input, output }) => {
      const reader = read(chat, chunks);
      expect(reader.usage()).toMatchObject({ inputTokens: input, outputTokens: output });
      expect([reader.ending, reader.outputBytes]).toEqual([
        'whole',
        read(chat, [Buffer.from(text)]).outputBytes,
      ]);
    }),
  );
});

it.each(['"12"', '-1', '1.5', 'null'])(
  'an Ollama response with the token count %s reports no usage',
  (count) => {
    const text = `{"response":"a","done":true,"prompt_eval_count":3,"eval_count":${count}}`;
    expect(read(generate, [Buffer.from(text)]).usage()).toBeUndefined();
  },
);

it('finds every tool call in an Ollama response and forwards every byte', async () => {
  await fc.assert(
    fc.property(withCuts(answers), ({ chunks, text, messages }) => {
      const incoming = new IncomingResponse(tools, 2 ** 20);
      const passages = [
        ...chunks.flatMap((chunk) => incoming.push(chunk.toString('latin1'))),
        ...incoming.end(),
      ];
      expect(passages.map((each) => each.text).join('')).toBe(Buffer.from(text).toString('latin1'));
      expect(passages.flatMap(({ calls }) => calls)).toHaveLength(
        messages.flatMap((each) => each.tool_calls ?? []).length,
      );
    }),
  );
});

it('a tool call that spans lines does not pass unchecked', () => {
  const text = JSON.stringify({ message: { tool_calls: [{ function: { name: 'a' } }] } }, null, 1);
  expect(() => new IncomingResponse(tools, 2 ** 20).push(text)).toThrow(UnreadableResponse);
});

const predictions = fc.array(fc.nat(9_999), { minLength: 1, maxLength: 5 }).map((counts) => {
  const items = counts.map((token_count) => ({ embeddings: { statistics: { token_count }, values: [0.1] } }));
  return { sum: counts.reduce((a, b) => a + b), text: JSON.stringify({ predictions: items }) };
});

it('the usage of a predict response is the sum over its embeddings, for any chunking', async () => {
  await fc.assert(
    fc.property(withCuts(predictions), ({ chunks, sum }) => {
      expect(read(predictEmbeddings('m'), chunks).usage()?.inputTokens).toBe(sum);
    }),
  );
});

const costs = fc.record({ micros: fc.nat(), upstream: fc.nat(), is_byok: fc.boolean() }).map((cost) => {
  const cost_details = { upstream_inference_cost: cost.upstream / 1e6 };
  const usage = { prompt_tokens: 1, cost: cost.micros / 1e6, is_byok: cost.is_byok, cost_details };
  return { ...cost, text: JSON.stringify({ data: [], usage }) };
});

it("a reported cost is parsed exactly, and includes the amount billed to the user's own key", async () => {
  await fc.assert(
    fc.property(withCuts(costs), ({ chunks, micros, upstream, is_byok }) => {
      expect(read(embeddings, chunks).usage()?.reportedMicros).toBe(micros + (is_byok ? upstream : 0));
    }),
  );
});

it('a corrupt response reports integer counts or none', async () => {
  const texts = damaged(fc.oneof(answers, predictions, costs).map(({ text }) => text));
  await fc.assert(
    fc.property(withCuts(texts.map((text) => ({ text }))), ({ chunks }) => {
      for (const endpoint of [chat, predictEmbeddings('m'), embeddings]) {
        const {
          inputTokens = 0,
          outputTokens = 0,
          reportedMicros = 0,
        } = read(endpoint, chunks).usage() ?? {};
        for (const count of [inputTokens, outputTokens, reportedMicros])
          expect(Number.isSafeInteger(count) && count >= 0).toBe(true);
      }
    }),
  );
});

const requests = fc.record(
  {
    model: fc.constant('m'),
    options: fc.oneof(
      fc.jsonValue({ maxDepth: 1 }),
      fc.record({ num_predict: fc.jsonValue({ maxDepth: 0 }) }),
    ),
    ...Object.fromEntries(
      ['prompt', 'images', 'messages', 'context', 'stream'].map((name) => [
        name,
        fc.jsonValue({ maxDepth: 2 }),
      ]),
    ),
  },
  { requiredKeys: ['model'] },
);

it('setting the output cap of an Ollama request preserves its other fields', async () => {
  await fc.assert(
    fc.property(requests, (request) => {
      const body = Buffer.from(JSON.stringify(request));
      const parsed = generate.parseRequest(body);
      fc.pre(parsed.kind === 'parsed');
      const splices = (parsed.kind === 'parsed' && parsed.facts.output?.toSplices(7)) || [];
      const capped = JSON.parse(applySplices(body, splices).toString());
      const sent = JSON.parse(body.toString());
      const given = sent.options?.num_predict;
      const fits = typeof given === 'number' && given >= 1 && given <= 7;
      expect(capped).toEqual({
        ...sent,
        options: expect.objectContaining({ num_predict: fits ? given : 7 }),
      });
    }),
  );
});

it('never throws on a corrupt Ollama request', async () => {
  await fc.assert(
    fc.property(damaged(requests.map((request) => JSON.stringify(request))), (text) => {
      expect(chat.parseRequest(Buffer.from(text)).kind).toMatch(/^(?:parsed|invalid)$/);
    }),
  );
});
