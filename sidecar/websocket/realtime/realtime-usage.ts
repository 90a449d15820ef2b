// Reads the usage of one realtime response or transcription from its events.

import type { MediaTokens, Usage } from '../../../core/call/usage.ts';
import { NO_BYTES } from '../../http1/body-piece.ts';
import { isMap, type JsonObject, mapOf, numberOf } from '../../protocol/json/json.ts';
import type { AnswerEnd, UsageReader } from '../../protocol/protocol.ts';

/**
 * A token of output is 50 ms of audio, which is 3,200 characters of 24 kHz PCM in base64. The estimate takes about four
 * bytes of text for a token.
 */
const AUDIO_BYTES_PER_TEXT_BYTE = 800;

/** The session passes the events on itself, and shows them to this reader. */
export class RealtimeUsage implements UsageReader {
  outputBytes = 0;
  ending: AnswerEnd = 'open';
  #usage: Usage | undefined;

  /** Counts an event with audio that is `eventBytes` long. */
  addAudio(eventBytes: number): void {
    this.outputBytes += Math.ceil(eventBytes / AUDIO_BYTES_PER_TEXT_BYTE);
  }

  addText(text: string): void {
    this.outputBytes += Buffer.byteLength(text);
  }

  /** Takes the object with the final `usage`: a response, or the event of a transcription. */
  finish({ id, usage, status }: JsonObject, model?: string): void {
    const counted = toUsage(usage);
    this.#usage = counted && { ...counted, model, id: typeof id === 'string' ? id : undefined };
    this.ending = counted === undefined && status === 'failed' ? 'failed' : 'whole';
  }

  push(chunk: Buffer): Buffer {
    return chunk;
  }

  end(): Buffer {
    return NO_BYTES;
  }

  usage(): Usage | undefined {
    return this.#usage;
  }
}

/** Cached tokens are part of `input_tokens`, and of the count of their medium. */
function toUsage(usage: unknown): Usage | undefined {
  if (!isMap(usage) || !hasCounts(usage)) return undefined;
  const input = mapOf(usage.input_token_details);
  const output = mapOf(usage.output_token_details);
  const cached = mapOf(input.cached_tokens_details);
  const ofMedium = (name: string): MediaTokens => toTokens(input[name], cached[name], output[name]);
  const audioMs = countOf(1_000 * numberOf(usage.seconds));
  return {
    ...toTokens(usage.input_tokens, input.cached_tokens, usage.output_tokens),
    cacheWriteTokens: 0,
    media: { audio: ofMedium('audio_tokens'), image: ofMedium('image_tokens') },
    sold: usage.type === 'duration' ? { unit: 'audioMs', count: audioMs } : undefined,
  };
}

/** False for a report that no provider could mean. The estimate is charged then, as over HTTP. */
function hasCounts({ type, seconds, input_tokens, output_tokens }: JsonObject): boolean {
  const given = (type === 'duration' ? [seconds] : [input_tokens, output_tokens]).filter(
    (each) => each !== undefined,
  );
  return (
    given.length > 0 && given.every((each) => typeof each === 'number' && each >= 0 && each <= MAX_COUNT)
  );
}

function toTokens(input: unknown, cached: unknown, output: unknown): MediaTokens {
  const cacheReadTokens = Math.min(countOf(cached), countOf(input));
  return { inputTokens: countOf(input) - cacheReadTokens, cacheReadTokens, outputTokens: countOf(output) };
}

/** More than any call uses, and small enough for exact sums. */
const MAX_COUNT = 2 ** 31;

function countOf(value: unknown): number {
  return Math.min(MAX_COUNT, Math.max(0, Math.ceil(numberOf(value))));
}
