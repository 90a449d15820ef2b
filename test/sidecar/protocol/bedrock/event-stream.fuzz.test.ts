// Fuzzes Bedrock streams, split and corrupted at any offset, and arbitrary requests and paths.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { endpointOf } from '../../../../sidecar/protocol/bedrock/endpoints.ts';
import { eventTypeOf, toFrame } from '../../../../sidecar/protocol/bedrock/event-stream/frame.ts';
import { bedrock } from '../../../../sidecar/protocol/bedrock/protocol.ts';
import { applySplices } from '../../../../sidecar/protocol/json/body-splice.ts';
import type { Endpoint } from '../../../../sidecar/protocol/protocol.ts';
import { readSignature } from '../../../../sidecar/upstream/aws/signature.ts';
import { openGuarded } from '../../steps/model-tools/recorded-response.ts';
import { cutAt, inPieces } from '../cuts.ts';
import { anthropicAnswer, CODEC, chunkOf, converseAnswer, frameOf, llamaAnswer } from './mock/answers.ts';

const TOKENS = { input: 11, output: 22, cacheRead: 33, cacheWrite: 44 };
const USAGE = { inputTokens: 11, outputTokens: 22, cacheReadTokens: 33, cacheWriteTokens: 44 };
const PARTS = [
  { reasoning: 'Hm }"\\' },
  { text: 'Grüße "usage":{' },
  { tool: 'read', id: 'a', input: { a: '¶' } },
  { tool: 'delete_file', id: 'b', input: { a: '§' } },
];

const CONVERSE = endpointOf('a.b', 'converse-stream');
const invoking = (model: string): Endpoint => endpointOf(model, 'invoke-with-response-stream');
const WITH_TOOLS = [
  { endpoint: CONVERSE, bytes: Buffer.concat(converseAnswer(PARTS, TOKENS).frames) },
  { endpoint: invoking('anthropic.claude'), bytes: Buffer.concat(anthropicAnswer(PARTS, TOKENS).frames) },
  { endpoint: invoking('amazon.nova'), bytes: Buffer.concat(converseAnswer(PARTS, TOKENS, true).frames) },
];
const STREAMS = [
  ...WITH_TOOLS,
  { endpoint: invoking('meta.llama'), bytes: Buffer.concat(llamaAnswer(PARTS, TOKENS).frames) },
];

const offsets = fc.array(fc.nat(4_000), { maxLength: 40 }).map((all) => all.toSorted((a, b) => a - b));
const damages = fc.array(fc.tuple(fc.nat(4_000), fc.nat(255)), { minLength: 1, maxLength: 5 });

function damaged(bytes: Buffer, changes: readonly (readonly [number, number])[]): Buffer {
  const copy = Buffer.from(bytes);
  for (const [at, byte] of changes) copy[at % copy.length] = byte;
  return copy;
}

function read(endpoint: Endpoint, pieces: readonly Buffer[]) {
  const head = { status: 200, contentType: 'application/vnd.amazon.eventstream', contentEncoding: '' };
  const reader = endpoint.createUsageReader({ stream: true, usageSpliced: false }, head);
  for (const piece of pieces) expect(reader.push(piece)).toBe(piece);
  reader.end();
  return { usage: reader.usage(), ending: reader.ending, outputBytes: reader.outputBytes };
}

function filter({ tools }: Endpoint, pieces: readonly Buffer[], forbidden: string, isWatching = false) {
  if (tools === undefined) throw new Error('no dialect');
  const notice = { id: '0', text: 'withheld' };
  const guarded = openGuarded(
    tools,
    ({ names }, decided) => decided(names[0] === forbidden ? { notice } : undefined),
    isWatching,
  );
  for (const piece of pieces) guarded.response.write(piece);
  guarded.response.end(Buffer.alloc(0));
  return { output: Buffer.concat(guarded.writes), failures: guarded.failures };
}

/** Decodes the events with AWS's codec, which verifies both checksums. */
function decodeAll(bytes: Buffer): string {
  if (bytes.length === 0) return '';
  const payload = Buffer.from(CODEC.decode(bytes.subarray(0, bytes.readUInt32BE(0))).body).toString();
  const inner = JSON.parse(payload).bytes;
  return (
    (inner ? Buffer.from(inner, 'base64').toString() : payload) +
    decodeAll(bytes.subarray(bytes.readUInt32BE(0)))
  );
}

describe('the usage of a stream', () => {
  it('is the same for any chunking', () =>
    fc.assert(
      fc.property(fc.constantFrom(...STREAMS), offsets, ({ endpoint, bytes }, cuts) => {
        const { outputBytes } = read(endpoint, [bytes]);
        expect(read(endpoint, cutAt(bytes, cuts))).toMatchObject({
          usage: USAGE,
          ending: 'whole',
          outputBytes,
        });
        expect(outputBytes).toBeGreaterThan(10);
      }),
    ));

  it('is read from corrupt bytes without throwing, consistently for any chunking', () =>
    fc.assert(
      fc.property(fc.constantFrom(...STREAMS), damages, offsets, ({ endpoint, bytes }, changes, cuts) => {
        const wrong = damaged(bytes, changes);
        expect(read(endpoint, cutAt(wrong, cuts)).usage).toEqual(read(endpoint, [wrong]).usage);
      }),
    ));

  it('is found in a frame that is too long to buffer', () => {
    const text = 'a?>'.repeat(100_000);
    const usage = {
      inputTokens: 1,
      outputTokens: 2,
      cacheWriteInputTokens: 9,
      cacheDetails: [{ ttl: '1h', inputTokens: 4 }],
    };
    const metadata = frameOf('metadata', {
      trace: { guardrail: text },
      usage,
      serviceTier: { type: 'flex' },
    });
    expect(read(CONVERSE, inPieces(metadata, 9_999)).usage).toMatchObject({
      outputTokens: 2,
      hourCacheWriteTokens: 4,
      tier: 'flex',
    });
    const chunk = chunkOf({
      outputText: text,
      'amazon-bedrock-invocationMetrics': { inputTokenCount: 1, outputTokenCount: 2 },
    });
    expect(read(invoking('amazon.titan'), inPieces(chunk, 9_999))).toMatchObject({
      usage: { outputTokens: 2 },
      outputBytes: text.length,
    });
  });

  it('is not final after an exception, or if only the first event arrived', () => {
    const [start = Buffer.alloc(0)] = anthropicAnswer(PARTS, TOKENS).frames;
    expect(read(CONVERSE, [frameOf('throttlingException', { message: '' }, 'exception')]).ending).toBe(
      'failed',
    );
    expect(read(invoking('anthropic.claude'), [start])).toMatchObject({
      usage: { inputTokens: 11 },
      ending: 'failed',
    });
  });
});

