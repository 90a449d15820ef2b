// The `Endpoint` for POST /embeddings.

import type { Usage } from '../../../../core/call/usage.ts';
import type { Steps } from '../../../../lib/runtime/slices.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type {
  Endpoint,
  ParsedRequest,
  RequestFacts,
  ResponseHeadInfo,
  ResponseOptions,
  UsageReader,
} from '../../protocol.ts';
import { InputMeter } from '../../read-request/input-meter.ts';
import { readId, readModel } from '../../read-request/request-fields.ts';
import { jsonParsers, parseBody, type RequestReader } from '../../read-request/request-reader.ts';
import { readerFor } from '../../read-response/encoded-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { shapeOf } from '../../read-response/response-shape.ts';
import { readTokens } from '../../token-count.ts';
import { COST_FIELDS, ReportedCost } from '../reported-cost.ts';
import { LastUsage, readInputMedia } from '../token-usage.ts';

const FIELDS = new JsonKeyTable(['model', 'input', 'user']);
type Field = (typeof FIELDS.names)[number];

/** The shape of a response with vectors or scores. They do not count as output, because the model generates no text. */
const RESPONSE_SHAPE = shapeOf({
  data: 'result',
  results: 'result',
  usage: 'usage',
  model: 'model',
  error: 'error',
});

const COUNTS = new JsonKeyTable(['prompt_tokens', 'total_tokens', 'prompt_tokens_details', ...COST_FIELDS]);

class EmbeddingsRequest implements RequestReader<Field> {
  private readonly scan: JsonScan;
  private readonly input: InputMeter;
  private model = '';
  private user: string | undefined = undefined;

  constructor(scan: JsonScan) {
    this.scan = scan;
    this.input = new InputMeter(scan, { hasBareFiles: true });
  }

  read(field: Field): Steps<unknown> | undefined {
    if (field === 'input') return this.input.readTexts();
    if (field === 'model') this.model = readModel(this.scan);
    else this.user = readId(this.scan);
    return undefined;
  }

  facts(): RequestFacts {
    const call = toModelCall({
      model: this.model,
      maxOutputTokens: 0,
      user: this.user,
      session: undefined,
      features: this.input.features(),
    });
    return {
      calls: [call],
      stream: false,
      background: false,
      body: this.scan.bytes,
    };
  }
}

export const embeddings: Endpoint = { ...jsonParsers(parseInSteps), createUsageReader };

/**
 * Parses an embeddings request. The estimate counts each text as a message, and each token id as a token. There is no
 * output, so the cap is 0. The body needs no edit, because this API always reports usage.
 */
function parseInSteps(scan: JsonScan): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new EmbeddingsRequest(scan));
}

/** A reader for one response, which is never a stream. */
function createUsageReader(_asked: ResponseOptions, head: ResponseHeadInfo): UsageReader {
  return readerFor(head, new JsonResponseReader(RESPONSE_SHAPE, new LastUsage(readUsage)), false);
}

/** Reads the usage of an embeddings response. All tokens are input, and some servers report only the total. */
function readUsage(scan: JsonScan): Usage | undefined {
  let inputTokens = -1;
  let media: Usage['media'];
  const cost = new ReportedCost();
  readFieldsIfObject(scan, COUNTS, (field) => {
    if (field === 'prompt_tokens_details') media = readInputMedia(scan);
    else if (field !== 'prompt_tokens' && field !== 'total_tokens') cost.read(scan, field);
    else inputTokens = Math.max(inputTokens, readTokens(scan) ?? -1);
  });
  if (inputTokens < 0 || scan.problem !== undefined) return undefined;
  return cost.addTo({
    inputTokens,
    cacheReadTokens: 0,
    cacheWriteTokens: 0,
    outputTokens: 0,
    ...(media && { media }),
  });
}
