// Reads the usage, and whether it is final, from the answers of POST /responses and of later polls.

import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader } from '../../read-answer/stream-reader.ts';
import { RESPONSE_ANSWER, RESPONSE_STREAM, ResponseUsage } from './response-usage.ts';

/** A reader for one answer, plain or streamed. */
export function createUsageReader(asked: Asked, head: AnswerHead): UsageReader {
  const report = new ResponseUsage();
  return createEitherReader(asked, head, (isStream) =>
    isStream ? new StreamReader(RESPONSE_STREAM, report) : new AnswerReader(RESPONSE_ANSWER, report),
  );
}
