// The `Endpoint` for POST /audio/speech.

import type { Usage } from '../../../../core/call/usage.ts';
import { exactly, NO_TOKENS } from '../../../../core/prices/quote.ts';
import { type MediaRequest, mediaEndpoint } from '../../media/media-endpoint.ts';
import { type MediaFields, wordOf } from '../../media/media-fields.ts';
import { createAudioReader } from './usage.ts';

const NAMES = ['model', 'input', 'instructions', 'speed', 'stream_format'] as const;
type Name = (typeof NAMES)[number];

/** Audio tokens per byte of text. A minute of speech is about 1,250 tokens, and 900 bytes of English. */
const SPOKEN_PER_BYTE = { expected: 1.4, most: 4 };
const SLOWEST = 0.25;

const NO_USAGE =
  'Plain audio responses report no tokens, and this model has no per-character price: set `stream_format: "sse"`, or add `perMCharacters` (--prices).';
const NO_CAP =
  'The limit is strict, but the audio tokens of speech cannot be capped: use a model that is billed by the character.';

export const speech = mediaEndpoint<Name>({
  names: NAMES,
  read,
  createUsageReader: (_asked, head) => createAudioReader(head, 'outputTokens'),
});

function read(fields: MediaFields<Name>): MediaRequest | undefined {
  const input = fields.get('input')?.text;
  if (input === undefined) return undefined;
  const stream = wordOf(fields.get('stream_format'), 'audio') === 'sse';
  const speed = Math.max(SLOWEST, Number(wordOf(fields.get('speed'), '1')) || SLOWEST);
  const bytes = Buffer.byteLength(input);
  const textBytes = bytes + (fields.get('instructions')?.bytes.length ?? 0);
  const tokens = {
    expected: toUsage(textBytes / 4, (SPOKEN_PER_BYTE.expected * bytes) / speed),
    most: toUsage(textBytes, (SPOKEN_PER_BYTE.most * bytes) / Math.min(1, speed)),
    whyUnbounded: NO_CAP,
  };
  const sold = exactly({ unit: 'character', count: [...input].length });
  return {
    model: wordOf(fields.get('model'), ''),
    quote: stream ? { tokens, sold } : { sold, why: NO_USAGE },
    stream,
  };
}

function toUsage(input: number, output: number): Usage {
  const outputTokens = Math.ceil(output);
  return {
    ...NO_TOKENS,
    inputTokens: Math.ceil(input),
    outputTokens,
    media: { audio: { ...NO_TOKENS, outputTokens } },
  };
}
