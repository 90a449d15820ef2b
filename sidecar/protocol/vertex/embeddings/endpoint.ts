// The `Endpoint` for `predict` of a model that embeds text.

import type { Usage } from '../../../../core/call/usage.ts';
import { parseInstancesInSteps } from '../../gemini/embeddings/request.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import type { AnswerHead, Asked, Endpoint, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { readerFor } from '../../read-answer/encoded-reader.ts';
import { jsonParsers } from '../../read-request/request-reader.ts';
import { readTokens } from '../../token-count.ts';
import type { UsageCollector } from '../../usage-collector.ts';

export function predictEmbeddings(model: string): Endpoint {
  return { ...jsonParsers((scan) => parseInstancesInSteps(scan, model)), createUsageReader };
}

const ANSWER = shapeOf({
  predictions: shapeOf({ embeddings: shapeOf({ statistics: 'usage', values: 'result' }) }),
  error: 'error',
});

const COUNT = new JsonKeyTable(['token_count']);

/** A reader for one answer, which is never a stream. */
function createUsageReader(_asked: Asked, head: AnswerHead): UsageReader {
  return readerFor(head, new AnswerReader(ANSWER, new SummedUsage()), false);
}

class SummedUsage implements UsageCollector {
  usage: Usage | undefined = undefined;
  private scan: JsonScan | undefined = undefined;
  private tokens = 0;

  read(scan: JsonScan): (() => void) | undefined {
    // A scan that failed has committed nothing, and its counts are read again.
    if (scan !== this.scan) this.tokens = this.usage?.inputTokens ?? 0;
    this.scan = scan;
    let count: number | undefined;
    readFieldsIfObject(scan, COUNT, () => {
      count = readTokens(scan);
    });
    if (count === undefined || scan.problem !== undefined) return undefined;
    const inputTokens = Math.min(this.tokens + count, Number.MAX_SAFE_INTEGER);
    this.tokens = inputTokens;
    return () => {
      this.usage = { inputTokens, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };
    };
  }
}
