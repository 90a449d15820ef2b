// Finds the media in a Bedrock embedding request. Some embedding models bill per image or per second. Their responses
// report neither quantity, so the cost is derived from the request.

import type { Sold } from '../../../core/call/usage.ts';
import { exactly, NO_TOKENS, type Quote } from '../../../core/prices/quote.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { readObjectInSteps } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { InputMeter } from '../read-request/input-meter.ts';
import { readText } from '../read-request/request-fields.ts';

const OPEN_OBJECT = 0x7b;

const DETAIL = new JsonKeyTable(['detailLevel']);

/** The longest audio or video that Nova embeds in a synchronous call. The request does not state the length. */
const MAX_SECONDS = 30;

const NOVA_INPUTS = new JsonKeyTable(['text', 'image', 'audio', 'video']);
const NOVA_UNITS = {
  image: { unit: 'image', count: 1 },
  audio: { unit: 'audioMs', count: MAX_SECONDS * 1_000 },
  video: { unit: 'videoSecond', count: MAX_SECONDS },
} as const;

/** Cohere models that bill per image. Later models count images as tokens. */
const BILLS_BY_IMAGE = /cohere\.embed-\w+-v3/;

/**
 * Consumes Nova's `singleEmbeddingParams`, which contains one input. Returns the billable media, or undefined if the
 * input is text.
 */
export function* readNovaInput(scan: JsonScan, input: InputMeter): Steps<Sold | undefined> {
  let sold: Sold | undefined;
  yield* readObjectInSteps(scan, NOVA_INPUTS, (name) => {
    if (name === 'text') return input.readText();
    if (scan.peek() === OPEN_OBJECT) sold = NOVA_UNITS[name];
    return readObjectInSteps(scan, DETAIL, () => {
      sold = { ...NOVA_UNITS[name], variant: readText(scan) };
    });
  });
  return sold;
}

/**
 * Returns the number of billable images in a Cohere request. Returns undefined if there are no images, or if the model
 * bills images as tokens.
 */
export function toCohereImages(model: string, count: number): Sold | undefined {
  return count > 0 && BILLS_BY_IMAGE.test(model) ? { unit: 'image', count } : undefined;
}

/** Returns the price quote for embedded media. It declares zero tokens, so that token limits do not deny the call. */
export function toQuote(sold: Sold): Quote {
  return { sold: exactly(sold), tokens: { expected: NO_TOKENS, most: NO_TOKENS } };
}
