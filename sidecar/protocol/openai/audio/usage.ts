// Reads the usage from the responses of the audio API: tokens, or the seconds of a recording.

import type { Sold, Usage } from '../../../../core/call/usage.ts';
import { NO_TOKENS } from '../../../../core/prices/quote.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import { NO_REPORT } from '../../media/media-endpoint.ts';
import type { ResponseHeadInfo, UsageReader } from '../../protocol.ts';
import { readerFor } from '../../read-response/encoded-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { shapeOf } from '../../read-response/response-shape.ts';
import { StreamReader, type StreamShape } from '../../read-response/stream-reader.ts';
import { LastUsage, readTokenUsage } from '../token-usage.ts';

const RESPONSE_SHAPE = shapeOf({ text: 'result', usage: 'usage', error: 'error' });
const EVENT = shapeOf({ type: 'type', usage: 'usage', error: 'error' });
const STREAM: StreamShape = {
  event: EVENT,
  longEvent: EVENT,
  report: new KeySearch('usage'),
  repeatsText: false,
};

/** Mistral reports `prompt_audio_seconds` alongside its tokens. */
const SECONDS = new JsonKeyTable(['seconds', 'prompt_audio_seconds']);
/** The maximum plausible duration. It far exceeds any recording that an API accepts. */
const MAX_SECONDS = 10_000_000;

/**
 * Creates a usage reader for the audio API. Audio, plain text and subtitle responses report no usage. `spoken` says
 * whether the call's input or its output is audio.
 */
export function createAudioReader(
  head: ResponseHeadInfo,
  spoken: 'inputTokens' | 'outputTokens',
): UsageReader {
  const report = new LastUsage((scan) => readUsage(scan, spoken));
  const type = head.contentType.toLowerCase();
  if (type.startsWith('text/event-stream')) return readerFor(head, new StreamReader(STREAM, report), false);
  return type.includes('json')
    ? readerFor(head, new JsonResponseReader(RESPONSE_SHAPE, report), false)
    : NO_REPORT;
}

function readUsage(scan: JsonScan, spoken: 'inputTokens' | 'outputTokens'): Usage | undefined {
  const start = scan.pos;
  const tokens = readTokenUsage(scan);
  const sold = readSeconds(scan.again(start, scan.pos));
  if (tokens === undefined) return sold && { ...NO_TOKENS, sold };
  return { ...tokens, sold, media: tokens.media ?? { audio: { ...NO_TOKENS, [spoken]: tokens[spoken] } } };
}

function readSeconds(scan: JsonScan): Sold | undefined {
  let seconds = -1;
  readFieldsIfObject(scan, SECONDS, () => {
    seconds = scan.readNumber() ?? seconds;
  });
  return seconds < 0 || seconds > MAX_SECONDS
    ? undefined
    : { unit: 'audioMs', count: Math.ceil(1_000 * seconds) };
}
