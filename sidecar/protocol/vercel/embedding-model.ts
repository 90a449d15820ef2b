// The `Endpoint` for POST /vN/ai/embedding-model.

import type { Steps } from '../../../lib/runtime/slices.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { toModelCall } from '../model-call.ts';
import type { Endpoint, ParsedRequest, RouteHeaders } from '../protocol.ts';
import { InputMeter } from '../read-request/input-meter.ts';
import { parseBody } from '../read-request/request-reader.ts';
import { readerFor } from '../read-response/encoded-reader.ts';
import { JsonResponseReader } from '../read-response/json-response-reader.ts';
import { shapeOf } from '../read-response/response-shape.ts';
import { parsersForModel } from './header-model.ts';
import { MODEL_HEADER } from './headers.ts';
import { GatewayUsage, METADATA } from './usage.ts';

const FIELDS = new JsonKeyTable(['values', 'providerOptions']);

const RESPONSE = shapeOf({
  embeddings: 'result',
  usage: 'usage',
  providerMetadata: METADATA,
  error: 'error',
});

export function embeddingModel(headers: RouteHeaders): Endpoint {
  return {
    ...parsersForModel(headers, MODEL_HEADER, parse),
    createUsageReader: (_asked, head) =>
      readerFor(head, new JsonResponseReader(RESPONSE, new GatewayUsage()), false),
  };
}

function parse(scan: JsonScan, model: string): Steps<ParsedRequest> {
  const input = new InputMeter(scan);
  return parseBody(scan, FIELDS, {
    read: (field) => (field === 'values' ? input.readTexts() : input.otherModels.readField(scan, field)),
    facts: () => ({
      calls: [
        toModelCall({
          model,
          otherModels: input.otherModels.models,
          maxOutputTokens: 0,
          user: undefined,
          session: undefined,
          features: input.features(),
        }),
      ],
      stream: false,
      background: false,
      body: scan.bytes,
      isTiedToModel: true,
    }),
  });
}
