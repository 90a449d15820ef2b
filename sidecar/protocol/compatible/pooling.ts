// The `Endpoint` for reranking, scoring, classification and pooling at vLLM and llama.cpp. These read their input and
// generate nothing, and report usage as embeddings do.

import type { InputFeatures } from '../../../core/estimate/features.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { toModelCall } from '../model-call.ts';
import { embeddings } from '../openai/embeddings/endpoint.ts';
import type { Endpoint, RequestFacts } from '../protocol.ts';
import { InputMeter } from '../read-request/input-meter.ts';
import { readId, readModel } from '../read-request/request-fields.ts';
import { jsonParsers, parseBody, type RequestReader } from '../read-request/request-reader.ts';

const QUERIES = ['query', 'queries', 'text_1', 'data_1'] as const;
const DOCUMENTS = ['documents', 'texts', 'items', 'text_2', 'data_2', 'input', 'data'] as const;
const FIELDS = new JsonKeyTable(['model', 'user', 'messages', ...QUERIES, ...DOCUMENTS]);
type Field = (typeof FIELDS.names)[number];

export const pooling: Endpoint = {
  ...jsonParsers((scan) => parseBody(scan, FIELDS, new PoolingRequest(scan))),
  createUsageReader: embeddings.createUsageReader,
};

class PoolingRequest implements RequestReader<Field> {
  readonly #scan: JsonScan;
  readonly #queries: InputMeter;
  readonly #documents: InputMeter;
  #model = '';
  #user: string | undefined;

  constructor(scan: JsonScan) {
    this.#scan = scan;
    this.#queries = new InputMeter(scan);
    this.#documents = new InputMeter(scan);
  }

  read(field: Field): Steps<unknown> | undefined {
    if (field === 'model') this.#model = readModel(this.#scan);
    else if (field === 'user') this.#user = readId(this.#scan);
    else if (field === 'messages') return this.#documents.readMessages();
    else return (QUERIES.some((name) => name === field) ? this.#queries : this.#documents).readTexts();
    return undefined;
  }

  facts(): RequestFacts {
    const call = toModelCall({
      model: this.#model,
      maxOutputTokens: 0,
      user: this.#user,
      session: undefined,
      features: toPairs(this.#queries.features(), this.#documents.features()),
    });
    return { calls: [call], stream: false, background: false, body: this.#scan.bytes };
  }
}

/** The model reads each document together with its query, so a single query counts once for each document. */
function toPairs(queries: InputFeatures, documents: InputFeatures): InputFeatures {
  const repeats = queries.messages === 1 ? Math.max(1, documents.messages) : 1;
  const sum = (name: keyof InputFeatures): number => repeats * (queries[name] ?? 0) + (documents[name] ?? 0);
  return {
    ...documents,
    proseBytes: sum('proseBytes'),
    codeBytes: sum('codeBytes'),
    digitBytes: sum('digitBytes'),
    nonAsciiBytes: sum('nonAsciiBytes'),
    media: sum('media'),
    tokens: sum('tokens'),
  };
}
