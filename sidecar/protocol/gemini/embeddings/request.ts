// Parses the cost from the bodies of embedContent and batchEmbedContents, in one pass and without copying.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import { readObjectInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../../protocol.ts';
import { InputMeter } from '../../read-request/input-meter.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';

const OPEN_ARRAY = 0x5b;

const CONTENT = new JsonKeyTable(['content']);
/** Each item of `requests` is an embedContent request body. */
const REQUESTS = new JsonKeyTable(['requests']);
/** On Vertex AI, each item of `instances` has a `content` too. */
const INSTANCES = new JsonKeyTable(['instances']);

type Field = 'content' | 'requests' | 'instances';

/** Parses a request to embed a single input. It has no output, so its cap is 0. */
export function parseInSteps(scan: JsonScan, model: string): Steps<ParsedRequest> {
  return parseBody(scan, CONTENT, new EmbeddingRequest(scan, model));
}

/** Parses a batch of requests. The estimate counts each as one message. */
export function parseBatchInSteps(scan: JsonScan, model: string): Steps<ParsedRequest> {
  return parseBody(scan, REQUESTS, new EmbeddingRequest(scan, model));
}

/** Parses the body of `predict` on Vertex AI. The estimate counts each instance as one message. */
export function parseInstancesInSteps(scan: JsonScan, model: string): Steps<ParsedRequest> {
  return parseBody(scan, INSTANCES, new EmbeddingRequest(scan, model));
}

class EmbeddingRequest implements RequestReader<Field> {
  private readonly scan: JsonScan;
  private readonly input: InputMeter;
  private readonly model: string;

  constructor(scan: JsonScan, model: string) {
    this.scan = scan;
    this.input = new InputMeter(scan);
    this.model = model;
  }

  *read(field: Field): Steps {
    const { scan, input } = this;
    if (field === 'content' || scan.peek() !== OPEN_ARRAY) {
      yield* input.readMessages();
      return;
    }
    scan.enterArray();
    while (scan.nextItem()) {
      yield* readObjectInSteps(scan, CONTENT, () => input.readMessages());
      if (scan.isDue()) yield;
    }
  }

  facts(): RequestFacts {
    const call = toModelCall({
      model: this.model,
      maxOutputTokens: 0,
      user: undefined,
      session: undefined,
      features: this.input.features(),
    });
    return { calls: [call], stream: false, background: false, body: this.scan.bytes };
  }
}
