// The `BatchApi` for OpenAI. A batch's input is a previously uploaded file with one request per line. A finished batch
// reports its total usage and a result file. That file contains the results of the billed requests.

import { totalInputTokens } from '../../../core/call/counted-tokens.ts';
import { isNonNegativeInteger } from '../../../core/common/plain-value.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import type { BatchApi, BatchStatus, TotalUsage } from '../batch/batch-api.ts';
import {
  type InputEstimator,
  type InputSummary,
  InputTally,
  invalidRequest,
  unreadable,
} from '../batch/batch-input.ts';
import { type JsonObject, mapOf, textOf } from '../json/json.ts';
import { consumeValue, readFields } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import { scanOf } from '../json/json-outline.ts';
import { END, JsonScan } from '../json/json-scan.ts';
import { readForm } from '../media/media-fields.ts';
import type { Endpoint } from '../protocol.ts';
import { readText } from '../read-request/request-fields.ts';
import { JsonResponseReader } from '../read-response/json-response-reader.ts';
import { type ResponseShape, shapeOf } from '../read-response/response-shape.ts';
import { CHAT_RESPONSE, chat } from './chat/endpoint.ts';
import { embeddings } from './embeddings/endpoint.ts';
import { RESPONSE_BODY, ResponseUsage, responses } from './responses/endpoint.ts';
import { LastUsage, readTokenUsage } from './token-usage.ts';

const NEWLINE = 0x0a;

const RESPONSES = '/v1/responses';
const FREE_ENDPOINT = '/v1/moderations';
const ENDPOINTS: ReadonlyMap<string, Endpoint> = new Map([
  [RESPONSES, responses],
  ['/v1/chat/completions', chat],
  ['/v1/completions', chat],
  ['/v1/embeddings', embeddings],
]);

const NOT_METERED = unreadable(
  'Only batches for /v1/responses, /v1/chat/completions, /v1/completions and /v1/embeddings are metered: send other requests one by one.',
);

const INPUT_FILE = new JsonKeyTable(['input_file_id']);
const LINE = new JsonKeyTable(['url', 'body']);

const ENDED: ReadonlySet<unknown> = new Set(['completed', 'failed', 'expired', 'cancelled']);

const toResult = (body: ResponseShape): ResponseShape =>
  shapeOf({ error: 'error', response: shapeOf({ body }) });
const RESPONSE_RESULT = toResult(RESPONSE_BODY);
/** Completions and embeddings have their model and usage in the same fields. */
const CHAT_RESULT = toResult(CHAT_RESPONSE);

export const openaiBatches: BatchApi = {
  readCreation,
  readUpload,
  toStatus,
  createLineReader: (endpoint) =>
    endpoint === RESPONSES
      ? new JsonResponseReader(RESPONSE_RESULT, new ResponseUsage())
      : new JsonResponseReader(CHAT_RESULT, new LastUsage(readTokenUsage)),
  isUnbilled: ({ hasError }) => hasError,
};

function* readCreation(body: Buffer): Steps<InputSummary | { readonly file: string }> {
  const scan = yield* scanOf(body);
  let file: string | undefined;
  readFields(scan, INPUT_FILE, () => {
    file = readText(scan);
  });
  if (scan.atEnd() && file !== undefined) return { file };
  return invalidRequest('The batch', scan.problem ?? 'it has no input_file_id');
}

function* readUpload(
  body: Buffer,
  contentType: string,
  estimate: InputEstimator,
): Steps<InputSummary | undefined> {
  const parts = yield* readForm(body, contentType);
  if (
    parts?.every(
      ({ name, value }) => name !== 'purpose' || value.toString('latin1', 0, 64).trim() !== 'batch',
    )
  )
    return undefined;
  const [file, ...others] = parts?.filter(({ name }) => name === 'file') ?? [];
  if (file === undefined || others.length > 0)
    return unreadable(
      'The input file was not uploaded as a plain form with one file: upload it again with an official SDK.',
    );
  return yield* readLines(file.value, new InputTally(estimate));
}

function* readLines(file: Buffer, tally: InputTally): Steps<InputSummary> {
  let firstUrl: string | undefined;
  for (const [number, line] of linesOf(file)) {
    const scan = yield* scanOf(line);
    yield;
    if (scan.peek() === END) continue;
    const { url, body } = readLine(scan);
    const place = `Line ${number} of the input file`;
    if (!scan.atEnd() || body === undefined) return invalidRequest(place, scan.problem);
    firstUrl ??= url;
    if (url !== firstUrl) return invalidRequest(place, 'its url differs from that of the first line');
    const failure = yield* addLine(tally, { url, body }, place);
    if (failure !== undefined) return failure;
  }
  return tally.toSummary(firstUrl ?? '');
}

/**
 * Adds one line of the input file to the tally. Returns an error summary if the line is invalid, and undefined if it
 * was added or costs nothing.
 */
function* addLine(
  tally: InputTally,
  { url, body }: { readonly url: string; readonly body: Buffer },
  place: string,
): Steps<InputSummary | undefined> {
  const endpoint = ENDPOINTS.get(url);
  if (endpoint === undefined) return url === FREE_ENDPOINT ? undefined : NOT_METERED;
  const problem = yield* tally.add(endpoint, body);
  return problem === undefined ? undefined : invalidRequest(place, problem);
}

function* linesOf(file: Buffer): Generator<readonly [number: number, line: Buffer]> {
  for (let start = 0, number = 1; start < file.length; number++) {
    const newline = file.indexOf(NEWLINE, start);
    const end = newline < 0 ? file.length : newline;
    yield [number, file.subarray(start, end)];
    start = end + 1;
  }
}

function readLine(scan: JsonScan): { readonly url: string; readonly body: Buffer | undefined } {
  let url = '';
  let body: Buffer | undefined;
  readFields(scan, LINE, (name) => {
    if (name === 'url') url = readText(scan) ?? '';
    else body = consumeValue(scan);
  });
  return { url, body };
}

function toStatus(batch: JsonObject): BatchStatus {
  const id = textOf(batch.id);
  // A batch that fails validation may have no counts.
  const { completed = batch.status === 'failed' ? 0 : undefined } = mapOf(batch.request_counts);
  if (!ENDED.has(batch.status) || !isNonNegativeInteger(completed)) return { id, billedRequests: undefined };
  const total = toTotal(batch);
  const resultFile = textOf(batch.output_file_id) || undefined;
  // If the counts contradict the rest of the batch status, they are not final yet.
  if (completed === 0 && (total ?? resultFile) !== undefined) return { id, billedRequests: undefined };
  return { id, billedRequests: completed, total, resultFile };
}

/**
 * Returns the total usage of a batch. A total with no input tokens is ignored as not yet computed, because every billed
 * request has input.
 */
function toTotal({ usage: reported, model }: JsonObject): TotalUsage | undefined {
  const usage = readTokenUsage(new JsonScan(Buffer.from(JSON.stringify(reported ?? null))));
  if (usage === undefined || totalInputTokens(usage) === 0) return undefined;
  return {
    usage: { ...usage, model: textOf(model) || undefined },
    showsCacheWrites: isNonNegativeInteger(mapOf(mapOf(reported).input_tokens_details).cache_write_tokens),
  };
}
