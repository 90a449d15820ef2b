// Parses the cost and the caller from the body of POST /embeddings, in one pass and without copying.

import { atOnce, type Steps } from '../../../../runtime/slices.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../../protocol.ts';
import { InputMeter } from '../../read-request/input-meter.ts';
import { readId, readModel } from '../../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';

const FIELDS = new JsonKeyTable(['model', 'input', 'user']);
type Field = (typeof FIELDS.names)[number];

/**
 * Parses an embeddings request. The estimate counts each text as a message, and each token id as a token. There is no
 * output, so the cap is 0. The body needs no edit, because this API always reports usage.
 */
export function parseInSteps(scan: JsonScan): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new EmbeddingsRequest(scan));
}

/** Like `parseInSteps`, but synchronous. */
export function parseRequest(body: Buffer): ParsedRequest {
  return atOnce(parseInSteps(new JsonScan(body)));
}

/** The fields read so far. */
class EmbeddingsRequest implements RequestReader<Field> {
  private readonly scan: JsonScan;
  private readonly input: InputMeter;
  private model = '';
  private user: string | undefined = undefined;

  constructor(scan: JsonScan) {
    this.scan = scan;
    this.input = new InputMeter(scan);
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
