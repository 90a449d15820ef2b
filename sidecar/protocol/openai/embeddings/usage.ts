// Reads the usage from the answers of POST /embeddings.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { readerFor } from '../../read-answer/encoded-reader.ts';
import { readTokens } from '../../token-count.ts';
import { COST_FIELDS, ReportedCost } from '../reported-cost.ts';
import { LastUsage } from '../token-usage.ts';

/** The vectors do not count as output, because the model generates no text. */
const ANSWER = shapeOf({ data: 'result', usage: 'usage', model: 'model', error: 'error' });

const COUNTS = new JsonKeyTable(['prompt_tokens', 'total_tokens', ...COST_FIELDS]);

/** A reader for one answer, which is never a stream. */
export function createUsageReader(_asked: Asked, head: AnswerHead): UsageReader {
  return readerFor(head, new AnswerReader(ANSWER, new LastUsage(readUsage)), false);
}

/** All tokens are input, and some servers report only their total. */
function readUsage(scan: JsonScan): Usage | undefined {
  let inputTokens = -1;
  const cost = new ReportedCost();
  readFieldsIfObject(scan, COUNTS, (field) => {
    if (field !== 'prompt_tokens' && field !== 'total_tokens') cost.read(scan, field);
    else inputTokens = Math.max(inputTokens, readTokens(scan) ?? -1);
  });
  if (inputTokens < 0 || scan.problem !== undefined) return undefined;
  return cost.addTo({ inputTokens, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 });
}
