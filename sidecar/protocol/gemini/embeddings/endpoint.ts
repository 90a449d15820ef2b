// The `Endpoint`s for embedContent and batchEmbedContents.

import type { Endpoint } from '../../protocol.ts';
import { parseBatch, parseBatchInSteps, parseInSteps, parseRequest } from './request.ts';
import { createUsageReader } from './usage.ts';

/** The endpoint that embeds one text. */
export function embedContent(model: string): Endpoint {
  return {
    parseRequest: (body) => parseRequest(body, model),
    parseInSteps: (scan) => parseInSteps(scan, model),
    createUsageReader,
  };
}

/** The endpoint that embeds a batch of texts. */
export function embedContents(model: string): Endpoint {
  return {
    parseRequest: (body) => parseBatch(body, model),
    parseInSteps: (scan) => parseBatchInSteps(scan, model),
    createUsageReader,
  };
}
