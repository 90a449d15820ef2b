// Readers for the responses of a batch API. They pass every byte on unchanged, and report no usage for their own call.

import { isPlausible } from '../../../core/call/plausible-usage.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { type JsonObject, mapOf, parseJson } from '../json/json.ts';
import type { UsageReader } from '../protocol.ts';
import type { JsonResponseReader } from '../read-response/json-response-reader.ts';
import type { BatchApi } from './batch-api.ts';

const NEWLINE = 0x0a;

/** Maximum size of a buffered response. A list page has at most 1,000 batches of about 1 KB each. */
export const MAX_OBJECT_BYTES = 4 * 1_024 * 1_024;

/** Buffers a JSON object, such as the state of a batch. */
export class ObjectReader implements UsageReader {
  readonly outputBytes = 0;
  readonly #onObject: (object: JsonObject) => void;
  #chunks: Buffer[] = [];
  #bytes = 0;

  /** `onObject` is called at the end, with an empty object if the body is too large, incomplete or not a JSON object. */
  constructor(onObject: (object: JsonObject) => void) {
    this.#onObject = onObject;
  }

  usage(): undefined {}

  push(chunk: Buffer): Buffer {
    this.#bytes += chunk.length;
    if (this.#bytes <= MAX_OBJECT_BYTES) this.#chunks.push(Buffer.from(chunk));
    else this.#chunks = [];
    return chunk;
  }

  end(): Buffer {
    this.#onObject(mapOf(parseJson(Buffer.concat(this.#chunks.splice(0)))));
    return NO_BYTES;
  }
}

export type ResultsOptions = {
  readonly api: BatchApi;
  readonly endpoint: string;
  onUsage(usage: Usage): void;
  /** Called at the end with the number of results, or with undefined if a line was truncated or not understood. */
  onEnd(results: number | undefined): void;
};

/** Reads the results of a batch, one JSON object on each line. It does not buffer lines, so they may be of any size. */
export class ResultsReader implements UsageReader {
  readonly outputBytes = 0;
  readonly #options: ResultsOptions;
  #line: JsonResponseReader | undefined;
  #results: number | undefined = 0;

  constructor(options: ResultsOptions) {
    this.#options = options;
  }

  usage(): undefined {}

  push(chunk: Buffer): Buffer {
    const { api, endpoint } = this.#options;
    for (let start = 0; start < chunk.length && this.#results !== undefined;) {
      const newline = chunk.indexOf(NEWLINE, start);
      const end = newline < 0 ? chunk.length : newline + 1;
      this.#line ??= api.createLineReader(endpoint);
      this.#line.push(chunk.subarray(start, end));
      if (newline >= 0) this.#endLine();
      start = end;
    }
    return chunk;
  }

  end(): Buffer {
    this.#endLine();
    this.#options.onEnd(this.#results);
    return NO_BYTES;
  }

  #endLine(): void {
    const line = this.#line;
    this.#line = undefined;
    if (line === undefined || line.isBlank || this.#results === undefined) return;
    const usage = line.usage();
    const isUnderstood = usage === undefined ? this.#options.api.isUnbilled(line) : isPlausible(usage);
    this.#results = isUnderstood && line.ending !== 'open' ? this.#results + 1 : undefined;
    if (usage !== undefined && this.#results !== undefined) this.#options.onUsage(usage);
  }
}
