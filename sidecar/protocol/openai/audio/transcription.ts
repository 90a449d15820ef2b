// The `Endpoint`s for POST /audio/transcriptions and /audio/translations.

import type { Sold, Usage } from '../../../../core/call/usage.ts';
import { exactly, NO_TOKENS, type Quote } from '../../../../core/prices/quote.ts';
import { audioMsOf } from '../../media/audio-length.ts';
import { type MediaRequest, mediaEndpoint } from '../../media/media-endpoint.ts';
import { type MediaFields, wordOf } from '../../media/media-fields.ts';
import type { Endpoint } from '../../protocol.ts';
import { createAudioReader } from './usage.ts';

const NAMES = ['model', 'file', 'prompt', 'response_format', 'stream'] as const;
type Name = (typeof NAMES)[number];

/** Byte rates assumed for audio of unknown duration: a typical rate, and the Opus minimum. */
const BYTES_PER_S = { usual: 16_000, least: 750 };
/** A minute is about 1,000 tokens of audio, and 200 of English text. */
const TOKENS_PER_S = { expected: { audio: 17, text: 4 }, most: { audio: 25, text: 15 } };

const NO_USAGE =
  'The response would report no usage: request a transcription with `response_format: "json"`, or send WAV or MP3 to a model that is billed by the second.';
const NO_FILE =
  'The request has no recording whose length can be estimated: upload it as the form field `file`.';
const NO_LENGTH =
  'The limit is strict, but Flyball can measure the length of only WAV and MP3 files: send such a file.';
const NO_CAP =
  'The limit is strict, but the tokens of a transcript cannot be capped: use a model that is billed by the second.';

export const transcriptions = audioEndpoint((format) => format.endsWith('json'));
/** The translations endpoint, which reports no usage in any response format. */
export const translations = audioEndpoint(() => false);

function audioEndpoint(reportsUsage: (format: string) => boolean): Endpoint {
  const read = (fields: MediaFields<Name>): MediaRequest | undefined => {
    const file = fields.get('file')?.bytes;
    const model = wordOf(fields.get('model'), '');
    if (file === undefined) return { model, quote: { why: NO_FILE } };
    const isReported = reportsUsage(wordOf(fields.get('response_format'), 'json'));
    return {
      model,
      quote: quoteOf(file, fields.get('prompt')?.bytes.length ?? 0, isReported),
      stream: wordOf(fields.get('stream'), '') === 'true',
    };
  };
  return mediaEndpoint({
    names: NAMES,
    read,
    createUsageReader: (_asked, head) => createAudioReader(head, 'inputTokens'),
  });
}

/** Returns the price quote for a recording. Partial seconds are rounded up. */
function quoteOf(file: Buffer, promptBytes: number, isReported: boolean): Quote {
  const ms = audioMsOf(file);
  const secondsAt = (bytesPerS: number): number =>
    Math.ceil(ms === undefined ? file.length / bytesPerS : ms / 1_000);
  const [expectedS, mostS] = [secondsAt(BYTES_PER_S.usual), secondsAt(BYTES_PER_S.least)];
  if (!isReported) return { sold: ms === undefined ? undefined : exactly(toSold(mostS)), why: NO_USAGE };
  return {
    sold: {
      expected: toSold(expectedS),
      most: toSold(mostS),
      whyUnbounded: ms === undefined ? NO_LENGTH : undefined,
    },
    tokens: {
      expected: toUsage(expectedS, TOKENS_PER_S.expected, 0),
      most: toUsage(mostS, TOKENS_PER_S.most, promptBytes),
      whyUnbounded: NO_CAP,
    },
  };
}

function toSold(seconds: number): Sold {
  return { unit: 'audioMs', count: 1_000 * seconds };
}

function toUsage(seconds: number, { audio, text }: typeof TOKENS_PER_S.most, promptTokens: number): Usage {
  return {
    ...NO_TOKENS,
    inputTokens: seconds * audio + promptTokens,
    outputTokens: seconds * text,
    media: { audio: { ...NO_TOKENS, inputTokens: seconds * audio } },
  };
}
