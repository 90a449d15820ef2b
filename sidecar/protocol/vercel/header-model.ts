// Creates the endpoint for the model that a request header names.

import type { Steps } from '../../../lib/runtime/slices.ts';
import { detached } from '../../transport/http1/fields.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { Endpoint, ParsedRequest, RouteHeaders } from '../protocol.ts';
import { jsonParsers } from '../read-request/request-reader.ts';

const MODEL_NAME = /^[\x21-\x7e]{1,256}$/;

/** The parsers of an endpoint. The model selects limits and prices, so a request that names none is invalid. */
export function parsersForModel(
  headers: RouteHeaders,
  header: string,
  parse: (scan: JsonScan, model: string) => Steps<ParsedRequest>,
): Pick<Endpoint, 'parseRequest' | 'parseInSteps'> {
  const model = detached(headers.get(header) ?? '');
  if (!MODEL_NAME.test(model)) {
    const problem = `The ${header} header must be a model name of at most 256 printable characters.`;
    return { parseRequest: () => ({ kind: 'invalid', problem }) };
  }
  return jsonParsers((scan) => parse(scan, model));
}
