// Reads the usage from the answers of POST /chat/completions.

import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader } from '../../read-answer/stream-reader.ts';
import { LastUsage, readTokenUsage } from '../token-usage.ts';
import { CHAT_ANSWER, CHAT_STREAM } from './chat-usage.ts';
import { ChoiceUsage } from './choice-usage.ts';
import { ExtraEventFilter } from './extra-event.ts';

/**
 * A reader for one answer, plain or streamed. If the sidecar asked for the usage event, the reader removes it from the
 * stream. That is impossible in a compressed answer (see `EncodedReader`).
 */
export function createUsageReader(asked: Asked, head: AnswerHead): UsageReader {
  const { answers = 1 } = asked;
  const report = answers > 1 ? new ChoiceUsage(answers) : new LastUsage(readTokenUsage);
  const filter = asked.usageSpliced ? new ExtraEventFilter() : undefined;
  return createEitherReader(asked, head, (isStream) =>
    isStream ? new StreamReader(CHAT_STREAM, report, filter) : new AnswerReader(CHAT_ANSWER, report),
  );
}
