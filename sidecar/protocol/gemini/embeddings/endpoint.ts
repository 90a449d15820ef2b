// embedContent and batchEmbedContents behind the port that all endpoints share.

import type { Endpoint } from '../../protocol.ts';
import { parseBatch, parseBatchInSteps, parseInSteps, parseRequest } from './request.ts';
import { createUsageReader } from './usage.ts';

/** One text to embed. */
export function embedContent(model: string): Endpoint {
  return {
    parseRequest: (body) => parseRequest(body, model),
    parseInSteps: (scan) => parseInSteps(scan, model),
    createUsageReader,
  };
}

/** Several at once. */
export function embedContents(model: string): Endpoint {
  return {
    parseRequest: (body) => parseBatch(body, model),
    parseInSteps: (scan) => parseBatchInSteps(scan, model),
    createUsageReader,
  };
}
