// The `Endpoint` for `predict` of an embedding model.

import type { Usage } from '../../../../core/call/usage.ts';
import { NO_TOKENS } from '../../../../core/prices/quote.ts';
import { parseInstancesInSteps } from '../../gemini/embeddings/request.ts';
import { type ModalityCounts, readModalities, withModalities } from '../../gemini/media-tokens.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import type { Endpoint, ResponseHeadInfo, ResponseOptions, UsageReader } from '../../protocol.ts';
import { jsonParsers } from '../../read-request/request-reader.ts';
import { readerFor } from '../../read-response/encoded-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { shapeOf } from '../../read-response/response-shape.ts';
import { readTokens } from '../../token-count.ts';
import type { UsageCollector } from '../../usage-collector.ts';

export function predictEmbeddings(model: string): Endpoint {
  return { ...jsonParsers((scan) => parseInstancesInSteps(scan, model)), createUsageReader };
}

const RESPONSE_SHAPE = shapeOf({
  predictions: shapeOf({ embeddings: shapeOf({ statistics: 'usage', values: 'result' }) }),
  error: 'error',
});

const COUNT = new JsonKeyTable(['token_count', 'tokensDetails']);

/** A reader for one response, which is never a stream. */
function createUsageReader(_asked: ResponseOptions, head: ResponseHeadInfo): UsageReader {
  return readerFor(head, new JsonResponseReader(RESPONSE_SHAPE, new SummedUsage()), false);
}

/** Adds up the statistics of all instances. */
class SummedUsage implements UsageCollector {
  #committed: Sum | undefined;
  #scan: JsonScan | undefined;
  #scanned: Sum | undefined;

  get usage(): Usage | undefined {
    const sum = this.#committed;
    return sum && withModalities({ ...NO_TOKENS, inputTokens: sum.inputTokens }, sum.media);
  }

  read(scan: JsonScan): (() => void) | undefined {
    // Discard the counts of a failed scan, because they are read again.
    if (scan !== this.#scan) this.#scanned = this.#committed;
    this.#scan = scan;
    const media = structuredClone(this.#scanned?.media ?? {});
    let count: number | undefined;
    readFieldsIfObject(scan, COUNT, (name) => {
      if (name === 'token_count') count = readTokens(scan);
      else readModalities(scan, media, 'inputTokens');
    });
    if (count === undefined || scan.problem !== undefined) return undefined;
    const inputTokens = Math.min((this.#scanned?.inputTokens ?? 0) + count, Number.MAX_SAFE_INTEGER);
    const sum = { inputTokens, media };
    this.#scanned = sum;
    return () => {
      this.#committed = sum;
    };
  }
}

type Sum = { readonly inputTokens: number; readonly media: ModalityCounts };
