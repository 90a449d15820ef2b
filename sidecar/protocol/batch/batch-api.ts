// The interface to a provider's batch API. Its implementations are anthropic/batches.ts and openai/batches.ts.

import type { Usage } from '../../../core/call/usage.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import type { JsonObject } from '../json/json.ts';
import type { JsonResponseReader } from '../read-response/json-response-reader.ts';
import type { InputEstimator, InputSummary } from './batch-input.ts';

/** A batch as the provider reports it. */
export type BatchStatus = {
  readonly id: string;
  /** The number of requests that are billed; undefined until the batch has ended. */
  readonly billedRequests: number | undefined;
  /** The total usage of the billed requests, if the provider reports it. */
  readonly total?: TotalUsage | undefined;
  /** The id of the result file, if results are not fetched by batch id. */
  readonly resultFile?: string | undefined;
};

export type TotalUsage = {
  readonly usage: Usage;
  /** False if tokens that were written to a cache are reported as ordinary input. */
  readonly showsCacheWrites: boolean;
};

export interface BatchApi {
  /**
   * Reads the request body that creates a batch. Returns a summary of the input, or a file id if the input was uploaded
   * separately.
   */
  readCreation(body: Buffer, estimate: InputEstimator): Steps<InputSummary | { readonly file: string }>;
  /** Reads an uploaded file. Returns undefined if it is not meant for a batch. Absent if the API has no such files. */
  readUpload?(body: Buffer, contentType: string, estimate: InputEstimator): Steps<InputSummary | undefined>;
  toStatus(batch: JsonObject): BatchStatus;
  /** Creates a reader for one line of batch results. `endpoint` is the API that the batch's requests called. */
  createLineReader(endpoint: string): JsonResponseReader;
  /** Called for a result line that has no usage. Returns true if its request is not billed. */
  isUnbilled(line: JsonResponseReader): boolean;
  /**
   * Rewrites the result URLs in a response. `toUrl` receives each URL's path without the version prefix. Absent if the
   * API has no result URLs.
   */
  rewriteUrls?(response: Buffer, toUrl: (path: string) => string): Buffer;
}
