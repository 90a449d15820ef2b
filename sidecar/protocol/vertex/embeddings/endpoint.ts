// The `Endpoint` for `predict` of a model that embeds text.

import { atOnce } from '../../../../runtime/slices.ts';
import { parseInstancesInSteps } from '../../gemini/embeddings/request.ts';
import { JsonScan } from '../../json/json-scan.ts';
import type { Endpoint } from '../../protocol.ts';
import { createUsageReader } from './usage.ts';

export function predictEmbeddings(model: string): Endpoint {
  return {
    parseRequest: (body) => atOnce(parseInstancesInSteps(new JsonScan(body), model)),
    parseInSteps: (scan) => parseInstancesInSteps(scan, model),
    createUsageReader,
  };
}