describe('a stream under tool rules', () => {
  const streams = fc.constantFrom(...WITH_TOOLS);

  it('is unchanged except for forbidden calls, for any chunking', () =>
    fc.assert(
      fc.property(streams, offsets, ({ endpoint, bytes }, cuts) => {
        expect(filter(endpoint, cutAt(bytes, cuts), 'none').output.equals(bytes)).toBe(true);
        const events = decodeAll(filter(endpoint, cutAt(bytes, cuts), 'delete_file').output);
        expect(events).toMatch(/"read".*withheld/);
        expect(events).not.toContain('delete_file');
      }),
    ));

  it('is forwarded unchanged in Shadow mode even if corrupt, and fails only with a known reason when rules are enforced', () =>
    fc.assert(
      fc.property(streams, damages, offsets, ({ endpoint, bytes }, changes, cuts) => {
        const wrong = damaged(bytes, changes);
        const { output, failures } = filter(endpoint, cutAt(wrong, cuts), 'none');
        expect(failures).not.toContain('it has an unexpected format');
        // Corruption can detach a fragment from its tool call, in which case the fragment is withheld.
        if (failures.length === 0 && output.length >= wrong.length) expect(output.equals(wrong)).toBe(true);
        expect(filter(endpoint, cutAt(wrong, cuts), 'none', true).output.equals(wrong)).toBe(true);
      }),
    ));
});

it("AWS's codec reads the sidecar's frames, and the sidecar reads every header type", () =>
  fc.assert(
    fc.property(
      fc.stringMatching(/^\w{1,30}$/),
      fc.json(),
      fc.uint8Array({ maxLength: 50 }),
      (type, json, value) => {
        const { headers, body } = CODEC.decode(toFrame('event', type, json));
        expect([headers[':event-type']?.value, Buffer.from(body).toString()]).toEqual([type, json]);
        const frame = CODEC.encode({
          headers: {
            a: { type: 'boolean', value: true },
            b: { type: 'byte', value: 1 },
            c: { type: 'short', value: 1 },
            d: { type: 'integer', value: 1 },
            e: { type: 'binary', value },
            f: { type: 'timestamp', value: new Date(0) },
            ...headers,
          },
          body: new Uint8Array(),
        });
        expect(eventTypeOf(Buffer.from(frame.subarray(12, -4)))).toBe(type);
        expect(eventTypeOf(Buffer.from(value))).toBeTypeOf('string');
      },
    ),
  ));

it('parses a request of any shape, and reads back the same output cap after lowering it', async () => {
  type Fields = Record<string, unknown>;
  const names =
    'messages system toolConfig tools inferenceConfig maxTokens additionalModelRequestFields thinking budget_tokens serviceTier type prompt';
  const key = fc.constantFrom(...names.split(' '));
  const config = fc.dictionary(key, fc.oneof(fc.nat(), fc.anything({ key, maxDepth: 2 })));
  await fc.assert(
    fc.property(
      fc.dictionary(key, fc.anything({ key, maxDepth: 3 })),
      fc.option(config, { nil: undefined }),
      (fields, inferenceConfig) => {
        const body = Buffer.from(JSON.stringify({ ...fields, inferenceConfig }));
        const parsed = CONVERSE.parseRequest(body);
        const splices = parsed.kind === 'parsed' ? parsed.facts.output?.toSplices(7) : undefined;
        const { maxTokens } = JSON.parse(applySplices(body, splices ?? []).toString()).inferenceConfig;
        const written = inferenceConfig?.maxTokens;
        const isLower = typeof written === 'number' && written >= 1 && written < 7;
        expect(maxTokens).toBe(isLower ? written : 7);
      },
    ),
    { examples: [0, 0.5, 1, 1.5, 6.5, 7.5, '3'].map((maxTokens): [Fields, Fields] => [{}, { maxTokens }]) },
  );
});

it('never throws on an arbitrary path or signature', () =>
  fc.assert(
    fc.property(fc.string({ unit: 'binary-ascii' }), (text) => {
      expect(bedrock.route('POST', `/model/a${text}/converse`)?.kind).toBeOneOf([
        'lazy',
        // Returned once any test in this worker has loaded the endpoints.
        'metered',
        'invalid',
        undefined,
      ]);
      const authorization = `AWS4-HMAC-SHA256 Credential=a/20260101/b/c/aws4_request, SignedHeaders=host, Signature=${'0'.repeat(64)}`;
      expect(readSignature(['authorization', authorization, 'x-amz-date', text])).toBeUndefined();
    }),
  ));
