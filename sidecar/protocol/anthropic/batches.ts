// The `BatchApi` for Anthropic's Message Batches. A batch's input is sent in the request that creates the batch. Only
// successful requests are billed, and only their results report usage.

import { isNonNegativeInteger } from '../../../core/common/plain-value.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import type { BatchApi } from '../batch/batch-api.ts';
import { type InputEstimator, type InputSummary, InputTally, invalidRequest } from '../batch/batch-input.ts';
import { mapOf, textOf } from '../json/json.ts';
import { consumeValue, readFields, readFieldsInSteps } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import { JsonScan } from '../json/json-scan.ts';
import { JsonResponseReader } from '../read-response/json-response-reader.ts';
import { shapeOf } from '../read-response/response-shape.ts';
import { MESSAGE_RESPONSE, messages } from './messages/endpoint.ts';
import { MessageUsage } from './messages/message-usage.ts';

const REQUESTS = new JsonKeyTable(['requests']);
const PARAMS = new JsonKeyTable(['params']);

const RESULT = shapeOf({ result: shapeOf({ type: 'type', message: MESSAGE_RESPONSE }) });
const UNBILLED: ReadonlySet<string | undefined> = new Set(['errored', 'canceled', 'expired']);

const RESULTS_URL = /("results_url"\s*:\s*")https?:\/\/[^"\\]*(\/messages\/batches\/[\w-]+\/results)"/g;

export const anthropicBatches: BatchApi = {
  readCreation,
  toStatus: ({ id, processing_status: status, request_counts: counts }) => {
    const { succeeded } = mapOf(counts);
    return {
      id: textOf(id),
      billedRequests: status === 'ended' && isNonNegativeInteger(succeeded) ? succeeded : undefined,
    };
  },
  createLineReader: () => new JsonResponseReader(RESULT, new MessageUsage()),
  isUnbilled: ({ words }) => UNBILLED.has(words.type),
  rewriteUrls: (response, toUrl) =>
    Buffer.from(
      response
        .toString('latin1')
        .replace(RESULTS_URL, (_, key: string, path: string) => `${key}${toUrl(path)}"`),
      'latin1',
    ),
};

function* readCreation(body: Buffer, estimate: InputEstimator): Steps<InputSummary> {
  const scan = new JsonScan(body);
  const tally = new InputTally(estimate);
  let summary: InputSummary | undefined;
  yield* readFieldsInSteps(scan, REQUESTS, function* () {
    summary = yield* readRequests(scan, tally);
  });
  if (summary?.kind === 'unreadable') return summary;
  return scan.atEnd() && summary
    ? summary
    : invalidRequest('The batch', scan.problem ?? 'it has no requests');
}

function* readRequests(scan: JsonScan, tally: InputTally): Steps<InputSummary> {
  scan.enterArray();
  for (let at = 0; scan.nextItem(); at++) {
    let params: Buffer | undefined;
    // The limit on JSON values applies per request.
    scan.values = 0;
    readFields(scan, PARAMS, () => {
      params = consumeValue(scan);
    });
    const problem = scan.problem ?? (params && (yield* tally.add(messages, params)));
    if (params !== undefined && problem === undefined) continue;
    scan.fail('');
    return invalidRequest(`requests[${at}] of the batch`, problem);
  }
  return tally.toSummary('/v1/messages');
}
