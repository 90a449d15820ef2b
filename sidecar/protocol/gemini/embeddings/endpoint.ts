// The `Endpoint`s for embedContent and batchEmbedContents.

import type { Endpoint, ResponseHeadInfo, ResponseOptions, UsageReader } from '../../protocol.ts';
import { jsonParsers } from '../../read-request/request-reader.ts';
import { readerFor } from '../../read-response/encoded-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { shapeOf } from '../../read-response/response-shape.ts';
import { TokenUsage } from '../token-usage.ts';
import { parseBatchInSteps, parseInSteps } from './request.ts';

/** The shape of an embeddings response. The vectors do not count as output, because the model generates no text. */
const RESPONSE_SHAPE = shapeOf({
  embedding: 'result',
  embeddings: 'result',
  usageMetadata: 'usage',
  error: 'error',
});

/** The endpoint that embeds a single input. */
export function embedContent(model: string): Endpoint {
  return { ...jsonParsers((scan) => parseInSteps(scan, model)), createUsageReader };
}

/** The endpoint that embeds a batch of inputs. */
export function embedContents(model: string): Endpoint {
  return { ...jsonParsers((scan) => parseBatchInSteps(scan, model)), createUsageReader };
}

// Reads the usage from the responses of embedContent and batchEmbedContents. Older models report none.

/** Creates a usage reader for one response, which is never streamed. */
function createUsageReader(_asked: ResponseOptions, head: ResponseHeadInfo): UsageReader {
  return readerFor(head, new JsonResponseReader(RESPONSE_SHAPE, new TokenUsage('')), false);
}
