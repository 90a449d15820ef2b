// Fuzzes the parsers for forms, recordings, and image, audio and video requests and responses.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { runToCompletion } from '../../../../lib/runtime/slices.ts';
import { interactions } from '../../../../sidecar/protocol/gemini/interactions/endpoint.ts';
import { veo } from '../../../../sidecar/protocol/gemini/predict/endpoint.ts';
import { audioMsOf } from '../../../../sidecar/protocol/media/audio-length.ts';
import { readForm } from '../../../../sidecar/protocol/media/media-fields.ts';
import { speech } from '../../../../sidecar/protocol/openai/audio/speech.ts';
import { transcriptions } from '../../../../sidecar/protocol/openai/audio/transcription.ts';
import { images } from '../../../../sidecar/protocol/openai/images/endpoint.ts';
import { videos } from '../../../../sidecar/protocol/openai/videos/endpoint.ts';
import { mp3Of, wavOf } from './recordings.ts';

const bytes = fc.uint8Array({ maxLength: 200 }).map((array) => Buffer.from(array));
const edits = fc.array(fc.tuple(fc.nat(), fc.oneof(fc.constantFrom(10, 13, 34, 45, 59), fc.nat(255))), {
  maxLength: 3,
});

function edited(
  original: Buffer,
  changes: readonly (readonly [number, number])[],
  span = original.length,
): Buffer<ArrayBuffer> {
  const copy = Buffer.from(original);
  for (const [at, byte] of changes) copy[at % span] = byte;
  return copy;
}

const parts = fc.array(fc.tuple(fc.constantFrom('model', 'n', 'image[]'), bytes), {
  minLength: 1,
  maxLength: 4,
});

it("multipart parsing agrees with Node's parser, and accepts every form that Node writes", async () => {
  await fc.assert(
    fc.property(parts, edits, async (fields, changes) => {
      const form = new FormData();
      for (const [name, value] of fields) form.append(name, new Blob([value]), 'a b.png');
      const written = new Response(form);
      const type = written.headers.get('content-type') ?? '';
      const original = Buffer.from(await written.arrayBuffer());
      expect(runToCompletion(readForm(original, type))?.map(({ name, value }) => [name, value])).toEqual(
        fields,
      );
      const body = edited(original, changes);
      const ours = runToCompletion(readForm(body, type));
      const theirs = await new Response(body, { headers: { 'content-type': type } })
        .formData()
        .catch(() => undefined);
      if (ours === undefined || theirs === undefined) return;
      // Skip forms in which a part has lost its file name, because Node then decodes its value as text.
      if ([...theirs.values()].some((value) => typeof value === 'string')) return;
      const values = await Promise.all(
        [...theirs.values()].map((value) => new Response(value).arrayBuffer()),
      );
      expect(ours.map(({ value }) => value)).toEqual(values.map((value) => Buffer.from(value)));
    }),
  );
});

it("reads an audio recording's duration, and returns a finite duration or none if the recording is corrupt", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 50 }), edits, bytes, (count, changes, noise) => {
      expect(audioMsOf(wavOf(count / 10))).toBeCloseTo(100 * count);
      const tagged = Buffer.concat([Buffer.from('ID3\x04\0\0\0\0\x01\0'), Buffer.alloc(128), mp3Of(count)]);
      expect(audioMsOf(tagged)).toBe(24 * count);
      expect(audioMsOf(Buffer.concat([mp3Of(count), Buffer.alloc(200), mp3Of(1)]))).toBeUndefined();
      for (const file of [
        edited(wavOf(0.1), changes, 44),
        edited(tagged, changes),
        wavOf(1).subarray(0, count),
        noise,
      ])
        expect(audioMsOf(file) ?? 0).toSatisfy((ms: number) => ms >= 0 && Number.isFinite(ms));
    }),
  );
});

const endpoints = fc.constantFrom(images, speech, transcriptions, videos, veo('veo-3'), interactions);
const KEYS = [
  'model',
  'n',
  'size',
  'seconds',
  'input',
  'file',
  'speed',
  'instances',
  'parameters',
  'sampleCount',
  'usage',
  'svg_usage',
  'input_tokens',
  'total_input_tokens',
  'input_tokens_by_modality',
  'grounding_tool_count',
];
const { document } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom('4', '99999x1', '1e308', -1, 0, 1e308),
    fc.jsonValue({ maxDepth: 1 }),
    tie('document'),
  ),
  document: fc.dictionary(fc.constantFrom(...KEYS), tie('value'), { maxKeys: 5 }),
}));
const bodies = fc
  .tuple(document, edits)
  .map(([value, changes]) => edited(Buffer.from(JSON.stringify(value)), changes.slice(2)));

/** Every number in a value. */
function numbersIn(value: unknown): number[] {
  if (typeof value === 'number') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(numbersIn) : [];
}

it('any request or response yields integer amounts and is forwarded unchanged', async () => {
  await fc.assert(
    fc.property(endpoints, bodies, fc.boolean(), fc.nat(), (endpoint, body, stream, cut) => {
      const parsed = endpoint.parseRequest(body);
      const contentType = stream ? 'text/event-stream' : 'application/json';
      const reader = endpoint.createUsageReader(
        { stream, usageSpliced: false },
        { status: 200, contentType, contentEncoding: '' },
      );
      const answer = stream ? Buffer.from(`data: ${body}\n\n`) : body;
      const pieces = [answer.subarray(0, cut % answer.length), answer.subarray(cut % answer.length)];
      expect(Buffer.concat([...pieces.map((piece) => reader.push(piece)), reader.end()])).toEqual(answer);
      const amounts = numbersIn([parsed.kind === 'parsed' && parsed.facts.calls[0]?.quote, reader.usage()]);
      expect(amounts.filter((amount) => !Number.isInteger(amount) || amount < 0)).toEqual([]);
    }),
  );
});
