// Reads the usage from the answers of embedContent and batchEmbedContents. Older models report none.

import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { readerFor } from '../../read-answer/encoded-reader.ts';
import { TokenUsage } from '../token-usage.ts';

/** The vectors do not count as output, because the model generates no text. */
const ANSWER = shapeOf({
  embedding: 'result',
  embeddings: 'result',
  usageMetadata: 'usage',
  error: 'error',
});

/** A reader for one answer, which is never a stream. */
export function createUsageReader(_asked: Asked, head: AnswerHead): UsageReader {
  return readerFor(head, new AnswerReader(ANSWER, new TokenUsage('')), false);
}
